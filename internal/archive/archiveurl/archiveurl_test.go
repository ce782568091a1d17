package archiveurl

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/balsa-raft/balsa/internal/archive/s3"
)

// validURLs has the directory of each URL, or "" for a bucket.
var validURLs = map[string]string{
	"/a/b/":              "/a/b",
	"/a/50%?":            "/a/50%?",
	"file:///a%20b":      "/a b",
	"file:/a":            "/a",
	"file://localhost/a": "/a",
	"S3://bucket":        "",
	"s3://bucket//a/b/?endpoint=http://localhost:1&region=r": "",
}

func TestParse(t *testing.T) {
	for url, want := range validURLs {
		if got, err := parse(url); got.dir != want || err != nil {
			t.Errorf("%s: %+v, %v", url, got, err)
		}
	}
	for _, url := range []string{
		"", "file://a/b", "file://", "s3:/bucket", "s3:bucket", "s3://localhost:9000/bucket", "gs://bucket",
		"s3://id:hunter2@bucket", "s3://id:hunter2/x@bucket", "s3://bucket?secret=hunter2",
		"s3://bucket?endpoint=http://id:hunter2@localhost", "s3://bucket?credentials=hunter2", "s3://bucket?endpoint=",
		"s3://bucket?sse=hunter2", "s3://bucket?sse-kms-key-id=k", "s3://bucket?sse=aws:kms&sse-kms-key-id=",
		"s3://bucket?dualstack=",
	} {
		if _, err := parse(url); err == nil || strings.Contains(err.Error()+Redact(url), "hunter2") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for url := range validURLs {
		f.Add(url)
	}
	f.Fuzz(func(t *testing.T, url string) {
		if l, err := parse(url); err == nil && filepath.IsAbs(l.dir) == (l.s3 != s3.Location{}) {
			t.Errorf("%+v", l)
		}
	})
}

func writeFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// setCredentials hides the settings of the current user.
func setCredentials(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
}

func TestAge(t *testing.T) {
	first, _ := age.GenerateX25519Identity()
	second, _ := age.GenerateX25519Identity()
	recipients := []string{first.Recipient().String(), writeFile(t, "# ops\n"+second.Recipient().String()+"\n")}
	for _, identity := range []*age.X25519Identity{first, second} {
		a, err := Open(t.TempDir(), Options{Recipients: recipients, IdentityFile: writeFile(t, identity.String())})
		if err != nil {
			t.Fatal(err)
		}
		var sealed bytes.Buffer
		w, _ := a.Encrypt(&sealed)
		w.Close()
		if _, err := a.Decrypt(&sealed); err != nil {
			t.Error(err)
		}
	}
	secret := first.String()
	for i, o := range []Options{
		{Recipients: []string{secret}}, {Recipients: []string{writeFile(t, secret)}}, {Recipients: []string{"age1x"}},
		{Recipients: []string{writeFile(t, "")}}, {IdentityFile: secret}, {IdentityFile: writeFile(t, "x"+secret)},
	} {
		if _, err := Open(t.TempDir(), o); err == nil || HasPrivateKey(err.Error()) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestZstd(t *testing.T) {
	z := newZstdCodec()
	for _, n := range []int{1, 100, 1 << 20} {
		data := bytes.Repeat([]byte("abc"), n)
		packed := z.CompressZstd(nil, data)
		if got, err := z.DecompressZstd(make([]byte, 0, len(data)), packed); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%d bytes: %v", len(data), err)
		}
		if _, err := z.DecompressZstd(make([]byte, 0, len(data)-1), packed); err == nil {
			t.Errorf("%d bytes were decompressed into a smaller buffer", len(data))
		}
	}
}
