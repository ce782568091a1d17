package browser

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/chromedp/chromedp"
)

var emptyPage = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
	io.WriteString(w, `<!doctype html><link rel="icon" href="data:,"><body>`)
})

// spy is a proxy that changes no header, and records the status of each response by the request's query. A page cannot
// see most of them. It serves emptyPage at /empty, as the owner of a name does before rebinding it.
type spy struct {
	t      *testing.T
	port   int
	status sync.Map
}

func newSpy(t *testing.T, address string, start func(http.Handler) *httptest.Server) *spy {
	s, mux := &spy{t: t}, http.NewServeMux()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.ModifyResponse = func(r *http.Response) error {
		s.status.Store(r.Request.URL.RawQuery, r.StatusCode)
		return nil
	}
	mux.Handle("/empty", emptyPage)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).EnableFullDuplex() // see openAt
		proxy.ServeHTTP(w, r)
	})
	server := start(mux)
	t.Cleanup(server.Close)
	s.port = server.Listener.Addr().(*net.TCPAddr).Port
	return s
}

// expect runs a script with the variable url, and waits for the status of the request to it.
func (s *spy) expect(b *tab, host, path, script string, want int) {
	s.t.Helper()
	const query = "expected"
	s.status.Delete(query)
	b.js(fmt.Sprintf(`{ const url = "http://%s:%d%s?%s"; %s }`, host, s.port, path, query, script))
	var got any
	proctest.Await(s.t, script, func() (ok bool) {
		got, ok = s.status.Load(query)
		return ok
	})
	if got != want {
		s.t.Errorf("%s%s with %s: %d, want %d", host, path, script, got, want)
	}
}

const (
	add        = `const add = (tag, set) => document.body.appendChild(Object.assign(document.createElement(tag), set));`
	deleteKey  = `method: "POST", body: '{"key": "YQ=="}'`
	simplePost = `fetch(url, {` + deleteKey + `}).catch(() => {})`
	hiddenPost = `fetch(url, {` + deleteKey + `, mode: "no-cors", referrerPolicy: "no-referrer"}).catch(() => {})`
	jsonPost   = `fetch(url, {` + deleteKey + `, headers: {"Content-Type": "application/json"}}).catch(() => {})`
	socket     = `window.socket = new WebSocket(url.replace("http", "ws"))`
)

// requests are the ways in which a page can send a request.
var requests = [][2]string{
	{"/v3/kv/deleterange", simplePost},
	{"/v3beta/kv/deleterange", hiddenPost},
	{"/v3/kv/deleterange", jsonPost},
	{"/live/v3/kv/range", jsonPost},
	{"/v3/kv/deleterange", `navigator.sendBeacon(url, '{"key": "YQ=="}')`},
	{"/v3/kv/deleterange", add + `add("iframe", {name: "f"}); add("form", {action: url, method: "POST", target: "f"})` +
		`.submit()`},
	{"/v3/watch", socket},
	{"/metrics", `fetch(url).catch(() => {})`},
	{"/health", `fetch(url, {mode: "no-cors"}).catch(() => {})`},
	{"/version", add + `add("script", {src: url})`},
	{"/debug/vars", add + `add("iframe", {src: url})`},
	{"/readyz", `const events = new EventSource(url); events.onerror = () => events.close()`},
}

// TestForeignPages: no request of another origin or of a rebound name is served, and links to the console work.
func TestForeignPages(t *testing.T) {
	c := startCluster(t, "--host-whitelist=*,db.example", "--cors=http://ui.example")
	b := openAt(t, 1280, emptyPage, "/")
	s := newSpy(t, c.addresses[0], httptest.NewServer)
	other, _ := url.Parse(b.url)
	for _, test := range []struct {
		page, host string
		want       int
	}{
		{"http://other.example:" + other.Port(), "127.0.0.1", http.StatusForbidden},
		{"http://other.example:" + other.Port(), "db.example", http.StatusForbidden}, // without Sec-Fetch-Site
		{b.url, "127.0.0.1", http.StatusForbidden},                                   // another port
		{fmt.Sprintf("http://other.example:%d/empty", s.port), "other.example", http.StatusMisdirectedRequest},
	} {
		for _, r := range requests {
			b.do(chromedp.Navigate(test.page))
			s.expect(b, test.host, r[0], r[1], test.want)
		}
	}
	s.expect(b, "other.example", "/metrics", `fetch(url, {referrerPolicy: "no-referrer", `+
		`headers: {"User-Agent": "curl/8", "Accept-Language": "*"}})`, http.StatusMisdirectedRequest)

	for _, host := range []string{"127.0.0.1", "localhost", "db.example"} {
		b.do(chromedp.Navigate("http://other.example:" + other.Port()))
		s.expect(b, host, "/debug/vars", `location = url`, http.StatusForbidden)
		b.await(`document.body.innerText.includes("address bar")`)
		b.do(chromedp.Navigate("http://other.example:" + other.Port()))
		s.expect(b, host, "/", `location = url + "#key=a"`, http.StatusOK)
		b.await(says("key", "version 1")) // no page has deleted it
	}
	b.forgetErrors()
}

// TestListedOrigins: a listed origin may call the API, and may be that of a proxy which terminates TLS.
func TestListedOrigins(t *testing.T) {
	b := openAt(t, 1280, emptyPage, "/")
	proxy := httptest.NewUnstartedServer(nil)
	console := fmt.Sprint("https://console.example:", proxy.Listener.Addr().(*net.TCPAddr).Port)
	c := startCluster(t, "--cors="+b.url+","+console)
	newSpy(t, c.addresses[0], func(h http.Handler) *httptest.Server {
		proxy.Config.Handler = h
		proxy.StartTLS()
		return proxy
	})
	b.do(chromedp.Navigate(console + "/#key=a"))
	b.await(says("key", "version 1"))

	s := newSpy(t, c.addresses[0], httptest.NewServer)
	b.do(chromedp.Navigate(b.url))
	s.expect(b, "any.example", "/v3/watch", socket, http.StatusSwitchingProtocols)
	s.expect(b, "any.example", "/v3/kv/range", jsonPost+`.then((r) => r.text()).then((t) => (window.read = t))`,
		http.StatusOK)
	b.await(`Boolean(window.read?.includes('"value"'))`)
	b.do(chromedp.Navigate("about:blank"))
	b.forgetErrors()
}
