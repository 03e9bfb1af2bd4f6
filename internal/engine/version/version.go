// Package version has the version of logmesh in this program. The command line, the metrics and the name
// that a node sends to its peers all show it. docs/upgrading.md lists the versions.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
	"sync/atomic"
)

// Number is the version of these sources. Between two releases, it is the next release's number with -dev.
const Number = "v0.3.0-dev"

const modulePath = "github.com/logmesh/logmesh"

var stamp atomic.Value // a string

// Stamp sets the version that the program's builder chose. Call it before a node opens. An empty text changes nothing.
func Stamp(text string) { stamp.Store(text) }

// String returns the stamp, or else the tag from which logmesh was built, or else Number. Number is followed by
// the commit if that is known, as in v0.3.0-dev+1a2b3c4, and by .dirty if the sources had changes.
func String() string {
	text, _ := stamp.Load().(string)
	info, _ := debug.ReadBuildInfo()
	return choose(text, info)
}

// untagged matches the end of a version that Go makes up for a commit without a tag.
var untagged = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{7})[0-9a-f]{5}$`)

// unknown is Go's word for a module without a version.
const unknown = "(devel)"

// choose is String for a build. info may be nil.
func choose(stamp string, info *debug.BuildInfo) string {
	if stamp != "" && stamp != unknown {
		return stamp
	}
	built, dirty := strings.CutSuffix(moduleVersion(info), "+dirty")
	var details []string
	if commit := untagged.FindStringSubmatch(built); commit != nil {
		if strings.Trim(commit[1], "0") != "" { // go.mod has zeros for a module that only a workspace provides
			details = append(details, commit[1])
		}
	} else if built != "" && built != unknown && !dirty {
		return built
	}
	if dirty {
		details = append(details, "dirty")
	}
	if len(details) == 0 {
		return Number
	}
	return Number + "+" + strings.Join(details, ".")
}

// moduleVersion returns the version that Go recorded for this module, which may be a library of the program.
func moduleVersion(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	if info.Main.Path == modulePath {
		return info.Main.Version
	}
	for _, m := range info.Deps {
		if m.Path != modulePath {
			continue
		}
		if m.Replace != nil { // the required version was not built
			return m.Replace.Version
		}
		return m.Version
	}
	return ""
}
