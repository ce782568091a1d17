package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/page/live"
	"github.com/chromedp/chromedp"
)

// mustCall posts a JSON request to a path below /v3/.
func (c *cluster) mustCall(path string, request map[string]any) {
	c.t.Helper()
	body, err := json.Marshal(request)
	if err != nil {
		c.t.Fatal(err)
	}
	r, err := http.Post("http://"+c.addresses[0]+"/v3/"+path, "application/json", bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Body.Close()
	if response, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %s", path, response)
	}
}

// hasTexts is true if the elements that a selector matches have exactly these texts, joined by "|".
func hasTexts(selector, texts string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.textContent).join("|") === %q`, selector, texts)
}

// TestKeyTree: directories have counts and sizes, the list follows a linked key, and Back retraces each step.
func TestKeyTree(t *testing.T) {
	c := startCluster(t)
	c.fill(256)
	c.put("/registry/pods/web", strings.Repeat("x", 50_000))
	c.put("/registry/nodes/n1", "")
	c.put("zone/a", "")
	b := c.open(1280, asItIs)
	b.press("Keys")
	b.await(hasTexts("#list .name", "/registry/|a|many/|zone/"))
	b.await(hasTexts("#list .directory .count", "2 keys|256 keys|1 key"))
	b.await(hasTexts("#list li:first-child .size", "50 kB"))

	b.js(`document.querySelector("#list button").focus()`)
	b.do(chromedp.KeyEvent("\r"))
	b.await(hasTexts("#list .name", "nodes/|pods/") + " && " + hasTexts("#crumbs a", "All keys|/registry/"))
	b.await(`document.getElementById("list").contains(document.activeElement)`)
	b.js(`history.back()`)
	b.await(says("list", "zone/"))

	b.js(`document.activeElement.blur(); location.hash = "key=many/000200"`)
	b.await(hasTexts("#list [aria-current] .name", "000200") + " && " + hasTexts("#crumbs a", "All keys|many/"))
	b.js(`history.back()`)
	b.await(says("list", "zone/") + ` && document.getElementById("key").hidden`)

	b.do(chromedp.EmulateViewport(390, 800))
	b.js(`location.hash = "key=many/000005"`)
	b.await(`document.querySelector("#key pre")?.getBoundingClientRect().bottom < innerHeight && scrollY === 0`)
	b.press("Close")
	b.await(`document.activeElement.dataset.key === "many/000005"`)
}

// TestLeasesAndUsers: leases and keys link to each other, and a user sees what its roles allow. A rejected request
// would be a console error, which fails the test.
func TestLeasesAndUsers(t *testing.T) {
	type request = map[string]any
	c := startCluster(t)
	for id := range 30 {
		c.mustCall("lease/grant", request{"ID": id + 1, "TTL": 7200})
	}
	c.mustCall("kv/put", request{"key": []byte("app/lock"), "lease": 30})
	c.put("app/private/key", "")
	for _, name := range []string{"root", "ann"} {
		c.mustCall("auth/user/add", request{"name": name, "password": "pw"})
		c.mustCall("auth/role/add", request{"name": name})
		c.mustCall("auth/user/grant", request{"user": name, "role": name})
	}
	for _, perm := range []request{
		{"key": []byte("app/lock")}, {"key": []byte("app/public/"), "range_end": []byte("app/public0")},
	} {
		c.mustCall("auth/role/grant", request{"name": "ann", "perm": perm})
	}
	c.put("app/public/key", "")

	calls := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.addresses[0]})
	b := openAt(t, 1280, live.Handler(calls, live.Options{}), "/")
	b.do(chromedp.Navigate(b.url + "#tab=leases"))
	b.await(says("leases", "30 leases") + ` && document.querySelectorAll("#lease-rows tr").length === 25`)
	b.press("Next")
	b.await(says("lease-rows", "app/lock"))
	b.js(`document.querySelector("#lease-rows tr:last-child a").click()`)
	b.await(says("lease", "000000000000001e") + " && " + says("lease", "2 h") + " && " + says("lease", "app/lock"))
	b.js(`document.querySelector("#lease-keys a").click()`)
	b.await(hasTexts("#key h2", "app/lock") + " && " + hasTexts("#key a", "000000000000001e"))
	b.js(`document.querySelector("#key a").click()`)
	b.await(`document.getElementById("lease").checkVisibility()`)
	b.press("Users")
	b.await(says("users", "Authentication is off") + " && " + hasTexts("#user-rows th", "ann|root"))
	b.await(hasTexts("#role-rows tr:first-child span", "key app/lock|prefix app/public/"))

	b.do(chromedp.Navigate("about:blank"))
	c.mustCall("auth/enable", request{})
	b.do(chromedp.Navigate(b.url + "#tab=users"))
	b.await(`document.getElementById("login").checkVisibility()`)
	b.js(`document.getElementById("user").value = "ann"; document.getElementById("password").value = "pw"`)
	b.press("Sign in")
	b.await(says("users", "You may not list other users") + " && " + hasTexts("#user-rows th", "ann (you)"))
	b.press("Keys")
	b.await(hasTexts("#list .name", "app/") + " && " + hasTexts("#list .count", "2 keys"))
	b.js(`document.querySelector("#list button").click()`)
	b.await(hasTexts("#list .name", "lock|public/"))

	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.errors) == 1 && strings.Contains(b.errors[0], "status of 40") { // the request that led to the sign-in
		b.errors = nil
	}
}
