package metrics

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/logmesh/logmesh/p2p"
)

var (
	netConns    = newGauge("network_connections", "Connections, by direction: inbound, outbound.", "direction")
	netStreams  = newGauge("network_streams", "Streams, by direction.", "direction")
	netBytes    = newCounter("network_bytes", "Bytes of all streams, before encryption, by direction: received, sent.", "direction")
	netBlocked  = newCounter("network_limit_refusals", "Refusals by a resource limit, by kind: conn, stream, peer, protocol, service, memory.", "kind")
	netRefused  = newCounter("network_bond_refusals", "Refused bonds, by the difference: key, machine, log, version, identity.", "field")
	punches     = newCounter("relay_punches", "Attempts to replace a relayed connection by hole punching, by outcome: direct, failed.", "outcome")
	gossipIn    = newCounter("gossip_messages", "Received messages by topic (network, group) and outcome: delivered, duplicate, ignored, rejected, overload.", "topic", "outcome")
	gossipRPCs  = newCounter("gossip_rpcs", "RPCs of gossip: received, sent, dropped because a peer's queue was full.", "direction")
	gossipBytes = newCounter("gossip_bytes", "Bytes of gossip RPCs, by direction.", "direction")
	gossipMesh  = newGauge("gossip_mesh_peers", "Peers in the meshes of this node's topics.", "topic")
)

// networkMetrics have no labels.
var networkMetrics = []metric[p2p.Counts]{
	gaugeOf("network_reserved_bytes", "Memory that connections and streams have reserved.", func(c p2p.Counts) any { return c.Memory }),
	counterOf("network_bonds", "New bonds with peers.", func(c p2p.Counts) any { return c.Bonds }),
	counterOf("network_bonds_ended", "Ended bonds with peers.", func(c p2p.Counts) any { return c.Unbonds }),
	counterOf("relay_bytes", "Bytes that this node relayed for others.", func(c p2p.Counts) any { return c.Relay.Bytes }),
	gaugeOf("relay_circuits", "Connections that this node relays for others.", func(c p2p.Counts) any { return c.Relay.Circuits }),
	gaugeOf("relay_reservations", "Relays through which others can reach this node.", func(c p2p.Counts) any { return c.Relay.Reservations }),
	gaugeOf("relay_peers", "Peers that this node reaches only through a relay.", func(c p2p.Counts) any { return c.Relay.Peers }),
	gaugeOf("gossip_peers", "Peers with an open gossip stream.", func(c p2p.Counts) any { return c.Gossip.TopicPeers }),
	counterOf("gossip_grafts", "Peers that joined a mesh.", func(c p2p.Counts) any { return c.Gossip.Grafts }),
	counterOf("gossip_prunes", "Peers that left a mesh.", func(c p2p.Counts) any { return c.Gossip.Prunes }),
	counterOf("gossip_unread_messages", "Messages that were dropped because they were not read in time.", func(c p2p.Counts) any { return c.Gossip.Unread }),
}

// The values of labels that are shown from the start.
var (
	blockedKinds  = []string{"conn", "stream", "peer", "protocol", "service", "memory"}
	refusedFields = []string{"key", "machine", "log", "version", "identity"}
	punchOutcomes = []string{"direct", "failed"}
	topics        = []string{"network", "group"}
	outcomes      = []string{"delivered", "duplicate", "ignored", "rejected", "overload"}
	directions    = []string{"received", "sent", "dropped"}
)

func (s scrape) network(c p2p.Counts) {
	putAll(s, networkMetrics, c)
	for _, d := range []string{"inbound", "outbound"} {
		s.put(netConns, c.Conns[d], d)
		s.put(netStreams, c.Stream[d], d)
	}
	s.put(netBytes, c.In, "received")
	s.put(netBytes, c.Out, "sent")
	for _, kind := range blockedKinds {
		s.put(netBlocked, c.Blocked[kind], kind)
	}
	for _, field := range refusedFields {
		s.put(netRefused, c.Refused[field], field)
	}
	for _, outcome := range punchOutcomes {
		s.put(punches, c.Relay.Punches[outcome], outcome)
	}
	s.gossip(c.Gossip)
}

func (s scrape) gossip(c p2p.GossipCounts) {
	for _, topic := range topics {
		for _, outcome := range outcomes {
			s.put(gossipIn, c.Messages[p2p.GossipMessage{Topic: topic, Outcome: outcome}], topic, outcome)
		}
		s.put(gossipMesh, c.MeshPeers[topic], topic)
	}
	for _, d := range directions {
		s.put(gossipRPCs, c.RPCs[d], d)
		s.put(gossipBytes, c.Bytes[d], d)
	}
}

var (
	httpRequests = newCounter("http_requests",
		"Requests to the API by path, method and status code. The path is a path of the API, with {key} for the variable part, or other.",
		"path", "method", "code")
	httpSeconds = newHistogram("http_request_seconds", "Time from a request to the end of its answer, without event streams.",
		prometheus.ExponentialBucketsRange(0.0005, 16, 16), "path")
)

// HTTP counts requests to the API.
type HTTP struct {
	requests *prometheus.CounterVec
	took     *prometheus.HistogramVec
}

// NewHTTP returns a counter of requests.
func NewHTTP() *HTTP {
	return &HTTP{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: httpRequests.name, Help: httpRequests.help}, httpRequests.labels),
		took:     httpSeconds.vec(),
	}
}

// Answered counts a request. path and method must have few distinct values. stream says
// that the answer lasts as long as the client reads.
func (h *HTTP) Answered(path, method string, code int, took time.Duration, stream bool) {
	h.requests.WithLabelValues(path, method, strconv.Itoa(code)).Inc()
	if !stream {
		h.took.WithLabelValues(path).Observe(took.Seconds())
	}
}

// Describe implements prometheus.Collector.
func (h *HTTP) Describe(ch chan<- *prometheus.Desc) {
	h.requests.Describe(ch)
	h.took.Describe(ch)
}

// Collect implements prometheus.Collector.
func (h *HTTP) Collect(ch chan<- prometheus.Metric) {
	h.requests.Collect(ch)
	h.took.Collect(ch)
}

// NewRegistry returns a registry with own collectors and the metrics of the Go runtime
// and the process. It fails if two collectors have the same metric.
func NewRegistry(own ...prometheus.Collector) (*prometheus.Registry, error) {
	r := prometheus.NewRegistry()
	own = append(own, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for _, c := range own {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// maxScrapes limits the simultaneous scrapes.
const maxScrapes = 4

// Handler serves scrapes of r.
func Handler(r *prometheus.Registry) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		Registry: r, ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxScrapes, EnableOpenMetrics: true,
	})
}
