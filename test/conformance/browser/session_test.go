package browser

import (
	"fmt"
	"testing"
)

// TestLostAccess: what a user may no longer see leaves the screen and the memory. A page that has loaded itself again
// has lost the variable window.seen, along with all others.
func TestLostAccess(t *testing.T) {
	c := startCluster(t)
	c.put("secret/name", "secret-value")
	c.put("public/mode", "on")
	c.run("user add root:pw", "user add ann:pw", "user add bob:pw", "role add secret-role", "role add public",
		"role grant-permission secret-role read secret/ --prefix", "role grant-permission public read public/ --prefix",
		"user grant-role ann secret-role", "user grant-role ann public", "user grant-role bob public")
	asRoot := func(command string) { c.run(command + " --user root:pw") }
	b := c.openConsole("")
	b.isHealthy.Store(true)
	signIn := func(user, password string) {
		t.Helper()
		b.await(says("verdict", "Please sign in"))
		b.js(fmt.Sprintf(`user.value = %q; password.value = %q`, user, password))
		b.press("Sign in")
		b.await(`document.getElementById("sign-out").checkVisibility()`)
	}
	look := func() {
		t.Helper()
		b.js(`window.seen = true; location.hash = "tab=users"`)
		b.await(says("users", "secret-role"))
		b.js(`location.hash = "in=secret/&key=secret/name"`)
		b.await(says("key", "secret-value") + " && " + says("list", "name"))
	}
	expectForgotten := func(secret string) {
		t.Helper()
		b.await(`!window.seen && /healthy|sign in/.test(document.getElementById("verdict").textContent)`)
		b.await(fmt.Sprintf(`!sessionStorage.length && !(document.body.innerHTML + location).includes(%q)`, secret))
	}

	look()
	c.run("auth enable")
	expectForgotten("secret")

	signIn("ann", "pw")
	look()
	asRoot("role grant-permission public read more/ --prefix") // this takes nothing away
	b.press("Users")
	b.await(says("users", "more/") + ` && window.seen`)
	asRoot("role revoke-permission secret-role secret/ --prefix") // while the key is in a hidden tab
	expectForgotten("secret/")
	b.press("Keys")
	b.await(says("list", "public/")) // ann is still signed in

	asRoot("role grant-permission secret-role read secret/ --prefix")
	b.press("Users")
	b.await(says("users", "secret/"))
	look()
	asRoot("user delete ann")
	expectForgotten("secret")
	b.await(says("why-login", "Your session has ended"))

	asRoot("user grant-role bob root")
	signIn("bob", "pw")
	look()
	asRoot("user revoke-role bob root")
	expectForgotten("secret")
	b.await(says("list", "public/"))
}
