package internet

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Stack says which versions of IP a host or a home has.
type Stack int

// The stacks.
const (
	IPv4 Stack = 1 << iota
	IPv6
	Dual = IPv4 | IPv6
)

// Host is a machine in an internet: a network namespace. It shares the files of the real machine.
type Host struct {
	Name string
	// V4 and V6 are its addresses. An address is zero if the host's stack lacks that version.
	V4, V6 netip.Addr
	Home   *Home // nil: the host is public

	in           *Internet
	link         int // number of its link to the internet; 0: it has none, or another process has added it
	routeOptions string
}

// Public adds a host with public addresses and no firewall. A name has up to 20 lower-case letters, digits and
// hyphens, and is used once in an internet.
func (in *Internet) Public(name string, stack Stack) (*Host, error) {
	h := &Host{Name: name, in: in}
	return h, in.connect(h, stack)
}

// Find returns a host that another process has added, or nil. Its addresses and its home are not filled in.
func (in *Internet) Find(name string) *Host {
	if h := (&Host{Name: name, in: in}); h.exists() {
		return h
	}
	return nil
}

// connect creates a host, and links its device wan to the core.
// Link N has 11.0.N.0/24 and 2a00:N::/32.
func (in *Internet) connect(h *Host, stack Stack, settings ...string) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	links, err := in.core.Command("ip", "-oneline", "link", "show", "type", "veth").Output()
	if err != nil {
		return fmt.Errorf("list the links of the internet: %w", err)
	}
	link := 1 + bytes.Count(links, []byte("\n"))
	if link > maxLinks {
		return fmt.Errorf("no room for %s: an internet has %d public hosts and homes at most", h.Name, maxLinks)
	}
	if err := h.create(stack, settings...); err != nil {
		return err
	}
	h.link = link
	core := []string{fmt.Sprintf("link add link%d up type veth peer name wan netns %s", link, h.Namespace())}
	host := []string{"link set wan up"}
	if stack&IPv4 != 0 {
		h.V4 = address("11.0.%d.2", link)
		// The core has a route to the one address in use, so packets to a former address vanish.
		core = append(core, fmt.Sprintf("addr add %s/32 dev link%d", h.V4.Prev(), link), fmt.Sprintf("route add %s dev link%d", h.V4, link))
		host = append(host, fmt.Sprintf("addr add %s/24 dev wan", h.V4), h.defaultRoute())
	}
	if stack&IPv6 != 0 {
		h.V6 = address("2a00:%d::2", link)
		core = append(core, fmt.Sprintf("addr add %s/64 dev link%d nodad", h.V6.Prev(), link))
		host = append(host, fmt.Sprintf("addr add %s/64 dev wan nodad", h.V6), "route add ::/0 via "+h.V6.Prev().String())
	}
	if err := in.core.ip(core...); err != nil {
		return err
	}
	return h.ip(host...)
}

func address(format string, args ...any) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf(format, args...))
}

// forwarding has the settings of a router.
var forwarding = []string{"ipv4/ip_forward=1", "ipv6/conf/all/forwarding=1", "ipv4/conf/all/rp_filter=0", "ipv4/conf/default/rp_filter=0"}

var validName = regexp.MustCompile(`^[a-z0-9-]{1,20}$`)

// create makes the namespace. Settings have the form PATH=VALUE, with a path below /proc/sys/net.
func (h *Host) create(stack Stack, settings ...string) error {
	if !validName.MatchString(h.Name) || stack&Dual == 0 {
		return fmt.Errorf("host %q needs a stack, and a name of up to 20 lower-case letters, digits and hyphens", h.Name)
	}
	if err := run(exec.Command("ip", "netns", "add", h.Namespace()), ""); err != nil {
		return err
	}
	ipv6 := "ipv6/conf/default/accept_dad=0" // addresses work at once
	if stack&IPv6 == 0 {
		ipv6 = "ipv6/conf/default/disable_ipv6=1"
	}
	if err := h.ip("link set lo up"); err != nil {
		return err
	}
	return h.set(append([]string{ipv6}, settings...)...)
}

func (h *Host) set(settings ...string) error {
	return h.Do(func() error {
		for _, s := range settings {
			path, value, _ := strings.Cut(s, "=")
			if err := os.WriteFile("/proc/sys/net/"+path, []byte(value), 0o600); err != nil {
				return err
			}
		}
		return nil
	})
}

// Namespace returns the host's name for 'ip netns exec'.
func (h *Host) Namespace() string { return h.in.prefix() + h.Name }

func (h *Host) path() string { return filepath.Join(namespaceDir, h.Namespace()) }

func (h *Host) exists() bool {
	_, err := os.Stat(h.path())
	return err == nil
}

// Socket returns a short path for a Unix socket, which is deleted with the internet. Such a socket is the only
// way into a host from outside.
func (h *Host) Socket(name string) string {
	return filepath.Join(h.in.dir(), h.Name+"."+name+".sock")
}

// Command returns a command that runs in the host. Its process is that of the program, so signals reach the program.
// Its environment lacks the proxies of the real machine.
func (h *Host) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--net=" + h.path(), "--", program}, args...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return strings.HasSuffix(strings.ToLower(name), "_proxy")
	})
	return cmd
}

func (h *Host) run(input, program string, args ...string) error {
	return run(h.Command(program, args...), input)
}

func (h *Host) ip(commands ...string) error {
	return h.run(strings.Join(commands, "\n"), "ip", "-batch", "-")
}

// SetCongestionControl makes new TCP connections of a public host over IPv4 begin with an algorithm, for example cubic.
// A program may choose another one for a socket once that is connected.
func (h *Host) SetCongestionControl(name string) error {
	h.routeOptions = " congctl " + name
	return h.ip(h.defaultRoute())
}

func (h *Host) defaultRoute() string {
	return fmt.Sprintf("route replace default via 11.0.%d.1%s", h.link, h.routeOptions)
}

// Renumber gives a public host or a router another IPv4 address. Packets to the former address vanish.
func (h *Host) Renumber() error {
	old := h.V4
	if !old.IsValid() || h.link == 0 {
		return fmt.Errorf("%s has no public IPv4 address to change", h.Name)
	}
	h.V4 = address("11.0.%d.%d", h.link, 2+(int(old.As4()[3])-1)%250)
	return errors.Join(
		h.in.core.ip("route del "+old.String(), fmt.Sprintf("route add %s dev link%d", h.V4, h.link)),
		h.ip(fmt.Sprintf("addr del %s/24 dev wan", old), fmt.Sprintf("addr add %s/24 dev wan", h.V4), h.defaultRoute()))
}
