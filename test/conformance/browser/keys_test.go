package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestHostileKeys: stored keys and values are always displayed as plain text.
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
		if b.text(`window.wanted.className`) == "directory" { // the key has a slash
			b.await(fmt.Sprintf(inFolder, b.text(`window.wanted.dataset.key`)) + ` && !window.wanted.isConnected`)
			b.js(fmt.Sprintf(`window.wanted = `+row+`; window.wanted.click()`, 0))
		}
		b.await(`document.querySelector("#key h2")?.textContent.slice(0, 999) === wanted.dataset.key.slice(0, 999)`)
		b.await(`Boolean(document.querySelector("#key pre"))`)
	}
	const planted = `String(window.hacked) + document.querySelectorAll("#keys img, #keys script, #keys pre b").length`
	if found := b.text(planted); found != "undefined0" {
		t.Errorf("what users store became a part of the page: %s", found)
	}
}

// TestManyKeys: with 100,000 keys, the page lists only one page of them.
func TestManyKeys(t *testing.T) {
	c := startCluster(t)
	c.fill(100_000)
	b := c.open(1280, asItIs)
	b.press("Keys")
	b.await(`document.querySelectorAll("#list button").length === 2`) // a key, and the directory of all others
	b.await(says("list", "100,096 keys"))
	b.js(`location.hash = "in=many/"`)
	b.await(`document.querySelectorAll("#list button").length === 100`)
	b.press("Next")
	b.await(says("list", "000100"))
	b.fill("part", "99999")
	b.await(`document.querySelectorAll("#list button").length === 1 && ` + says("list", "099999"))
	if elements := b.text(`String(document.querySelectorAll("*").length < 1000)`); elements != "true" {
		t.Error("the document grows with the keys")
	}
}

// TestEditByKeyboard: without a mouse, a user can open a key, change it and see its history. A concurrent change is not
// overwritten.
func TestEditByKeyboard(t *testing.T) {
	c := startCluster(t)
	c.put("greeting", "hello")
	b := c.open(360, asItIs)
	b.press("Keys")
	b.await(says("list", "greeting"))
	b.await(`document.documentElement.scrollWidth <= innerWidth`)
	tabTo := func(words string) {
		t.Helper()
		for range 40 {
			b.do(chromedp.KeyEvent("\t"))
			if b.text(`document.activeElement.innerText?.split("\n")[0] ?? ""`) == words {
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
	b.fill("draft-value", "mine")
	b.press("Save")
	b.await(says("key", "Another client has changed this key"))
	b.press("Cancel")
	b.respond("Discard")
	b.await(says("key", "from elsewhere"))
}
