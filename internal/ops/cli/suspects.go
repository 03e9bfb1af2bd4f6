package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/config"
	"github.com/logmesh/logmesh/internal/ops/secret"
)

// Users put secrets in the wrong place, and errors repeat their input. So app.secrets learns all input that
// may be a secret, and errors, findings and settings are printed through it.

// suspectArgs learns the command line, after escapeText, and the program's variables. Keys and values are data.
func (a *app) suspectArgs(root *cobra.Command, args []string) {
	if cmd, _, err := root.Find(args); err == nil && cmd.Annotations["text"] != "" {
		args = args[:slices.Index(args, "--")]
	}
	for _, arg := range args {
		if flag, value, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(flag, "--") {
			a.secrets.Suspect(flag)
			arg = value
		}
		a.secrets.Suspect(arg)
	}
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, a.table().Prefix+"_") {
			a.secrets.Suspect(value)
		}
	}
}

// suspectSettings learns the configuration file, and the settings that name files with secrets.
func (a *app) suspectSettings(file *config.TOML) {
	for _, text := range file.Texts() {
		a.secrets.Suspect(text)
	}
	for _, s := range a.table().Settings {
		if s.Path == config.SecretFile {
			a.secrets.SuspectFile(*s.Value.(*string))
		}
	}
}

// redactMissing hides the path of a missing file with a password. Any word may be the password itself.
func redactMissing(path string) string {
	if path != "" && !exists(path) {
		return secret.Removed
	}
	return path
}

// hideArgs takes secrets out of os.Args, which the API serves as the profile cmdline.
func (a *app) hideArgs() {
	args := slices.Clone(os.Args)
	for i := range args {
		args[i] = a.secrets.Text(args[i])
	}
	os.Args = args
}
