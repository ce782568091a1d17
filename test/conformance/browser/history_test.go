package browser

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

// hasRevisions is true if the open key lists exactly these revisions.
func hasRevisions(list string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("#key [aria-pressed]")].map((b) => b.innerText).join() === %q`,
		list)
}

// TestHistory: a key's history extends past its deletions, and includes changes made between two polls of the page.
func TestHistory(t *testing.T) {
	c := startCluster(t)
	var held sync.Mutex
	b := c.open(1280, func(_ string, answer []byte) []byte {
		held.Lock()
		defer held.Unlock()
		return answer
	})
	// change puts values, and deletes the key for each "-". The page gets no response meanwhile.
	change := func(values string) {
		held.Lock()
		defer held.Unlock()
		for value := range strings.FieldsSeq(values) {
			if value != "-" {
				c.put("k", value)
			} else if !c.call("deleterange", map[string]any{"key": []byte("k")}) {
				t.Fatal("cannot delete the key")
			}
		}
	}
	reopen := func() { b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url+"#key=k")) }
	change("first second -")
	c.put("other", "")
	reopen()
	b.await(hasRevisions("5 deleted,4,3") + " && " + says("key", "Deleted at revision 5."))
	change("brief -")
	b.await(hasRevisions("8 deleted,7,5 deleted,4,3"))
	change("back - again")
	const all = "11 now,10 deleted,9,8 deleted,7,5 deleted,4,3"
	b.await(hasRevisions(all))

	reopen()
	b.press("Older")
	b.await(hasRevisions(all) + " && " + says("key", "No older revisions"))
	b.press("7")
	b.await(says("key", "brief"))

	if !c.call("compaction", map[string]any{"revision": 9}) {
		t.Fatal("cannot compact")
	}
	reopen()
	b.press("Older")
	b.await(hasRevisions("11 now,10 deleted,9") + " && " + says("key", "was compacted"))
	change(strings.Repeat("often ", 30))
	b.await(says("key", "41 now") + ` && document.querySelectorAll("#key [aria-pressed]").length === 33`)
}

// TestToThePlaygroundAndBack: at each width there is the form for a failed run, and a link to the cluster.
func TestToThePlaygroundAndBack(t *testing.T) {
	b := startCluster(t).open(1280, asItIs)
	b.do(chromedp.Navigate(b.url + "play"))
	b.await(`document.querySelectorAll(".member").length > 0`)
	for _, width := range []int64{1280, 1000, 360} {
		b.do(chromedp.EmulateViewport(width, 800))
		b.await(`["#printed", "#open button", ".file", "header a"].every((s) =>
			document.querySelector(s)?.checkVisibility()) && document.documentElement.scrollWidth <= innerWidth`)
	}
	b.do(chromedp.Navigate(b.text(`document.querySelector("header a").href`)))
	b.await(says("facts", "leads, in term"))
}
