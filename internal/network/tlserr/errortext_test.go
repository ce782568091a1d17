package tlserr

import (
	"errors"
	"testing"
)

func TestIsUntrusted(t *testing.T) {
	for text, want := range map[string]bool{
		"remote error: tls: bad certificate":                                      true,
		"remote error: tls: unknown certificate authority":                        true,
		"tls: failed to verify certificate: x509: unhandled critical extension":   true,
		"transport: ask n1:2380: its certificate is expired or not yet valid":     true,
		"transport: ask certificate-store-1:2380: connection refused":             false,
		"transport: ask certificate:2380: connection refused":                     false,
		"transport: ask n1.certificate:2380: lookup n1.certificate: no such host": false,
	} {
		if got := IsUntrusted(errors.New(text)); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
