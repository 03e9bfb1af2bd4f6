package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
)

// Failure says why a request got no answer from a node, and what to do.
type Failure struct {
	Code          string // as in the errors of the API
	Message, Hint string
	Forwarded     bool // the node may have got the request
}

// TLSFailure explains an error of a handshake. It returns nil for other errors.
func (a Address) TLSFailure(err error) *Failure {
	failure := func(hint, format string, args ...any) *Failure {
		return &Failure{Code: "unreachable", Message: fmt.Sprintf(format, args...), Hint: hint}
	}
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		hint := "name the certificate of its CA with --ca-file FILE, or in Go with Config.CAFile"
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
			hint = "renew the certificate, or correct the clock of this machine"
		}
		if errors.As(err, new(x509.HostnameError)) {
			hint = "use a name that the certificate has, or add this one to its subjectAltName"
		}
		return failure(hint, "the certificate of %s is not trusted: %s", a.Name, strings.TrimPrefix(refused.Err.Error(), "x509: "))
	}
	if errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, new(tls.RecordHeaderError)) {
		return failure("begin the address with http://, or name the port for HTTPS", "%s does not speak TLS", a.Name)
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate") {
		return failure("the proxy wants a certificate of the client: in Go, give one in Config.TLS", "%s refuses this client: %v", a.Name, alert.Err)
	}
	return nil
}

// ProxyFailure explains an answer that is not from a node. It returns nil if proxies do not give such answers.
func (a Address) ProxyFailure(resp *http.Response, body []byte) *Failure {
	f := &Failure{Code: "unreachable", Message: fmt.Sprintf("the proxy at %s answered %d %s", a.Name, resp.StatusCode, http.StatusText(resp.StatusCode))}
	switch status := resp.StatusCode; {
	case status == http.StatusUnauthorized && a.User == nil:
		f.Code, f.Hint = "unauthorized", "it asks for a password: give USER:PASSWORD in a file with --password-file FILE, or in the address, as in https://USER:PASSWORD@HOST"
	case status == http.StatusUnauthorized:
		f.Code, f.Hint = "unauthorized", "correct the user or the password"
	case status == http.StatusRequestEntityTooLarge:
		f.Code, f.Hint = "too_large", "let the proxy take requests of 2 MiB; in nginx: client_max_body_size 2m"
	case status == http.StatusBadRequest && !a.Secure() && bytes.Contains(body, []byte("HTTPS")):
		f.Message, f.Hint = fmt.Sprintf("the port of %s is for HTTPS", a.Name), "begin the address with https://"
	case status/100 == 3 && strings.HasPrefix(resp.Header.Get("Location"), "https://") && !a.Secure():
		f.Hint = "begin the address with https://"
	case status == http.StatusBadGateway, status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		f.Forwarded, f.Hint = true, "see whether the node runs, and whether the proxy has its address and waits long enough"
	default:
		return nil
	}
	return f
}
