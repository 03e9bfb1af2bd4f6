package status

import "time"

// Backups describes the backups that a node writes by itself.
type Backups struct {
	Dir   string        `json:"dir"`
	Every time.Duration `json:"every_ns"`
	Last  string        `json:"last,omitempty"`  // name of the file with the last good backup of the present log; empty: there is none
	Age   time.Duration `json:"age_ns"`          // of that backup, or else the time since the start
	Error string        `json:"error,omitempty"` // why the last attempt failed; empty: it did not
}
