package status

// DHT is the state of a node's use of a DHT for one group.
type DHT struct {
	Published []string `json:"published"`       // addresses of this node that the DHT took last; empty: none yet, or others can dial none
	Searching bool     `json:"searching"`       // this node misses members, and looks for them in the DHT from time to time
	Found     int      `json:"found"`           // other nodes that the last search named
	Error     string   `json:"error,omitempty"` // why the last search or publication failed; empty: neither did
}
