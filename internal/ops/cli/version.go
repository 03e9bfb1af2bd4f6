package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/version"
)

// buildInfo has the binary's information about its build.
type buildInfo struct {
	Version   string `json:"version"`
	Revision  string `json:"revision,omitempty"`
	Committed string `json:"committed,omitempty"` // time of the commit, RFC 3339
	Modified  bool   `json:"modified,omitempty"`  // the source had uncommitted changes
	Go        string `json:"go"`
	Platform  string `json:"platform"`
}

// readBuildInfo returns the version, and what Go recorded about the build.
func readBuildInfo() buildInfo {
	b := buildInfo{Version: version.String(), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Committed = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func (a *app) versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  exactArgs(),
		RunE: func(*cobra.Command, []string) error {
			b := readBuildInfo()
			if a.json {
				return a.encode(b)
			}
			_, err := fmt.Fprintf(a.out, "logmesh %s %s %s\n", b.Version, b.Go, b.Platform)
			return err
		},
	}
	return a.jsonFlag(cmd, "print JSON")
}
