package browser

import (
	"fmt"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/chromedp/chromedp"
)

// TestSecretAndUsers: a page with a secret asks for its link, then for a user, and shows what that user may read.
func TestSecretAndUsers(t *testing.T) {
	c := startCluster(t)
	c.put("app/mode", "on")
	c.run("user add root:pw", "user add ann:pw", "role add app", "role grant-permission app read app/ --prefix",
		"user grant-role ann app", "auth enable")
	calls := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.addresses[0]})
	b := openAt(t, 1280, live.Handler(calls, live.Options{Secret: "sesame"}), "/")
	b.do(chromedp.Navigate(b.url))
	b.await(says("verdict", "needs its whole link"))
	b.js(`location.hash = "secret=sesame"`)
	b.await(says("verdict", "Please sign in") + ` && location.hash === ""`)
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url))
	b.await(says("verdict", "Please sign in"))

	time.Sleep(1500 * time.Millisecond)
	const asked = `String(performance.getEntriesByType("resource").filter((r) => r.responseStatus >= 400).length)`
	if n := b.text(asked); n != "1" {
		t.Errorf("%s calls were rejected while the page waited for a sign-in; each is in the audit log", n)
	}
	b.js(`document.getElementById("user").value = "ann"; document.getElementById("password").value = "pw"`)
	b.press("Sign in")
	b.press("Keys")
	b.await(says("found", "You may not read"))
	b.js(`location.hash = "in=app/"`)
	b.await(says("list", "mode"))
	b.press("Up")
	b.await(says("found", "You may not read") + ` && !` + says("list", "mode"))
	b.js(`location.hash = "in=app/&key=app/mode"`)
	b.press("Older")
	b.await(says("key", "No older revisions"))
	b.press("Sign out")
	const signedOut = `document.title.includes("Please sign in")`
	b.await(signedOut + ` && !(document.body.textContent + location).includes("app/")`)
	b.await(`document.getElementById("sign-out").hidden`)

	b.allowRejections()
}

// allowRejections keeps the calls that were rejected so far from failing the test.
func (b *tab) allowRejections() {
	time.Sleep(time.Second) // lets the last rejection reach the browser's console
	b.mu.Lock()
	defer b.mu.Unlock()
	b.errors = slices.DeleteFunc(b.errors, func(e string) bool { return strings.Contains(e, "status of 40") })
}

// TestKeysThatLookAlike: whitespace is visible, and a key that never existed is not shown as deleted.
func TestKeysThatLookAlike(t *testing.T) {
	c := startCluster(t)
	b := c.open(1280, asItIs)
	b.await(says("facts", "1 key ·"))
	b.press("Keys")
	for key, shown := range map[string]string{"a ": `a\u{20}`, "a\u00a0b": `a\u{a0}b`, "a b": "a b"} {
		c.put(key, "of "+shown)
		b.await(says("list", shown))
		b.js(fmt.Sprintf(`location.hash = new URLSearchParams({ key: %q })`, shown))
		b.await(says("key", "of "+shown))
	}
	b.js(`location.hash = "key=never"`)
	b.await(says("key", "There is no such key") + ` && !` + says("key", "eleted"))
}
