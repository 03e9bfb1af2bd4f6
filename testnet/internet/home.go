package internet

import (
	"errors"
	"fmt"
	"slices"
)

// Kind is the behaviour of a home's router. With IPv6 a router has the same firewall, but no NAT.
type Kind string

// The kinds of routers. Each admits only the answers to what its hosts have sent.
const (
	// KeepsPorts is the usual router of a home: a packet keeps its source port, unless a neighbour has taken it.
	KeepsPorts Kind = "keeps-ports"
	// RandomPorts chooses another port for each destination, as mobile networks and offices do.
	RandomPorts Kind = "random-ports"
	// NoUDP keeps ports, and lets no UDP pass.
	NoUDP Kind = "no-udp"
	// WebOnly lets only TCP to port 443 pass.
	WebOnly Kind = "web-only"
	// NoFirewall keeps ports, but does not protect itself. A peer's early packet then takes the port in the
	// router's table, and the host's own packets get another port.
	NoFirewall Kind = "no-firewall"
)

// Kinds lists the kinds of routers.
var Kinds = []Kind{KeepsPorts, RandomPorts, NoUDP, WebOnly, NoFirewall}

// Home is a router and the local network behind it. All homes use 192.168.1.0/24, as real ones do.
// Its methods are not safe for concurrent use.
type Home struct {
	Router *Host // has the home's public addresses
	Kind   Kind

	stack Stack
	hosts int
}

// rules are those of a router, with gaps for the options of its NAT, its own firewall, and the filter
// of outgoing packets.
const rules = `table inet home {
	chain translate {
		type nat hook postrouting priority 100
		meta nfproto ipv4 oifname wan masquerade %s
	}
	chain own {
		type filter hook input priority 0
		meta l4proto ipv6-icmp accept
		%s
	}
	chain blocked {
	}
	chain through {
		type filter hook forward priority 0; policy drop
		iifname lan oifname lan accept
		jump blocked
		ct state established,related accept
		ct state invalid drop
		iifname lan %s accept
	}
}`

// Home adds a home without hosts. The name is that of its router: see Public.
func (in *Internet) Home(name string, kind Kind, stack Stack) (*Home, error) {
	if !slices.Contains(Kinds, kind) {
		return nil, fmt.Errorf("there is no router %q; the kinds are %v", kind, Kinds)
	}
	h := &Home{Router: &Host{Name: name, in: in}, Kind: kind, stack: stack}
	err := in.connect(h.Router, stack, forwarding...)
	if err != nil {
		return nil, err
	}
	options, firewall, filter := "", "iifname wan ct state != { established, related } drop", ""
	switch kind {
	case RandomPorts:
		options = "fully-random"
	case NoFirewall:
		firewall = ""
	case WebOnly:
		filter = "tcp dport 443"
	}
	lan := []string{"link add lan up type bridge"}
	if stack&IPv4 != 0 {
		lan = append(lan, "addr add 192.168.1.1/24 dev lan")
	}
	if stack&IPv6 != 0 {
		lan = append(lan, fmt.Sprintf("addr add 2a00:%d:1::1/64 dev lan nodad", h.Router.link))
		err = in.core.ip(fmt.Sprintf("route add 2a00:%d:1::/64 via %s", h.Router.link, h.Router.V6))
	}
	err = errors.Join(err, h.Router.ip(lan...), h.Router.run(fmt.Sprintf(rules, options, firewall, filter), "nft", "-f", "-"),
		h.Router.set("netfilter/nf_conntrack_tcp_loose=0")) // a forgotten connection does not come back
	if err == nil && kind == NoUDP {
		err = h.BlockUDP(true)
	}
	return h, err
}

// Host adds a host to the home. See Public for its name.
func (h *Home) Host(name string) (*Host, error) {
	if h.hosts >= 200 {
		return nil, fmt.Errorf("no room for %s: a home has 200 hosts at most", name)
	}
	h.hosts++
	host, n := &Host{Name: name, Home: h, in: h.Router.in}, 10+h.hosts
	if err := host.create(h.stack); err != nil {
		return nil, err
	}
	if err := h.Router.ip(fmt.Sprintf("link add host%d up master lan type veth peer name wan netns %s", n, host.Namespace())); err != nil {
		return nil, err
	}
	commands := []string{"link set wan up"}
	if h.stack&IPv4 != 0 {
		host.V4 = address("192.168.1.%d", n)
		commands = append(commands, fmt.Sprintf("addr add %s/24 dev wan", host.V4), "route add default via 192.168.1.1")
	}
	if h.stack&IPv6 != 0 {
		host.V6 = address("2a00:%d:1::%d", h.Router.link, n)
		commands = append(commands, fmt.Sprintf("addr add %s/64 dev wan nodad", host.V6), fmt.Sprintf("route add ::/0 via 2a00:%d:1::1", h.Router.link))
	}
	return host, host.ip(commands...)
}

// Forget makes the router lose its table of connections, as in a restart. It tells neither end.
func (h *Home) Forget() error { return h.Router.run("", "conntrack", "--flush") }

// Renumber gives the router another public IPv4 address, and makes it forget. Packets to the former address vanish.
func (h *Home) Renumber() error {
	if err := h.Router.Renumber(); err != nil {
		return err
	}
	return h.Forget()
}

// BlockUDP makes the router drop all UDP between the home and the internet, or ends that.
func (h *Home) BlockUDP(block bool) error {
	commands := "flush chain inet home blocked\n"
	if block {
		commands += "add rule inet home blocked meta l4proto udp drop"
	}
	return h.Router.run(commands, "nft", "-f", "-")
}
