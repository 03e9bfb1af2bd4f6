package client

import (
	"context"
	"net"
)

// UseDial replaces the way in which the client connects to all nodes.
func (c *Client) UseDial(dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	for _, n := range c.nodes {
		n.transport.DialContext = dial
		n.replacePool(n.pool.Load())
	}
}
