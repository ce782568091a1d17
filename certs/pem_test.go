package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"
)

// revocationOf returns a PEM-encoded CRL with one serial number.
func revocationOf(t *testing.T, ca *CA, serial int64) []byte {
	t.Helper()
	now := time.Now()
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: big.NewInt(serial), RevocationTime: now}},
	}, ca.cert, ca.key.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

// TestFilesAsPeopleSaveThem: no PEM block is lost when an editor re-encodes a file, or two files are concatenated.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	replace := func(old, new string) func(string) string { return strings.NewReplacer(old, new).Replace }
	for name, save := range map[string]func(string) string{
		"byte order mark": func(s string) string { return "\ufeff" + s },
		"UTF-16":          func(s string) string { return "\xff\xfe" + strings.ReplaceAll(s, "", "\x00")[1:] },
		"CR LF":           replace("\n", "\r\n"),
		"CR":              replace("\n", "\r"),
		"indented":        replace("\n", "\n    "),
		"no last newline": strings.TrimSpace,
		"commented out":   func(s string) string { return "# " + replace("\n", "\n# ")(s) + "\n" + s },
	} {
		t.Run(name, func(t *testing.T) {
			d, ca := newCertDir(t), newTestCA(t)
			saved := func(b []byte) []byte { return []byte(save(string(b))) }
			pair := issue(t, ca, "one")
			d.write("a.crt", saved(pair.Cert), saved(ca.Cert))
			d.write("a.key", saved(pair.Key))
			d.write("ca.crt", saved(ca.Cert), saved(newTestCA(t).Cert))
			d.write("ca.key", saved(ca.Key))
			d.write("crl", saved(revocationOf(t, ca, 1)), saved(revocationOf(t, ca, 2)))
			f := d.load(Config{CRL: d.path("crl")})
			d.expect(f, "one")
			if now := f.current(); len(now.revoked) != 2 || len(now.pair.Certificate) != 2 {
				t.Errorf("%d are revoked, and the chain has %d", len(now.revoked), len(now.pair.Certificate))
			}
			if _, err := LoadCA(d.path("ca.crt"), d.path("ca.key")); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestFilesWithABrokenBlock: a file with a malformed block is rejected as a whole.
func TestFilesWithABrokenBlock(t *testing.T) {
	ca := newTestCA(t)
	pair, list := issue(t, ca, "one"), revocationOf(t, ca, 1)
	for _, test := range []struct {
		file, says string
		content    [][]byte
	}{
		{"crl", "is truncated", [][]byte{list, list[:99]}},
		{"a.crt", "is truncated", [][]byte{pair.Cert, ca.Cert[:99]}},
		{"ca.crt", "line 1 is truncated", [][]byte{ca.Cert[:99], []byte("\n"), ca.Cert}},
		{"ca.crt", "line 1 is truncated", [][]byte{ca.Cert[:99], ca.Cert}},
		{"ca.crt", "line 1 is truncated or corrupt", [][]byte{ca.Cert[:99], []byte("?"), ca.Cert[99:], ca.Cert}},
		{"a.key", "is encrypted", [][]byte{pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY"})}},
	} {
		d := newCertDir(t)
		d.writePair("a", pair)
		d.write("ca.crt", ca.Cert)
		d.write("crl", list)
		f := d.load(Config{CRL: d.path("crl")})
		before := f.current()
		d.write(test.file, test.content...)
		d.advance()
		if f.current() != before || !strings.Contains(d.log.String(), test.says) {
			t.Errorf("%s: want no change and %q; the log has %s", test.file, test.says, &d.log)
		}
	}
}

// FuzzPEM: parsed blocks survive a round trip through encodePEM.
func FuzzPEM(f *testing.F) {
	f.Add([]byte("\ufeff -----BEGIN A-----\r\nYQ==\r-----END A----------BEGIN B-----\n-----END B-----"))
	f.Fuzz(func(t *testing.T, file []byte) {
		blocks, _ := parsePEM(file)
		for _, block := range blocks {
			again, err := parsePEM(encodePEM([]*pem.Block{{Type: "A", Bytes: block.Bytes}}))
			if err != nil || len(again) != 1 || string(again[0].Bytes) != string(block.Bytes) {
				t.Errorf("%x became %v, %v", block.Bytes, again, err)
			}
		}
	})
}
