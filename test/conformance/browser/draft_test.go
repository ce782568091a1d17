package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
)

// asksBeforeUnload is true if the browser would ask before it reloads or closes the page.
const asksBeforeUnload = `!dispatchEvent(new Event("beforeunload", { cancelable: true }))`

// TestDraftIsKept: each way to leave an edit either keeps it, or asks first.
func TestDraftIsKept(t *testing.T) {
	c := startMember(t)
	c.put("k", "stored")
	b := c.openConsole("key=a")
	b.await(says("key", "version 1"))
	b.goTo("key=k")
	b.await(says("key", "stored"))
	b.press("Edit")
	b.await(hasDraft("stored") + ` && !` + asksBeforeUnload)
	b.fill("draft-value", "mine")
	for _, leave := range []string{
		`history.back()`,
		`location.hash = "key=other"`,
		`document.querySelector("#crumbs a").click()`,
		`document.querySelector("#list button").click()`,
		`document.getElementById("new").click()`,
		`document.querySelector("#key [data-name=close]").click()`,
		`document.querySelector("#key form .tools > :last-child").click()`,
		`document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "Escape", bubbles: true }))`,
	} {
		b.js(leave)
		b.respond("Keep editing")
		b.await(hasDraft("mine") + ` && location.hash === "#key=k" && ` + asksBeforeUnload)
	}
	b.press("Leases")
	b.await(says("notice", "Your edit of k is still open"))
	b.press("Keys")
	b.fill("part", "nothing")
	b.await(says("found", "0 of 2 keys match") + " && " + hasDraft("mine"))

	c.put("k", "theirs")
	b.await(says("meanwhile", "Another client") + " && " + says("draft-changes", "- theirs"))
	b.await(hasDraft("mine"))
	b.press("Overwrite revision 4")
	b.respond("Overwrite")
	b.await(says("outcome", "Saved") + ` && !` + asksBeforeUnload)
	c.expectStored("k", "mine", 3)

	b.press("New key")
	b.fill("draft-name", "unsaved")
	b.js(`history.back()`)
	b.respond("Discard")
	b.await(hasTexts("#key h2", "k") + ` && !document.querySelector("#key form")`)
}

// TestClickOutlivesRefresh: a key that changes between the press and the release of Edit does not cancel the click.
func TestClickOutlivesRefresh(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("key=a&compare=2") // a comparison with itself hides nothing
	const edit = `document.querySelector("#key [data-name=edit]")`
	b.await(says("key", "version 1") + " && !!" + edit)
	b.goTo("key=a")
	b.await(`!location.hash.includes("compare") && !document.querySelector("#key select") && !!` + edit)
	var x, y float64
	center := b.text(edit + `.scrollIntoView(), (r => r.x + r.width / 2 + " " + (r.y + r.height / 2))(` + edit +
		`.getBoundingClientRect())`)
	if _, err := fmt.Sscan(center, &x, &y); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.MouseEvent("mousePressed", x, y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
	b.js(`window.pressed = ` + edit)
	c.put("a", "changed")
	b.await(says("key", "version 2"))
	b.await(`pressed.isConnected`)
}

// TestDraftOutlivesSession: an edit waits for its author to sign in again, and no other user sees it.
func TestDraftOutlivesSession(t *testing.T) {
	c := startMember(t)
	c.put("private", "stored")
	c.run("user add root:pw", "user add bob:pw", "role add viewer", "role grant-permission viewer read a",
		"user grant-role bob viewer", "auth enable")
	b := c.openConsole("key=private")
	expire := func() {
		t.Helper()
		b.set(func(c call) bool {
			c.r.Header.Del("Authorization")
			return false
		})
		b.await(says("why-login", "unsaved edit is kept") + " && " + asksBeforeUnload)
		b.set(nil)
	}
	const isHidden = `!/private|mine/.test(document.body.innerHTML + location + JSON.stringify(history.state))`
	b.signIn("root")
	b.await(says("signed-in", "Signed in as root"))
	b.press("Edit")
	b.fill("draft-value", "mine")
	b.press("Sign out")
	b.respond("Keep editing")
	expire()
	b.signIn("bob")
	b.await(`Boolean(document.querySelector("dialog[open]")) && ` + isHidden)
	b.respond("Sign out")
	b.await(says("why-login", "unsaved edit is kept") + ` && !window.question`)
	b.signIn("root")
	b.await(hasDraft("mine"))
	b.press("Save")
	b.await(says("outcome", "Saved"))

	b.press("Edit")
	b.fill("draft-value", "mine again")
	expire()
	b.signIn("bob")
	b.respond("Discard")
	b.await(says("signed-in", "bob") + " && " + isHidden + " && !" + asksBeforeUnload)
	b.goTo("key=a")
	b.await(says("key", "You may read this key, but not change it") + ` && document.getElementById("new").hidden`)
	b.await(`!document.querySelector("#key .tools button")`)
}

// TestConfirmationWaits: neither a double click nor a second Enter deletes a key, and the focus is never lost.
func TestConfirmationWaits(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("key=a")
	// click clicks with the mouse, as the count-th click of a series.
	click := func(selector string, count int) {
		t.Helper()
		b.await(fmt.Sprintf(`Boolean(document.querySelector(%q))`, selector))
		at, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]float64](fmt.Sprintf(
			`(({ x, y }) => [x + 9, y + 9])(document.querySelector(%q).getBoundingClientRect())`, selector)))
		if err != nil {
			t.Fatal(err)
		}
		b.do(chromedp.MouseClickXY(at[0], at[1], chromedp.ButtonLeft, chromedp.ClickCount(count)))
	}
	const isAsking = `Boolean(document.querySelector("dialog[open]"))`
	const deleteHasFocus = `document.activeElement.innerText === "Delete" && !document.querySelector("dialog")`
	click("[data-name=delete]", 1)
	click("dialog .danger:enabled", 2)
	b.drawn()
	b.await(isAsking)
	b.do(chromedp.KeyEvent("\r"))
	b.await(deleteHasFocus)
	b.do(chromedp.KeyEvent("\r"), chromedp.KeyEvent("\r"))
	b.await(deleteHasFocus)
	// A double tap is two first clicks.
	b.js(`document.activeElement.click(); document.querySelector("dialog .danger").click()`)
	b.drawn()
	b.await(isAsking)
	c.expectStored("a", "1", 1)

	b.respond("Delete key")
	b.await(says("outcome", "deleted") + ` && document.activeElement.innerText === "Recreate"`)
	c.expectStored("a", "", 0)
}

// TestTypedIsStored: a key and a value are stored as they are typed, and an edit changes no other byte.
func TestTypedIsStored(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("tab=keys")
	const family = "👩\u200d💻❤\ufe0f"
	for _, test := range []struct{ encoding, typed, note, stored string }{
		{"text", `C:\new\table`, "A backslash is an ordinary character", `C:\new\table`},
		{"text", " edge ", "Starts with a space. Ends with a space", " edge "},
		{"text", family, "17 bytes, stored as typed.", family},
		{"escapes", `\xff\n\\`, "3 bytes: ff 0a 5c", "\xff\n\\"},
	} {
		b.press("New key")
		for _, field := range []string{"draft-name", "draft-value"} {
			b.fill(field+"-encoding", test.encoding)
			b.fill(field, test.typed)
			b.await(says(field+"-note", test.note))
		}
		b.press("Save")
		b.await(says("outcome", "Saved") + " && " + says("key", "version 1"))
		c.expectStored(test.stored, test.stored, 1)
	}
	b.await(says("list", family) + " && " + says("list", `C:\new\table`))
	b.fill("part", `c:\NEW`)
	b.await(hasTexts("#list .name", `C:\new\table`))

	for i, value := range []string{"\ufeff a\n", "a\r\nb\r\n", "a\r\nb\n\\n\r", "\x00\xff\t\\ ", family} {
		key := fmt.Sprint("value", i)
		c.put(key, value)
		b.goTo("key=" + key)
		b.await(hasTexts("#key h2", key) + " && " + says("key", "version 1"))
		b.press("Edit")
		b.await(`document.activeElement.matches("textarea")`)
		b.js(`document.activeElement.setSelectionRange(1e6, 1e6)`)
		b.do(chromedp.KeyEvent("!"))
		b.press("Save")
		b.await(says("outcome", "Saved"))
		c.expectStored(key, value+"!", 2)
	}
}
