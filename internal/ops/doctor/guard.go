package doctor

import (
	"crypto/x509"
	"strings"
	"time"
)

// Guard has the state of the files with the token and the certificate of a node's API.
type Guard struct {
	Err      error             // why a start could not use them
	CertFile string            // the file of Cert
	Cert     *x509.Certificate // nil: there is none
}

// renewWithin is how long before the end of a certificate the doctor warns. A short-lived one gets a fifth of its time.
const renewWithin = 14 * 24 * time.Hour

func (g Guard) check(f *findings, now time.Time) {
	if g.Err != nil {
		f.fault("API files", "put them back, or start the node with other settings", "the next start would fail: %s", strings.ReplaceAll(g.Err.Error(), "\n", "; "))
	}
	if g.Cert == nil {
		return
	}
	const check, mend = "certificate", "write a new one to the same files: the node reads them again"
	from, until := g.Cert.NotBefore.UTC(), g.Cert.NotAfter.UTC()
	switch {
	case now.After(until):
		f.fault(check, mend, "%s ended at %s: clients refuse it", g.CertFile, until.Format(time.RFC3339))
	case now.Before(from):
		f.fault(check, "correct the clock of this machine, or wait", "%s is valid only from %s", g.CertFile, from.Format(time.RFC3339))
	case until.Sub(now) < min(renewWithin, until.Sub(from)/5):
		f.warn(check, mend, "%s ends at %s", g.CertFile, until.Format(time.RFC3339))
	default:
		f.ok(check, "%s is valid until %s", g.CertFile, until.Format(time.RFC3339))
	}
}
