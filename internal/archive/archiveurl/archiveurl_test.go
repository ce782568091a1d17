package archiveurl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
)

var validURLs = map[string]location{
	"/a/b/":              {dir: "/a/b"},
	"/a/50%?":            {dir: "/a/50%?"},
	"file:///a%20b":      {dir: "/a b"},
	"file:/a":            {dir: "/a"},
	"file://localhost/a": {dir: "/a"},
	"S3://bucket":        {s3: s3Location{bucket: "bucket"}},
	"s3://bucket//a/b/?endpoint=http://localhost:1&region=r": {
		s3: s3Location{bucket: "bucket", prefix: "a/b/", endpoint: "http://localhost:1", region: "r"}},
}

func TestParse(t *testing.T) {
	for url, want := range validURLs {
		if got, err := parse(url); got != want || err != nil {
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
		if l, err := parse(url); err == nil && filepath.IsAbs(l.dir) == (l.s3.bucket != "") {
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

// setCredentialsFile hides the settings of the current user.
func setCredentialsFile(t *testing.T, text string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", writeFile(t, text))
}

const credentialsFile = "[default]\naws_access_key_id = id\naws_secret_access_key = hunter2\n"

func TestCredentials(t *testing.T) {
	for _, text := range []string{"", "[default]\nhunter2\n", "[default]\naws_secret_access_key = hunter2\n"} {
		setCredentialsFile(t, text)
		if _, err := newCredentials(nil); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", text, err)
		}
	}
	setCredentialsFile(t, credentialsFile)
	t.Setenv("AWS_ACCESS_KEY_ID", "variable\n")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	if v, err := new(staticProvider).Retrieve(); err != nil || v.AccessKeyID != "variable" {
		t.Errorf("%q, %v", v.AccessKeyID, err)
	}
}

// serveS3 responds according to the name of the object.
func serveS3(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	body, _ := io.ReadAll(r.Body)
	switch name := path.Base(r.URL.Path); {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=id/"):
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPut && string(body) != "data": // aws-chunked
		w.WriteHeader(http.StatusNotImplemented)
	case strings.HasPrefix(name, "NoSuch"):
		http.Error(w, "<Error><Code>"+name+"</Code></Error>", http.StatusNotFound)
	case name == "huge":
		w.Header().Set("Content-Length", "1000000000000")
	case name == "truncated":
		w.Header().Set("Content-Length", "10")
	case name == "bucket":
		fmt.Fprint(w, "<ListBucketResult><Contents><Key>p/log/</Key></Contents>"+
			"<Contents><Key>p/log/a</Key></Contents></ListBucketResult>")
	}
}

func TestS3(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(http.HandlerFunc(serveS3))
		defer server.Close()
		setCredentialsFile(t, credentialsFile)
		if c := server.Certificate(); c != nil {
			bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
			t.Setenv("AWS_CA_BUNDLE", writeFile(t, string(bundle)))
		}
		a, err := Open("s3://bucket/p?region=r&endpoint="+server.URL, Options{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		if err := errors.Join(a.Store.Put(ctx, "a", []byte("data")), a.Store.Delete(ctx, "NoSuchKey")); err != nil {
			t.Error(err)
		}
		for _, name := range []string{"NoSuchKey", "NoSuchBucket", "huge", "truncated"} {
			if _, err := a.Store.Get(ctx, name); err == nil || errors.Is(err, fs.ErrNotExist) != (name == "NoSuchKey") {
				t.Errorf("get %s: %v", name, err)
			}
		}
		if names, err := a.Store.List(ctx, "log/", ""); err != nil || !slices.Equal(names, []string{"log/a"}) {
			t.Errorf("list: %q, %v", names, err)
		}
		cancel()
		if names, err := a.Store.List(ctx, "log/", ""); !errors.Is(err, context.Canceled) {
			t.Errorf("canceled list: %q, %v", names, err)
		}
	}
}

// TestS3Responses: only a real S3 response makes an archive empty or an object missing, and only some failures are
// retried.
func TestS3Responses(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	const page = "<html><body>Back soon.</body></html>"
	for _, c := range []struct {
		status     int
		kind, body string
		want       error // of a listing, beside the kinds; errNotS3 for none of them
	}{
		{200, "application/xml", "<ListBucketResult><Name>bucket</Name></ListBucketResult>", nil},
		{200, "application/xml", "<ListBucketResult><Name>other</Name></ListBucketResult>", errNotS3},
		{200, "application/xml", "<ListBucketResult/>", errNotS3},
		{200, "application/xml", "<ListBucketResult><Name>bucket</Name>", errNotS3},
		{200, "application/xml", "<Error><Code>InternalError</Code></Error>", objstore.ErrBusy},
		{200, "text/plain", page, errNotS3},
		{200, "text/plain", "", errNotS3},
		{404, "text/html", page, errNotS3},
		{502, "text/html", page, objstore.ErrBusy},
		{503, "application/xml", "<Error><Code>SlowDown</Code></Error>", objstore.ErrBusy},
		{429, "text/plain", "", objstore.ErrBusy},
		{403, "application/xml", "<Error><Code>AccessDenied</Code></Error>", fs.ErrPermission},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", c.kind)
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		}))
		a, err := Open("s3://bucket/p?region=r&endpoint="+server.URL, Options{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = a.Store.List(t.Context(), "full/", "")
		if got := errors.Unwrap(err); err != nil && cmp.Or(got, errNotS3) != c.want || err == nil && c.want != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if _, err := a.Store.Get(t.Context(), "a"); errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%+v: the object counts as missing", c)
		}
		server.Close()
	}
}

var errNotS3 = errors.New("not from S3")

func TestEndpointFromEnvironment(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	for i, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		want := fmt.Sprintf("http://127.0.0.1:%d", i+1)
		t.Setenv(name, want)
		s, err := openS3(s3Location{bucket: "bucket"}, Options{})
		if err != nil || s.client.endpoint.url.String() != want {
			t.Errorf("%s is not used: %v", name, err)
		}
	}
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
