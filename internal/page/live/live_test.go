package live

import (
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// calls responds with the request's path.
var calls = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "call "+r.URL.Path) })

// request makes a request, and returns the status and the response.
func request(o Options, method, url, kind string) (int, string, http.Header) {
	r := httptest.NewRequest(method, url, strings.NewReader("{}"))
	r.Header.Set("Content-Type", kind)
	w := httptest.NewRecorder()
	Handler(calls, o).ServeHTTP(w, r)
	return w.Code, w.Body.String(), w.Header()
}

// TestGuards: the page can make only the calls that it needs.
func TestGuards(t *testing.T) {
	const own, json = "http://10.0.0.1:2379", "application/json"
	for _, test := range []struct {
		edit              bool
		method, url, kind string
		code              int
	}{
		{false, "POST", own + "/live/v3/kv/range", json, 200},
		{false, "POST", own + "/live/v3/kv/range", json + "; charset=utf-8", 200},
		{false, "POST", own + "/live/v3/balsa/members", json, 200},
		{false, "POST", own + "/live/v3/kv/txn", json, 404},
		{true, "POST", own + "/live/v3/kv/txn", json, 200},
		{true, "POST", own + "/live/v3/kv/put", json, 404},
		{false, "POST", own + "/live/v3/balsa/space", json, 200},
		{false, "POST", own + "/live/v3/balsa/requests", json, 200},
		{false, "POST", own + "/live/v3/lease/timetolive", json, 200},
		{false, "POST", own + "/live/v3/auth/role/get", json, 200},
		{true, "POST", own + "/live/v3/lease/revoke", json, 404},
		{true, "POST", own + "/live/v3/auth/user/grant", json, 404},
		{true, "POST", own + "/live/v3/kv/txn", "text/plain", 415},
		{true, "POST", own + "/live/v3/kv/txn", "", 415},
		{true, "GET", own + "/live/v3/kv/txn", json, 405},
		{true, "POST", own + "/live/v3/../v3/auth/disable", json, 307}, // to a path without dots
		{true, "POST", own + "/live/v3/auth/disable", json, 404},
	} {
		code, body, _ := request(Options{Edit: test.edit}, test.method, test.url, test.kind)
		if code != test.code {
			t.Errorf("%s %s with %q: %d, want %d: %s", test.method, test.url, test.kind, code, test.code, body)
		}
		if path, isCall := strings.CutPrefix(test.url, own+"/live"); isCall && code == 200 && body != "call "+path {
			t.Errorf("%s: %s", test.url, body)
		}
	}
}

// TestFiles: every file that the page references exists, none is external, and no script turns a string into HTML.
func TestFiles(t *testing.T) {
	named := regexp.MustCompile(`"(/live/(?:[a-z]+|[\w/.-]+\.[a-z]+))"`)
	html := regexp.MustCompile(`(?i)innerHTML|outerHTML|insertAdjacent|document\.write|createContextualFragment|` +
		`DOMParser|setHTML|eval\(|new Function|srcdoc|https?://[a-z]`)
	seen := 0
	fs.WalkDir(files, "static", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && strings.HasPrefix(name, "static/vendor/") {
			t.Errorf("go install would omit the directory %s: see static/vendor/README.md", name)
		}
		if err != nil || d.IsDir() {
			return err
		}
		path := "http://localhost/live/" + strings.TrimPrefix(name, "static/")
		code, text, header := request(Options{}, "GET", path, "")
		if code != http.StatusOK || header.Get("X-Content-Type-Options") != "nosniff" ||
			!strings.Contains(header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d, %v", path, code, header)
		}
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			seen++
			if code, _, _ := request(Options{}, "GET", "http://localhost"+m[1], ""); code != http.StatusOK {
				t.Errorf("%s names %s: %d", path, m[1], code)
			}
		}
		// Libraries have URLs in their comments. The content security policy restricts them at run time.
		if found := html.FindString(text); found != "" && !strings.HasPrefix(name, "static/vendor/") {
			t.Errorf("%s has %s", path, found)
		}
		return nil
	})
	if seen < 10 {
		t.Errorf("only %d files are referenced", seen)
	}
}

func TestManualLinks(t *testing.T) {
	const blob = "https://github.com/balsa-raft/balsa/blob/"
	for path, want := range map[string]string{
		"operate/doctor.md?version=0.5.0":     blob + "v0.5.0/docs/operate/doctor.md",
		"operate/doctor.md?version=0.5.0-dev": blob + "main/docs/operate/doctor.md",
		"%2e%2e/%2e%2e/other.md":              "",
	} {
		_, _, header := request(Options{}, "GET", "http://localhost/live/docs/"+path, "")
		if got := header.Get("Location"); got != want {
			t.Errorf("%s leads to %q, want %q", path, got, want)
		}
	}
}
