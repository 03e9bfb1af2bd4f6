package doctor

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCertificate(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		age, left time.Duration
		want      Level
	}{
		{60 * day, 30 * day, OK},
		{80 * day, 10 * day, Warning},
		{day / 2, day / 2, OK}, // it is renewed each day
		{90 * day, -time.Second, Fault},
		{-time.Hour, 90 * day, Fault},
	} {
		var f findings
		Guard{Cert: &x509.Certificate{NotBefore: now.Add(-c.age), NotAfter: now.Add(c.left)}}.check(&f, now)
		require.Len(t, f, 1)
		require.Equal(t, c.want, f[0].Level, f[0].Text)
	}
}
