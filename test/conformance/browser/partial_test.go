package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestCompare: a difference is shown wherever it is, both sides are named, and the URL leads to the same comparison.
func TestCompare(t *testing.T) {
	c := startMember(t)
	b := c.openConsole("tab=keys")
	binary, long := strings.Repeat("\x00\xff", 50_000), strings.Repeat("x", 3000)
	revision := 2
	for i, test := range []struct{ before, after, changed, text string }{
		{binary + "\x01", binary + "\x02", "1|2", "unchanged lines"},
		{long + "A" + long + "C", long + "B" + long + "D", "A|C|B|D", "unchanged characters"},
		{"a b", "a\u00a0b", " ", `\u{a0}`},
		{"a", "a\n", "", "no line break at the end"},
		{`{"a":1}`, `{"a": 1}`, " ", `+ {"a": 1}`},
		{binary, binary, "", "identical"},
	} {
		key := fmt.Sprint("k", i)
		c.put(key, test.before)
		c.put(key, test.after)
		revision += 2
		b.goTo(fmt.Sprintf("key=%s&rev=%d&compare=%d", key, revision, revision-1))
		b.await(says("key", fmt.Sprint("− Revision ", revision-1)))
		b.await(says("key", fmt.Sprint("+ Revision ", revision)))
		b.await(hasTexts("#key .changed", test.changed) + " && " + says("key", test.text))
	}

	b.press(fmt.Sprint(revision - 1)) // the other side
	b.await(fmt.Sprintf(`location.hash.endsWith("rev=%d&compare=%d")`, revision-1, revision))
	b.goTo("key=k3")
	b.press("9")
	link := b.text(`location.href`)
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	b.await(hasTexts("#key pre", "a") + " && " + says("key", "not the key's current state"))

	c.put("empty", "")
	c.call("deleterange", map[string]any{"key": []byte("empty")})
	b.goTo(fmt.Sprintf("key=empty&rev=%d&compare=%d", revision+2, revision+1))
	b.await(says("key", "the key does not exist") + " && !" + says("key", "identical"))
}

// TestPartsAreMarked: each view that shows only a part says so.
func TestPartsAreMarked(t *testing.T) {
	c := startMember(t)
	c.fill(256)
	long := "long/" + strings.Repeat("k", 5000)
	c.put(long+"A", strings.Repeat("v", 30_000))
	c.put(long+"B", "")
	labels := make([]string, 60)
	for i := range labels {
		labels[i] = fmt.Sprintf(`"l%d":""`, i)
	}
	c.put("pod", `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","labels":{`+strings.Join(labels, ",")+`}}}`)

	b := c.openConsole("key=" + long + "A")
	b.await(says("list", "more bytes") + " && " + says("list", "kA") + " && " + says("list", "kB"))
	b.await(says("key", "more bytes") + " && " + says("key", "Only the first 20,000 characters"))
	b.press("Show more")
	b.await(`!` + says("key", "Only the first"))
	b.goTo("key=pod")
	b.await(says("key", "and 10 more"))
	b.goTo("in=many/")
	b.await(says("found", "256 keys, of which this page shows 100"))
	b.goTo("in=many/&find=0&from=many/000200")
	b.await(says("found", "256 keys, of which this page shows 56 that match"))
}
