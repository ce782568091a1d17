package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/chromedp/chromedp"
)

// call is a request of the console on its way to a member.
type call struct {
	path, body string
	w          http.ResponseWriter
	r          *http.Request
	member     http.Handler
}

// forward passes the call to the member, and returns the response without delivering it.
func (c call) forward() *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	c.r.Body = io.NopCloser(strings.NewReader(c.body))
	c.member.ServeHTTP(response, c.r)
	return response
}

// lose responds as a proxy does whose connection to the member has failed.
func (c call) lose() { http.Error(c.w, "the connection failed", http.StatusBadGateway) }

// network is a proxy between the console and a member, in which a test can lose, repeat or delay calls.
type network struct {
	member http.Handler
	// isHealthy replaces the diagnosis, which on a busy host has findings such as pauses.
	isHealthy atomic.Bool

	mu    sync.Mutex
	fault func(call) (isHandled bool)
}

func (n *network) set(fault func(call) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault = fault
}

func (n *network) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a partial body fails at the member
	r.Header.Del("Origin")        // the member would reject a cross-origin request
	r.Header.Del("Sec-Fetch-Site")
	if n.isHealthy.Load() && r.URL.Path == "/v3/balsa/diagnosis" {
		io.WriteString(w, `{"healthy": true, "summary": "The cluster is healthy."}`)
		return
	}
	n.mu.Lock()
	fault := n.fault
	n.mu.Unlock()
	if fault == nil || !fault(call{r.URL.Path, string(body), w, r, n.member}) {
		r.Body = io.NopCloser(bytes.NewReader(body))
		n.member.ServeHTTP(w, r)
	}
}

// console is a tab with the console of one member.
type console struct {
	*tab
	*network
}

// startMember starts a cluster of one member.
func startMember(t *testing.T) *cluster {
	t.Helper()
	return startMembers(t, []string{"m1"})
}

// openConsole opens the first member's console at a URL fragment. Failed calls do not fail the test.
func (c *cluster) openConsole(fragment string) console {
	c.t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.addresses[0]})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	n := &network{member: proxy}
	b := openAt(c.t, 1280, live.Handler(n, live.Options{Edit: true}), "/")
	c.t.Cleanup(b.allowFailedCalls)
	b.do(chromedp.Navigate(b.url + "#" + fragment))
	return console{b, n}
}

// allowFailedCalls keeps calls from failing the test, but not exceptions.
func (b *tab) allowFailedCalls() {
	b.do(chromedp.Evaluate[chromedp.Void](`window.stop(); window.fetch = () => new Promise(() => {})`))
	b.drawn()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.errors = slices.DeleteFunc(b.errors, func(e string) bool { return strings.Contains(e, "Failed to load") })
}

// goTo changes the URL fragment, as a link does.
func (b *tab) goTo(fragment string) {
	b.t.Helper()
	b.js(fmt.Sprintf(`location.hash = %q`, fragment))
}

// fill replaces the text of a field, or selects an option.
func (b *tab) fill(id, text string) {
	b.t.Helper()
	quoted, _ := json.Marshal(text) // a string always has an encoding
	b.await(fmt.Sprintf(`Boolean(document.getElementById(%q)?.checkVisibility())`, id))
	b.js(fmt.Sprintf(`{
		const field = document.getElementById(%q);
		field.value = %s;
		field.dispatchEvent(new Event("input", { bubbles: true }));
		field.dispatchEvent(new Event("change", { bubbles: true }));
	}`, id, quoted))
}

// respond presses a button of the open question, as soon as that is enabled.
func (b *tab) respond(label string) {
	b.t.Helper()
	button := fmt.Sprintf(
		`[...document.querySelectorAll("dialog[open] button:enabled")].find((b) => b.innerText === %q)`, label)
	b.await(`Boolean(` + button + `)`)
	b.js(`window.question = document.querySelector("dialog"); ` + button + `.click()`)
	b.await(`!window.question?.isConnected`)
}

func (b *tab) signIn(user string) {
	b.t.Helper()
	b.fill("user", user)
	b.fill("password", "pw")
	b.press("Sign in")
}

// hasDraft is true if the editor shows this value.
func hasDraft(text string) string {
	const area = `document.getElementById("draft-value")`
	return fmt.Sprintf(`Boolean(%s?.checkVisibility()) && %s.value === %q`, area, area, text)
}

// expectStored checks a key's value, and how often it was written since its creation. A missing key has version 0.
func (c *cluster) expectStored(key, value string, version int) {
	c.t.Helper()
	request, _ := json.Marshal(map[string][]byte{"key": []byte(key)}) // bytes always have an encoding
	r, err := http.Post("http://"+c.addresses[0]+"/v3/kv/range", "application/json", bytes.NewReader(request))
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Body.Close()
	var response struct {
		Kvs [1]struct {
			Value   []byte
			Version int `json:",string"`
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&response); err != nil {
		c.t.Fatal(err)
	}
	if kv := response.Kvs[0]; string(kv.Value) != value || kv.Version != version {
		c.t.Errorf("%q is %q in version %d, want %q in version %d", key, kv.Value, kv.Version, value, version)
	}
}
