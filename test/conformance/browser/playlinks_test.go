package browser

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const (
	// playScreen is all that the page draws of a run. Attributes are sorted, because their order has no meaning.
	playScreen = `[...document.querySelectorAll(
		":is(#asks, #say, #task, #clock, #stage, #majorities, #acts, #logs, #rules, #lamps), " +
		":is(#stage, #majorities, #logs) *")]
		.map((e) => [...e.attributes].map((a) => a.name + "=" + a.value).sort().join(" ") + " " + e.textContent)
		.join("\n")`
	hasArrived = `document.getElementById("picture").ariaBusy === "false"`
	playNotice = `(document.querySelector("#notice:not([hidden])")?.innerText ?? "")`
)

// visitRun opens a link in a new page, and waits until the page shows its position.
func (b *tab) visitRun(fragment string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url+fragment))
	b.await(hasArrived)
}

// snapshot returns the URL's fragment and the screen, once the page has settled.
func (b *tab) snapshot() (fragment, drawn string) {
	b.t.Helper()
	b.await(hasArrived)
	b.drawn()
	return b.text(`location.hash`), b.text(playScreen)
}

// checkScreen compares the screen with an earlier one.
func (b *tab) checkScreen(how, want string) {
	b.t.Helper()
	fragment, got := b.snapshot()
	if got == want {
		return
	}
	gotLines, wantLines := strings.Split(got+"\n(end)", "\n"), strings.Split(want+"\n(end)", "\n")
	i := 0
	for gotLines[i] == wantLines[i] {
		i++
	}
	b.t.Errorf("%s, %s shows\n%s\nin place of\n%s", how, fragment, gotLines[i], wantLines[i])
}

// TestLinkShowsScreen: after seeded random use of the controls, the URL gives the same screen in a new page. TestFrames
// in internal/page/play covers many more walks, but does not draw.
func TestLinkShowsScreen(t *testing.T) {
	b := open(t, 1280)
	var r *rand.Rand
	click := func(selector string) {
		b.js(fmt.Sprintf(`{
			const all = document.querySelectorAll(%q);
			all[%d %% all.length]?.dispatchEvent(new MouseEvent("click", { bubbles: true }));
		}`, selector, r.IntN(1000)))
	}
	for fragment, fractionMax := range map[string]float64{
		"#members=5&seed=1&t=0&do=279:kill.n4,688:cut.n2/n3,768:write.n1": 0.2,
		"#story=members&t=0": 1,
	} {
		r = rand.New(rand.NewPCG(1, 1))
		b.visitRun(fragment)
		b.drag(fractionMax)
		for range 10 {
			b.await(hasArrived)
			if r.IntN(3) == 0 {
				b.drag(r.Float64() * 0.2)
			} else {
				click([]string{"#step", "#back", ".link", ".message", "#acts button"}[r.IntN(5)])
			}
		}
		link, want := b.snapshot()
		b.visitRun(link)
		b.checkScreen("in a new page", want)
	}
}

// TestUndoAction: an action in the past replaces the later actions and says so. The browser's Back and Forward
// buttons return to the screens before and after it.
func TestUndoAction(t *testing.T) {
	b := open(t, 1280)
	b.visitRun("#members=5&seed=1&t=1500&do=688:cut.n2/n3,768:kill.n5")
	first, before := b.snapshot()
	b.js(`document.querySelector(".link").dispatchEvent(new MouseEvent("click", { bubbles: true }))`)
	b.await(playNotice + `.includes("without 2 later actions")`)
	b.drag(0.2)
	b.await(`location.hash.includes("t=6000")`)
	second, after := b.snapshot()

	b.js(`history.back()`)
	b.await(fmt.Sprintf(`location.hash === %q && document.getElementById("clock").value === "1.50 s"`, first))
	b.checkScreen("after Back", before)
	b.js(`history.forward()`)
	b.await(fmt.Sprintf(`location.hash === %q && document.getElementById("clock").value === "6.00 s"`, second))
	b.checkScreen("after Forward", after)

	b.js(`location.hash = "#story=missing"`)
	b.await(said + `.includes("Correct the link") && !document.getElementById("stage").checkVisibility()`)
}

// TestShare: Share pauses, and copies a link to the screen. Without a clipboard it offers the link for copying.
func TestShare(t *testing.T) {
	b := open(t, 390)
	b.play("story=repair")
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	b.js(`navigator.clipboard.writeText = async (text) => { window.copied = text; }`)
	b.press("Share")
	b.await(playNotice + `.startsWith("Copied a link") && window.copied === location.href`)
	link, want := b.snapshot()
	b.visitRun(link)
	b.checkScreen("in a new page", want)

	b.js(`delete Navigator.prototype.clipboard; void (document.execCommand = () => false)`)
	b.press("Share")
	b.await(playNotice + `.startsWith("Copy this link") && getSelection().toString() === location.href`)
	b.await(`document.documentElement.scrollWidth <= innerWidth`)
}

// TestJointConfiguration: the picture has both sets of voters, and says which has a majority. That covers no member.
func TestJointConfiguration(t *testing.T) {
	b := open(t, 1280)
	b.visitRun("#story=members&t=0")
	b.drag(5.0 / 13)
	b.await(said + `.includes("not of the new ones") && document.querySelectorAll("#stage .voters").length === 2`)
	const (
		tallies = `[...document.querySelectorAll("#majorities li")].map((e) => e.textContent).join()`
		covers  = `[...document.querySelectorAll("#majorities li")].some((e) =>
			[...document.querySelectorAll(".member .body")].some((m) => {
				const [a, b] = [e.getBoundingClientRect(), m.getBoundingClientRect()];
				return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
			}))`
	)
	b.await(`/^old: needs 2 of 3.*2 on disk ✓,new: needs 3 of 4.*2 on disk ✗$/.test(` + tallies + `)`)
	for _, width := range []int64{1280, 390} {
		b.do(chromedp.EmulateViewport(width, 800))
		b.drawn()
		b.await(`!` + covers)
	}
}
