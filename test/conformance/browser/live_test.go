package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/chromedp/chromedp"
)

// cluster is some members, each in its own process.
type cluster struct {
	t         *testing.T
	addresses []string // for clients
	members   []*proctest.Member
}

func TestMain(m *testing.M) {
	defer proctest.Cleanup()
	m.Run()
}

func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	return startMembers(t, []string{"m1", "m2", "m3"}, flags...)
}

func startMembers(t *testing.T, names []string, flags ...string) *cluster {
	t.Helper()
	command := []string{proctest.Balsa(t), "server", "--page=edit", "--log-level=error", "--cluster-name=shop"}
	servers := proctest.NewCluster(t, t.TempDir(), append(command, flags...)...)
	servers.AddInitial(t, names...)
	servers.Start(t)
	c := &cluster{t: t, addresses: servers.Endpoints(), members: servers.Members}
	proctest.Await(t, "the first write", func() bool {
		return c.call("put", map[string]any{"key": []byte("a"), "value": []byte("1")})
	})
	return c
}

// call makes an etcd API call over HTTP, and reports whether it succeeded. Bytes are encoded as base64.
func (c *cluster) call(method string, request any) bool {
	body, err := json.Marshal(request)
	if err != nil {
		c.t.Fatal(err)
	}
	r, err := http.Post("http://"+c.addresses[0]+"/v3/kv/"+method, "application/json", bytes.NewReader(body))
	if err != nil {
		return false
	}
	defer r.Body.Close()
	io.Copy(io.Discard, r.Body)
	return r.StatusCode == http.StatusOK
}

func (c *cluster) put(key, value string) {
	c.t.Helper()
	if !c.call("put", map[string]any{"key": []byte(key), "value": []byte(value)}) {
		c.t.Fatalf("cannot put %q", key)
	}
}

// run runs balsa commands against the first member.
func (c *cluster) run(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		args := append(strings.Fields(command), "--endpoints", c.addresses[0])
		if out, err := exec.Command(proctest.Balsa(c.t), args...).CombinedOutput(); err != nil {
			c.t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
}

// fill puts n keys.
func (c *cluster) fill(n int) {
	for i := 0; i < n; {
		var puts []any
		for range 128 {
			key := []byte(fmt.Sprintf("many/%06d", i))
			puts = append(puts, map[string]any{"request_put": map[string]any{"key": key, "value": key}})
			i++
		}
		if !c.call("txn", map[string]any{"success": puts}) {
			c.t.Fatalf("cannot put the keys from %d on", i)
		}
	}
}

// open opens the first member's page, through a proxy that passes each response through change.
func (c *cluster) open(width int64, change func(path string, answer []byte) []byte) *tab {
	c.t.Helper()
	to, err := url.Parse("http://" + c.addresses[0])
	if err != nil {
		c.t.Fatal(err)
	}
	calls := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Header.Del("Origin") // the member would reject a cross-origin request
			r.Out.Header.Del("Sec-Fetch-Site")
			r.Out.Header.Del("Accept-Encoding")
			// Starting a response closes its request's body. If that is still being read, a watch is aborted.
			if r.Out.Body != nil {
				body, _ := io.ReadAll(r.Out.Body) // a partial body fails at the member
				r.Out.Body = io.NopCloser(bytes.NewReader(body))
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if r.Request.URL.Path == "/v3/watch" { // a watch response never ends
				return nil
			}
			answer, err := io.ReadAll(r.Body)
			r.Body.Close()
			answer = change(r.Request.URL.Path, answer)
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(answer)), int64(len(answer))
			r.Header.Del("Content-Length")
			return err
		},
	}
	b := openAt(c.t, width, live.Handler(calls, live.Options{Edit: true}), "/")
	b.do(chromedp.Navigate(b.url))
	b.await(`document.querySelectorAll("#members .member").length === 3`)
	return b
}

func asItIs(_ string, answer []byte) []byte { return answer }

// says is true if an element contains this text.
func says(id, words string) string {
	return fmt.Sprintf(`Boolean(document.getElementById(%q)?.innerText.includes(%q))`, id, words)
}
