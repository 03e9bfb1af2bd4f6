package client

import "net/http"

// UseTransport replaces the connections to all nodes.
func (c *Client) UseTransport(t http.RoundTripper) {
	for _, n := range c.nodes {
		n.http.Transport = t
	}
}
