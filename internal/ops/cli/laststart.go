package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/datadir"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

const startFileName = "start.json"

// startFile is DIR/start.json. It has the settings of the last start that opened the group, and no secrets.
// The rows of the settings say which ones it has: see config.Memory.
type startFile struct {
	Settings config.Values `json:"settings"`
	Config   string        `json:"config,omitempty"` // the configuration file that had some of them
	Opening  string        `json:"opening"`          // see openingOf
}

// openingOf returns a text that changes whenever a program opens the group's log. So it shows starts of older
// versions, which leave start.json as it is. Pebble numbers a new file of options each time.
func openingOf(data, group string) (name string) {
	entries, _ := os.ReadDir(filepath.Join(groupdir.Path(data, group), "pebble")) // without a log the text is empty
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "OPTIONS-") {
			name = e.Name()
		}
	}
	return name
}

// lastStart is what a start knows about the one before it.
type lastStart struct {
	startFile
	dir        string
	bare       bool   // this start has no settings but --data
	config     string // the configuration file of this start, if that has settings of `run`
	unrecorded bool   // the group was last opened by a program that did not write start.json
	damage     error  // why start.json cannot be read
}

// readLastStart returns what a data directory knows about its last start.
func readLastStart(dir string) lastStart {
	last := lastStart{dir: dir}
	path := filepath.Join(dir, startFileName)
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &last.startFile)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && datadir.Check(dir) == nil { // else the directory is the problem
		return lastStart{dir: dir, damage: fmt.Errorf("the settings of the last start cannot be read from %s: %w", path, err)}
	}
	listened, opening := datadir.Listened(dir), openingOf(dir, groupName("", dir))
	last.unrecorded = len(listened) > 0 && opening != "" && opening != last.Opening
	if last.unrecorded && !datadir.OnLoopback(listened) && len(samePlaces(last.Settings["listen"], listened)) == 0 {
		last.Settings = withValue(last.Settings, "listen", listened...) // all versions record these
	}
	return last
}

// withValue returns a copy of values in which a setting has another value.
func withValue(values config.Values, name string, texts ...string) config.Values {
	out := config.Values{}
	maps.Copy(out, values)
	out[name] = texts
	return out
}

var portOfAddr = regexp.MustCompile(`/(tcp|udp)/[0-9]+`)

// samePlaces returns listened if a node with the setting listen may have listened there: port 0 stands for any port.
func samePlaces(listen, listened []string) []string {
	other := func(addr string) bool {
		return !slices.Contains(listen, addr) && !slices.Contains(listen, portOfAddr.ReplaceAllString(addr, "/$1/0"))
	}
	if len(listen) != len(listened) || slices.ContainsFunc(listened, other) {
		return nil
	}
	return listened
}

// recall completes the settings in a scope with those of the last start in data. file is the configuration file of this start.
func (a *app) recall(file string, scope config.Scope, data func() (string, error)) error {
	dir, err := data()
	if err != nil {
		return nil //nolint:nilerr // plan reports it
	}
	a.last = readLastStart(dir)
	a.last.bare = file == "" || absolute(dir, a.last.Config) != file // else its lines were removed on purpose
	for _, s := range a.table().Settings {
		if s.Scope&scope == 0 || s.Name == "data" || !s.Given() {
			continue
		}
		a.last.bare = false
		if s.Origin.Source == config.FromFile {
			a.last.config = file
		}
	}
	if a.last.bare && a.last.damage != nil {
		return hinted(a.last.damage, "give the settings again, or delete the file if the defaults are right")
	}
	return a.table().Recall(a.last.Settings, dir, a.last.bare)
}

// absolute returns a path that may be relative to dir.
func absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// reportRestart says which settings this start takes from the last one, and which ones it changes or drops.
func (a *app) reportRestart() {
	t, last := a.table(), a.last
	if last.damage != nil && !last.bare {
		a.say("warning: %v", last.damage)
	}
	if last.unrecorded && last.bare {
		a.say("warning: the last start did not record its settings: it was of an older version, or it ended early")
		a.say("  if it had others than this one, such as --http-token-file or --keep-log, give them again")
	}
	if flags := t.Recalled(); len(flags) > 0 {
		a.say("as at the last start: %s", shell.Line(flags...))
		if last.bare {
			a.say("  to change one of these settings, give all that shall stay")
		}
	}
	for _, c := range t.Changes(last.Settings, last.dir) {
		if len(c.Now) == 0 {
			a.say("warning: this start drops %s of the last start: %s", shell.Line(c.Was...), c.Loss)
		} else {
			a.say("the last start had %s, and this one has %s", shell.Line(c.Was...), shell.Line(c.Now...))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(last.Settings)) {
		if t.Lookup(name) == nil {
			a.say("warning: this start drops --%s of the last start: only a newer version has that setting", name)
		}
	}
}

// replacingLog returns a command that also records in start.json when it has given the group another log. Otherwise the next
// start would take it for a start of an older version. The next start does not take the settings in forget.
func (a *app) replacingLog(cmd *cobra.Command, forget ...string) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, err := a.dataPath()
		if err != nil {
			return err
		}
		opening := func() string { return openingOf(dir, groupName("", dir)) }
		last, before := readLastStart(dir), opening()
		if err := run(cmd, args); err != nil || last.Opening == "" || opening() == before {
			return err
		}
		err = (&startRecorder{dir: dir, file: last.startFile}).update(func(f *startFile) {
			if !last.unrecorded {
				f.Opening = opening()
			}
			for _, name := range forget {
				if f.Settings[name] != nil {
					a.say("the next start does not take --%s of the last one", name)
					delete(f.Settings, name)
				}
			}
		})
		if err != nil {
			a.say("warning: %v", err)
		}
		return nil
	}
	return cmd
}

// startRecorder writes start.json. It is safe for concurrent use. A nil recorder writes nothing.
type startRecorder struct {
	dir, group string

	mu   sync.Mutex
	file startFile
}

func (a *app) newStartRecorder(dir, group string) *startRecorder {
	file := startFile{Settings: a.table().Values(dir), Config: a.last.config}
	if filepath.Dir(file.Config) == dir {
		file.Config = filepath.Base(file.Config) // it moves with the directory
	}
	return &startRecorder{dir: dir, group: group, file: file}
}

// opened records the settings after the group was opened. So a start that fails leaves those of the last one.
func (r *startRecorder) opened() error {
	return r.update(func(f *startFile) { f.Opening = openingOf(r.dir, r.group) })
}

// set records a setting that has changed while the node runs. Without texts, the next start does not take it.
func (r *startRecorder) set(name string, texts ...string) error {
	return r.update(func(f *startFile) {
		if f.Settings[name] = texts; len(texts) == 0 {
			delete(f.Settings, name)
		}
	})
}

func (r *startRecorder) update(change func(*startFile)) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.file)
	data, err := json.MarshalIndent(r.file, "", "  ")
	if err == nil {
		err = datadir.Replace(filepath.Join(r.dir, startFileName), append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("record the settings for the next start: %w", err)
	}
	return nil
}
