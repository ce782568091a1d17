package authn

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// TestKeyFilesOfTokens: key files are read even if an editor has re-encoded them. A shared secret is used verbatim.
func TestKeyFilesOfTokens(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	both := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	file := filepath.Join(t.TempDir(), "keys")
	for _, c := range []struct{ text, want string }{
		{"\ufeff" + both, ""},
		{strings.ReplaceAll(both, "\n", "\r  "), ""},
		{"\xff\xfe" + strings.Join(strings.Split(both, ""), "\x00") + "\x00", ""},
		{both[:len(both)-40], "truncated"},
		{strings.ReplaceAll(both, "PRIVATE", "ENCRYPTED PRIVATE"), "is encrypted"},
		{"words", "no PEM-encoded key"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := CheckAuthToken("jwt,sign-method=EdDSA,priv-key=" + file + ",pub-key=" + file)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
		s, err := NewSigner("jwt,sign-method=HS256,priv-key=" + file)
		if err != nil || string(s.sign.([]byte)) != c.text {
			t.Errorf("%q as a secret is %q: %v", c.text, s.sign, err)
		}
	}
}

func TestOversizedKeyFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, make([]byte, bounded.KeyBytesMax+1), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, option := range []string{"priv-key=", "pub-key="} {
		err := CheckAuthToken("jwt,sign-method=HS256," + option + file)
		if !errors.Is(err, bounded.ErrTooLarge) || !strings.Contains(err.Error(), file) {
			t.Errorf("%s: %v", option, err)
		}
	}
}
