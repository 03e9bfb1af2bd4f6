// Package client reads, changes and watches the data of a group through the HTTP API of its nodes. It is for programs that
// are no members: they keep no data and need no group key.
//
//	c, err := client.New(client.Config{Addrs: []string{"node1:6171", "node2:6171", "node3:6171"}, Token: token})
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	left, err := client.Call[int64](ctx, c, "bank.transfer", Transfer{"ada", "bob", 7})
//
//	accounts := client.Table[string, int64]{Machine: "bank", Name: "accounts"}
//	for change, err := range accounts.Watch(ctx, c) { … }
//
// A client uses one node at a time. If that node fails, the client repeats the request at the next one. Each write has a
// request id, so the group applies it once. The repeats end with the context, or after 30 seconds if it has no deadline.
// A large write has a second more for each 8 KiB, up to 128 seconds.
//
// Values can have the Go types of the group's program. Fields that the client's types lack are ignored.
package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// Config says how to reach a group.
type Config struct {
	// Addrs has the API addresses of nodes in one group: host:port, unix:PATH, or a URL such as https://node1:6171. The
	// client begins with the first. The URL of a proxy may have its password: https://USER:PASSWORD@ops.example/logmesh.
	Addrs []string
	// Token is the output of `logmesh token new`, or the nodes' own token. Default: none.
	// If it has a scope, Rows, By and Watch yield only its rows. Other tables, keys and procedures cause ErrDenied.
	Token string
	// Local lets nodes answer reads from their own rows, which is faster. A read then has all that this client has written
	// or read, but may lack recent writes of others. Default: reads are linearizable.
	Local bool
	// Failover is the time after which the client gives up a silent node. It doubles if no node answers in it. Default: 3 s.
	// A node is not silent while a request or its answer makes progress, or while it has a leader and a large write has time left.
	Failover time.Duration
	// TLS is for addresses with https. Default: the system's certificates.
	TLS *tls.Config
	// CAFile names a file in PEM with the certificates to trust, in place of TLS.RootCAs. With it, host:port means
	// https://host:port. New reads it once. Default: none.
	CAFile string
}

// Client is a client of a group. It is safe for concurrent use.
type Client struct {
	cfg     Config
	nodes   []*node
	current atomic.Int64  // the position of the node to ask first
	index   atomic.Uint64 // the highest in an answer
}

type node struct {
	transport.Address
	transport *http.Transport // has no connections: each pool is a copy
	pool      atomic.Pointer[http.Client]

	asking chan struct{} // holds a token while the node is asked for its leader; it guards ledAt
	ledAt  time.Time     // when the node last said that it has a leader
}

// replacePool lets later requests use new connections, unless old is replaced already. HTTP/2 would send them on the
// connection on which the node has been silent. Other requests on that connection go on.
func (n *node) replacePool(old *http.Client) {
	if n.pool.CompareAndSwap(old, transport.NewClient(n.transport.Clone())) && old != nil {
		old.CloseIdleConnections()
	}
}

// maxIdle limits the connections to a node that wait for requests.
const maxIdle = 256

// New returns a client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if len(cfg.Addrs) == 0 {
		return nil, errors.New("client: Config.Addrs is empty: " + transport.AddressForms)
	}
	cfg.Token = strings.TrimSpace(cfg.Token) // a file ends with a newline
	if strings.ContainsFunc(cfg.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, errors.New("client: Config.Token has spaces or other characters than ASCII: use the one line that `logmesh token new` prints")
	}
	if cfg.Failover <= 0 {
		cfg.Failover = 3 * time.Second
	}
	if cfg.CAFile != "" {
		roots, err := transport.ReadCA(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("client: %w", err)
		}
		cfg.TLS = cmp.Or(cfg.TLS.Clone(), &tls.Config{})
		cfg.TLS.RootCAs = roots
	}
	c := &Client{cfg: cfg}
	for _, text := range cfg.Addrs {
		addr, ok := transport.Parse(text)
		if !ok {
			return nil, fmt.Errorf("client: bad address %q: %s", transport.Redact(text), transport.AddressForms)
		}
		if cfg.CAFile != "" {
			addr = addr.WithTLS()
		}
		n := &node{Address: addr, asking: make(chan struct{}, 1), transport: &http.Transport{
			DialContext: addr.Dial, TLSClientConfig: cfg.TLS.Clone(), MaxIdleConnsPerHost: maxIdle, ForceAttemptHTTP2: true,
			HTTP2: &http.HTTP2Config{WriteByteTimeout: transport.AliveEvery + cfg.Failover}, // a write that hangs blocks all streams
		}}
		n.replacePool(nil)
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

// Close closes the connections that are not in use. Requests and watches end with their contexts.
func (c *Client) Close() {
	for _, n := range c.nodes {
		n.pool.Load().CloseIdleConnections()
	}
}

// advance records the index of an answer.
func (c *Client) advance(index uint64) {
	for old := c.index.Load(); index > old && !c.index.CompareAndSwap(old, index); {
		old = c.index.Load()
	}
}
