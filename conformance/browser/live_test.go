package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/loopback"
	"github.com/balsa-raft/balsa/page/live"
	"github.com/chromedp/chromedp"
)

// cluster is three members, each in a process of its own.
type cluster struct {
	t         *testing.T
	addresses []string // for clients
	members   []*exec.Cmd
}

// folder is where build puts the program.
var folder string

func TestMain(m *testing.M) {
	var err error
	if folder, err = os.MkdirTemp("", "balsa-browser"); err != nil {
		panic(err)
	}
	code := m.Run()
	os.RemoveAll(folder)
	os.Exit(code)
}

// build builds cmd/balsa, and returns its name.
var build = sync.OnceValues(func() (string, error) {
	program := filepath.Join(folder, "balsa")
	cmd := exec.Command("go", "build", "-o", program, "./cmd/balsa")
	cmd.Dir = "../.." // another module
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return program, nil
})

func startCluster(t *testing.T) *cluster {
	t.Helper()
	program, err := build()
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t}
	var peers, all []string
	for i := range 3 {
		c.addresses = append(c.addresses, loopback.Address(t))
		peers = append(peers, "http://"+loopback.Address(t))
		all = append(all, fmt.Sprintf("m%d=%s", i+1, peers[i]))
	}
	for i, address := range c.addresses {
		m := exec.Command(program, "server", "--name", fmt.Sprintf("m%d", i+1), "--page=edit", "--log-level=error",
			"--data-dir", filepath.Join(t.TempDir(), "data"), "--initial-cluster", strings.Join(all, ","),
			"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i])
		m.Stderr = os.Stderr
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			m.Process.Kill()
			m.Wait()
		})
		c.members = append(c.members, m)
	}
	for end := time.Now().Add(patience); !c.call("put", map[string]any{"key": []byte("a"), "value": []byte("1")}); {
		if time.Now().After(end) {
			t.Fatal("the cluster takes no write")
		}
		time.Sleep(100 * time.Millisecond)
	}
	return c
}

// call makes a call of etcd's over HTTP, and reports whether it has succeeded. Bytes become base64.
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

// fill puts so many keys.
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

// open opens the page of the first member. The page gets its answers after change.
func (c *cluster) open(width int64, change func(path string, answer []byte) []byte) *tab {
	c.t.Helper()
	to, err := url.Parse("http://" + c.addresses[0])
	if err != nil {
		c.t.Fatal(err)
	}
	calls := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Header.Del("Origin") // the member would refuse another site's page
			r.Out.Header.Del("Sec-Fetch-Site")
			r.Out.Header.Del("Accept-Encoding")
			// The beginning of an answer closes its request's body. If that is still being read, a watch is cut off.
			if r.Out.Body != nil {
				body, _ := io.ReadAll(r.Out.Body) // a part of it fails at the member
				r.Out.Body = io.NopCloser(bytes.NewReader(body))
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if r.Request.URL.Path == "/v3/watch" { // it has no end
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
	b.await(says("verdict", "All 3 members are healthy"))
	return b
}

func asItIs(_ string, answer []byte) []byte { return answer }

// says is true if an element has these words.
func says(id, words string) string {
	return fmt.Sprintf(`Boolean(document.getElementById(%q)?.innerText.includes(%q))`, id, words)
}

// TestLive: people see which member has died, and which disk is slow, of a cluster that runs.
func TestLive(t *testing.T) {
	c := startCluster(t)
	slow := false
	b := c.open(1280, func(path string, answer []byte) []byte {
		var all map[string]any
		if !slow || !strings.HasSuffix(path, "/members") || json.Unmarshal(answer, &all) != nil {
			return answer
		}
		for _, m := range all["members"].([]any) {
			m := m.(map[string]any)
			took, _ := m["took"].([]any)
			for _, step := range took {
				step := step.(map[string]any)
				if m["name"] == "m2" && step["step"] == "sync" {
					var count float64
					fmt.Sscan(step["count"].(string), &count)
					step["seconds"] = 0.3 * count
				}
			}
		}
		answer, _ = json.Marshal(all)
		return answer
	})
	b.await(says("facts", "leads, in term"))

	slow = true
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url))
	for i := 0; ; i++ {
		c.put("load", fmt.Sprint(i))
		if b.text(`document.getElementById("verdict").innerText.split(":")[0]`) == "m2’s disk is slow" {
			break
		}
		if i == 1000 {
			t.Fatal("nobody sees the slow disk")
		}
		time.Sleep(20 * time.Millisecond)
	}
	b.await(says("waits", "It waits most for"))
	slow = false

	c.members[2].Process.Kill()
	b.await(says("members", "no response"))
	b.await(`document.title.startsWith("⚠ m3 is not responding")`)
	b.await(says("facts", "leads, in term"))
	c.put("still", "here")
}

// TestHostileKeys: whatever users store is text to those who look at it.
func TestHostileKeys(t *testing.T) {
	c := startCluster(t)
	bad := []string{
		`<img src=x onerror="window.hacked=1">`, "<script>window.hacked=1</script>", "</pre><b>",
		"\"'`${window.hacked=1}",
		"\u202eevil", "\x00\x1b[31m\n", "\xff\xfe", "__proto__", strings.Repeat("long", 4000),
	}
	for _, text := range bad {
		c.put("bad/"+text, text)
	}
	c.put("bad/megabyte", strings.Repeat("é", 1<<19))
	b := c.open(1280, asItIs)
	const row = `document.querySelectorAll("#list button")[%d]`
	const inFolder = `document.getElementById("prefix").value === %q`
	for i := range len(bad) + 1 {
		b.js(`location.hash = "in=bad/"`)
		b.await(fmt.Sprintf(`document.querySelectorAll("#list button").length === %d`, len(bad)+1))
		b.js(fmt.Sprintf(`window.wanted = `+row+`; window.wanted.click()`, i))
		if b.text(`window.wanted.className`) == "folder" { // the key has a slash
			b.await(fmt.Sprintf(inFolder, b.text(`window.wanted.dataset.key`)) + ` && !window.wanted.isConnected`)
			b.js(fmt.Sprintf(`window.wanted = `+row+`; window.wanted.click()`, 0))
		}
		b.await(`document.querySelector("#key h2")?.textContent === window.wanted.dataset.key.slice(0, 2000)`)
		b.await(`Boolean(document.querySelector("#key pre"))`)
	}
	const planted = `String(window.hacked) + document.querySelectorAll("#keys img, #keys script, #keys pre b").length`
	if found := b.text(planted); found != "undefined0" {
		t.Errorf("what users store became a part of the page: %s", found)
	}
}

// TestManyKeys: with 100,000 keys the page has no more than a page of them.
func TestManyKeys(t *testing.T) {
	c := startCluster(t)
	c.fill(100_000)
	b := c.open(1280, asItIs)
	b.await(`document.querySelectorAll("#list button").length === 2`) // a key, and the folder of all others
	b.js(`location.hash = "in=many/"`)
	b.await(`document.querySelectorAll("#list button").length === 100`)
	b.press("Next")
	b.await(says("list", "000100"))
	b.js(`document.getElementById("part").value = "99999"`)
	b.js(`document.getElementById("part").dispatchEvent(new Event("input"))`)
	b.await(`document.querySelectorAll("#list button").length === 1 && ` + says("list", "099999"))
	if elements := b.text(`String(document.querySelectorAll("*").length < 1000)`); elements != "true" {
		t.Error("the document grows with the keys")
	}
}

// TestEditByKeyboard: without a mouse one can open a key, change it and see its history. Nobody's change is
// overwritten.
func TestEditByKeyboard(t *testing.T) {
	c := startCluster(t)
	c.put("greeting", "hello")
	b := c.open(360, asItIs)
	b.await(says("list", "greeting"))
	b.await(`document.documentElement.scrollWidth <= innerWidth`)
	tabTo := func(words string) {
		t.Helper()
		for range 40 {
			b.do(chromedp.KeyEvent("\t"))
			if b.text(`document.activeElement.innerText ?? ""`) == words {
				return
			}
		}
		t.Fatalf("no Tab key leads to %s", words)
	}
	tabTo("a")
	b.js(`document.activeElement.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowDown", bubbles: true }))`)
	b.do(chromedp.KeyEvent("\r"))
	b.await(says("key", "hello"))
	tabTo("Edit")
	b.do(chromedp.KeyEvent("\r"))
	b.await(`document.activeElement.matches("textarea")`)
	b.do(chromedp.KeyEvent(" world"))
	tabTo("Save")
	b.do(chromedp.KeyEvent("\r"))
	b.await(`/hello world| worldhello/.test(document.querySelector("#key pre")?.innerText)`)
	b.await(`document.querySelectorAll("#key .history [aria-pressed]").length === 2`)

	b.press("Edit")
	c.put("greeting", "from elsewhere")
	b.js(`document.querySelector("#key textarea").value = "mine"`)
	b.press("Save")
	b.await(says("key", "Another client has changed this key"))
	b.press("Cancel")
	b.await(says("key", "from elsewhere"))
}
