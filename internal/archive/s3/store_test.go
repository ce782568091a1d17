package s3

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/node"
)

// openURL is package archiveurl's Open for a bucket.
func openURL(text string, o Options) (*node.Archive, error) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, err
	}
	l, err := Parse(u)
	if err != nil {
		return nil, err
	}
	s, err := Open(l, o)
	return &node.Archive{Store: objstore.Export(s)}, err
}

func TestParse(t *testing.T) {
	for text, want := range map[string]Location{
		"S3://bucket": {bucket: "bucket"},
		"s3://bucket//a/b/?endpoint=http://localhost:1&region=r": {
			bucket: "bucket", prefix: "a/b/", endpoint: "http://localhost:1", region: "r",
		},
	} {
		u, _ := url.Parse(text)
		if got, err := Parse(u); got != want || err != nil {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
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
		a, err := openURL("s3://bucket/p?region=r&endpoint="+server.URL, Options{})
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
		a, err := openURL("s3://bucket/p?region=r&endpoint="+server.URL, Options{})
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
		s, err := Open(Location{bucket: "bucket"}, Options{})
		if err != nil || s.client.endpoint.url.String() != want {
			t.Errorf("%s is not used: %v", name, err)
		}
	}
}
