package version

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachBuildHasANumber(t *testing.T) {
	program := func(version string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: version}}
	}
	library := func(version string, replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{
			Main:     debug.Module{Path: "example.org/own", Version: "v7.0.0"},
			Deps:     []*debug.Module{{Path: "example.org/other", Version: "v3.0.0"}, {Path: modulePath, Version: version, Replace: replace}},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "fedcba9876543210"}},
		}
	}
	for name, c := range map[string]struct {
		stamp string
		info  *debug.BuildInfo
		want  string
	}{
		"without build information":  {want: Number},
		"go run, or without git":     {info: program("(devel)"), want: Number},
		"a test":                     {info: program(""), want: Number},
		"go run main.go":             {info: &debug.BuildInfo{Deps: []*debug.Module{{Path: modulePath, Version: "(devel)"}}}, want: Number},
		"a checkout without tags":    {info: program("v0.0.0-20260102030405-1a2b3c4d5e6f"), want: Number + "+1a2b3c4"},
		"a commit after a tag":       {info: program("v0.2.1-0.20260102030405-1a2b3c4d5e6f"), want: Number + "+1a2b3c4"},
		"a commit after a candidate": {info: program("v0.3.0-rc.1.0.20260102030405-1a2b3c4d5e6f"), want: Number + "+1a2b3c4"},
		"a checkout with changes":    {info: program("v0.0.0-20260102030405-1a2b3c4d5e6f+dirty"), want: Number + "+1a2b3c4.dirty"},
		"a tag with changes":         {info: program("v1.2.3+dirty"), want: Number + "+dirty"},
		"go install of a tag":        {info: program("v1.2.3"), want: "v1.2.3"},
		"a stamp":                    {stamp: "1.2.3-2ubuntu1", info: program("v1.2.3"), want: "1.2.3-2ubuntu1"},
		"Go's word as a stamp":       {stamp: "(devel)", info: program("(devel)"), want: Number},
		"a library":                  {info: library("v1.0.1", nil), want: "v1.0.1"},
		"a library at a commit":      {info: library("v0.0.0-20260102030405-1a2b3c4d5e6f", nil), want: Number + "+1a2b3c4"},
		"a library with zeros":       {info: library("v0.0.0-00010101000000-000000000000", nil), want: Number},
		"a library in a directory":   {info: library("v0.0.0", &debug.Module{Path: "../logmesh", Version: "(devel)"}), want: Number},
		"a library that is replaced": {info: library("v1.0.1", &debug.Module{Path: modulePath, Version: "v1.0.2"}), want: "v1.0.2"},
	} {
		require.Equal(t, c.want, choose(c.stamp, c.info), name)
	}
}

func TestStamp(t *testing.T) {
	defer Stamp("")
	require.Equal(t, Number, String())
	Stamp("v1.2.3")
	require.Equal(t, "v1.2.3", String())
}

// Go accepts Number as a tag, and the table of versions has it.
func TestNumber(t *testing.T) {
	require.Regexp(t, `^v[01]\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-dev)?$`, Number)
	page, err := os.ReadFile("../../../docs/upgrading.md")
	require.NoError(t, err)
	require.Contains(t, string(page), "\n| "+Number[1:]+" |")
}
