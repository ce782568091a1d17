package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/chromedp/chromedp"
)

// TestClients: root sees a client of another member with its prefix, as text and on a phone. Missing and stale figures
// are marked. A user without the root role sees no client and no key, and makes no call that would be denied.
func TestClients(t *testing.T) {
	const user, prefix = "<img>", "<img>jobs/"
	c := startCluster(t)
	c.put(prefix+"1", strings.Repeat("x", 100_000))
	c.run("user add root:pw", "user add ann:pw", "user add "+user+":pw", "role add jobs",
		"role grant-permission jobs read "+prefix+" --prefix", "user grant-role "+user+" jobs", "auth enable")

	var usageCalls atomic.Int64
	var isDown, isExpired atomic.Bool
	member := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.addresses[0]})
	calls := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// In full-duplex mode, net/http can panic if the handler returns before the body is read.
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if r.URL.Path == "/v3/balsa/requests" {
			usageCalls.Add(1)
		}
		if isExpired.Load() {
			r.Header.Del("Authorization")
		}
		if isDown.Load() {
			http.Error(w, "down", http.StatusRequestTimeout)
			return
		}
		member.ServeHTTP(w, r)
	})
	b := openAt(t, 360, live.Handler(calls, live.Options{}), "/")
	signIn := func(name string) {
		t.Helper()
		b.await(`document.getElementById("login").checkVisibility()`)
		isExpired.Store(false)
		b.js(fmt.Sprintf(`document.getElementById("user").value = %q`, name))
		b.js(`document.getElementById("password").value = "pw"`)
		b.press("Sign in")
	}
	b.do(chromedp.Navigate(b.url + "#tab=clients"))
	signIn("root")
	b.await(says("usage-note", "all members (m1, m2, m3)") + " && " + says("prefix-note", "No key was read"))

	second := &cluster{t: t, addresses: c.addresses[1:]}
	isListed := fmt.Sprintf(`[...document.querySelectorAll("#client-rows tr")]`+
		`.some((row) => row.cells[0].innerText.includes(%q) && row.cells[1].innerText === %q)`, user, prefix)
	for end := time.Now().Add(patience); b.text(`String(`+isListed+`)`) != "true"; time.Sleep(300 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the client or its prefix is missing from %s", b.text(`document.body.innerText`))
		}
		second.run("get " + prefix + " --prefix --user " + user + ":pw")
	}
	b.await(`/<img>jobs\/\s+[\d.]+ kB/.test(document.getElementById("prefix-rows").innerText)`)
	b.await(`!document.querySelector("main img") && document.documentElement.scrollWidth <= innerWidth`)

	isDown.Store(true)
	b.await(says("usage-stale", "stale"))
	isDown.Store(false)
	c.members[2].Kill()
	b.await(says("usage-error", "m3") + " && " + says("usage-note", "m1, m2 only"))
	b.await(`!` + says("usage-stale", "stale"))

	isExpired.Store(true)
	signIn("ann")
	before := usageCalls.Load()
	b.await(says("clients", "needs the root role"))
	time.Sleep(4 * time.Second) // longer than the polling interval
	if all := b.text(`document.getElementById("clients").textContent`); strings.ContainsAny(all, "<@") {
		t.Errorf("a user without the root role gets %s", all)
	}
	if n := usageCalls.Load() - before; n > 0 {
		t.Errorf("the console of a user without the root role made %d calls that are denied", n)
	}
	b.allowRejections()
}
