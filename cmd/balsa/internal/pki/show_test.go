package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

func TestShowVerifies(t *testing.T) {
	for replaced, want := range map[string]string{"ca.crt": "not trusted", "n1.key": "does not match"} {
		p, other := testcerts.NewPKI(t, "n1"), testcerts.NewPKI(t, "n1")
		app := &cli.App{Stdout: io.Discard, Stderr: io.Discard}
		if err := showCerts(app, []string{p.Dir}); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(other.Path(replaced), p.Path(replaced)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(showCerts(app, []string{p.Dir})); !strings.Contains(got, want) {
			t.Errorf("with another %s: got %s, want %q", replaced, got, want)
		}
	}
}

// TestShowWarns: a certificate that can be read and has not expired passes, unless it is known to be wrong.
func TestShowWarns(t *testing.T) {
	key, _, _ := ed25519.GenerateKey(nil)
	_, signer, _ := ed25519.GenerateKey(nil)
	staged := &x509.Certificate{NotBefore: time.Now().Add(time.Hour), NotAfter: time.Now().Add(1000 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, staged, staged, key, signer)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		file, kind, want string
		content          []byte
	}{
		{"n1.key", "ENCRYPTED PRIVATE KEY", "failed to verify the key", []byte("secret")},
		{"next.crt", "CERTIFICATE", "is not valid until", der},
	} {
		p, stderr := testcerts.NewPKI(t, "n1"), new(strings.Builder)
		text := pem.EncodeToMemory(&pem.Block{Type: test.kind, Bytes: test.content})
		if err := os.WriteFile(p.Path(test.file), text, 0o600); err != nil {
			t.Fatal(err)
		}
		err := showCerts(&cli.App{Stdout: io.Discard, Stderr: stderr}, []string{p.Dir})
		if err != nil || !strings.Contains(stderr.String(), test.want) {
			t.Errorf("%s: got the error %v, and the warnings %q", test.file, err, stderr)
		}
	}
}
