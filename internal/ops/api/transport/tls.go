package transport

import (
	"crypto/x509"
	"fmt"
	"io"
	"os"
	"time"
)

const (
	// MaxPEM limits a file with certificates or a key, in bytes.
	MaxPEM = 4 << 20

	handshakeTimeout = 30 * time.Second
)

// ReadPEM reads the first MaxPEM bytes of a file.
func ReadPEM(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // the file is only read
	return io.ReadAll(io.LimitReader(f, MaxPEM))
}

// ReadCA reads the certificates that a client trusts.
func ReadCA(path string) (*x509.CertPool, error) {
	text, err := ReadPEM(path)
	if err != nil {
		return nil, fmt.Errorf("the CA: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("the CA: %s has no certificate: name a file with -----BEGIN CERTIFICATE-----", path)
	}
	return roots, nil
}
