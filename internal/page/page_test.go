package page

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestHandler: every file that the page references is served with a type that browsers accept, and none is external.
func TestHandler(t *testing.T) {
	s := httptest.NewServer(Handler())
	defer s.Close()
	get := func(path string) (string, http.Header) {
		t.Helper()
		r, err := http.Get(s.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != http.StatusOK {
			t.Errorf("%s: %s, %v", path, r.Status, err)
		}
		return string(b), r.Header
	}
	page, header := get("/")
	if !strings.Contains(page, "See Raft run") || header.Get("Content-Security-Policy") == "" {
		t.Errorf("the page is %.80q with %v", page, header)
	}
	types := map[string]string{"js": "text/javascript", "css": "text/css", "json": "application/json",
		"svg": "image/svg+xml", "html": "text/html", "gz": "application/gzip"}
	named, elsewhere := regexp.MustCompile(`"(/static/[^"$]+)"`), regexp.MustCompile(`["'(]https?://[^w]`)
	seen := 0
	err := fs.WalkDir(files, "static", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, header := get("/" + name)
		ending := name[strings.LastIndex(name, ".")+1:]
		if !strings.HasPrefix(header.Get("Content-Type"), types[ending]) {
			t.Errorf("%s is %s", name, header.Get("Content-Type"))
		}
		if ending == "gz" {
			return nil
		}
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			get(m[1])
			seen++
		}
		if elsewhere.MatchString(text) {
			t.Errorf("%s references an external resource", name)
		}
		return nil
	})
	if err != nil || seen < 10 {
		t.Errorf("%d files are referenced, %v", seen, err)
	}
}

// TestRules: the rules that the page names are functions of the core, each in its file.
func TestRules(t *testing.T) {
	var rules map[string]map[string]json.RawMessage
	b, err := fs.ReadFile(files, "static/rules.json")
	if err == nil {
		err = json.Unmarshal(b, &rules)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"events", "others"} {
		for name, raw := range rules[part] {
			var r struct{ Section, Rule, File string }
			json.Unmarshal(raw, &r)
			source, err := os.ReadFile("../../raft/" + r.File)
			method, found := strings.CutPrefix(r.Rule, "Raft.")
			if err != nil || !found || !strings.Contains(string(source), fmt.Sprintf("\nfunc (r *Raft) %s(", method)) {
				t.Errorf("%s: raft/%s has no %s", name, r.File, r.Rule)
			}
			if !regexp.MustCompile(`^\d+(\.\d+)*$`).MatchString(r.Section) {
				t.Errorf("%s: %q is no section", name, r.Section)
			}
		}
	}
}

// TestSize: the playground's WebAssembly binary stays small. One import of the root package makes it a sixth larger.
func TestSize(t *testing.T) {
	const bytesMax = 2_900_000
	program, err := files.ReadFile("static/play.wasm.gz")
	if err != nil {
		t.Fatal(err)
	}
	if len(program) > bytesMax {
		t.Errorf("the playground's binary is %d bytes; the limit is %d", len(program), bytesMax)
	}
}
