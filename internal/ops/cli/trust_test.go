package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
)

// signedTokens returns the command "tokens DIR". It writes the files keys, 1, 2 and expired of a new issuer.
func signedTokens(t *testing.T) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, _ bool, args []string) {
		issuer, dir := issuertest.Offline(t, "https://issuer.test"), ts.MkAbs(args[0])
		ts.Check(os.Mkdir(dir, 0o700))
		for name, text := range map[string]string{
			"keys": issuer.Keys(), "1": issuer.Token(nil), "2": issuer.Token(nil), "expired": issuer.Token(issuertest.Claims{"exp": issuertest.In(-time.Hour)}),
		} {
			ts.Check(os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600))
		}
	}
}
