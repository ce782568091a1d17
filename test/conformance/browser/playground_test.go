package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const (
	// slider is the position of the slider's thumb, from 0 to 1.
	slider       = `(document.getElementById("past").value / document.getElementById("past").max)`
	captionCount = `document.getElementById("count").textContent`
)

// drag moves the slider to a fraction of its length, which pauses the run.
func (b *tab) drag(fraction float64) {
	b.t.Helper()
	b.js(fmt.Sprintf(`{
		const past = document.getElementById("past");
		past.value = %v * past.max;
		past.dispatchEvent(new Event("input"));
	}`, fraction))
}

// commandsOf is an expression for the letters in a row of the logs, separated by spaces. Rows count from 1.
func commandsOf(row int) string {
	return fmt.Sprintf(`[...document.querySelectorAll("#logs tbody tr:nth-child(%d) .entry b")]`+
		`.map((b) => b.textContent).join(" ")`, row)
}

// TestStoryFirst: the caption, the controls, the picture and every log entry are on the first screen, and nothing
// covers them. The tools for developers are below it.
func TestStoryFirst(t *testing.T) {
	b := open(t, 390)
	const hidden = `[...document.querySelectorAll("#say, #past, #play, #speed, .member .name, #logs td .entry")]
		.filter((e) => {
			const r = e.getBoundingClientRect();
			const top = document.elementFromPoint(r.left + r.width / 2, r.top + r.height / 2);
			return r.left < 0 || r.right > innerWidth || r.top < 0 || r.bottom > innerHeight || !e.contains(top);
		}).map((e) => e.id || e.textContent).join()`
	// The first has the most members, and the second the longest logs.
	for _, story := range []string{"figure8", "members"} {
		b.play("story=" + story)
		b.drag(1)
		b.await(said + `.startsWith("Your turn")`)
		for width, pictureMin := range map[int64]int{390: 240, 1366: 450} {
			b.do(chromedp.EmulateViewport(width, 800))
			b.drawn()
			if cut := b.text(hidden); cut != "" {
				t.Errorf("%s at %d pixels: cut off or covered: %s", story, width, cut)
			}
			if b.text(`String(document.getElementById("open").getBoundingClientRect().top >= innerHeight)`) != "true" {
				t.Errorf("%s at %d pixels: the form for failed runs is on the first screen", story, width)
			}
			isLarge := fmt.Sprintf(`String(document.getElementById("stage").clientHeight >= %d)`, pictureMin)
			if b.text(isLarge) != "true" {
				t.Errorf("%s at %d pixels: the picture is less than %d pixels high", story, width, pictureMin)
			}
		}
	}
}

// TestLetters: a command has the same letters in captions, events, messages and logs, also while it is uncommitted,
// after a rewind, and beyond Z.
func TestLetters(t *testing.T) {
	b := open(t, 1280)
	b.play("story=repair")
	b.drag(1)
	b.await(said + `.startsWith("Your turn")`)
	if events := b.text(lastRules); !strings.Contains(events, "command C is committed, at index 7") {
		t.Fatalf("the events are %s", events)
	}
	logs := `[` + commandsOf(1) + `, ` + commandsOf(2) + `, ` + commandsOf(3) + `].sort().join()`
	b.await(logs + ` === "A D B C,A D B C,A D B C"`)
	b.drag(9.0 / 12) // the partition heals
	b.await(logs + ` === "A B C,A D,A D"`)
	b.drag(10.0 / 12)
	b.await(said + `.includes("B and C are dropped") && ` + lastRules + `.includes("It drops commands B and C.")`)
	b.drag(2.2 / 12) // just after the first write
	b.await(`document.querySelector(".message.entries")?.textContent === "append A"`)
	b.await(`document.querySelector(".member.leader").ariaLabel.endsWith("A pending")`)

	// The run diverges from the story before B and C, so those letters go to other commands.
	b.drag(3.5 / 12)
	b.await(logs + ` === "A,A,A"`)
	b.press("Write a command")
	b.await(`(document.getElementById("step").click(), ` + commandsOf(1) + ` === "A B")`)
	b.js(`for (let i = 0; i < 26; i++) document.querySelector("#acts button").click()`)
	b.press("Play")
	b.await(commandsOf(1) + `.endsWith("Y Z AA AB") && ` + lastRules + `.includes("command AB is committed")`)
}

// TestSlider: the slider shows how far a story or a run is, and can be dragged to what has not been played yet.
func TestSlider(t *testing.T) {
	b := open(t, 1280)
	b.do(chromedp.Navigate(b.url + "#story=election"))
	b.await(`document.querySelectorAll(".member").length > 0`)
	b.drag(1)
	b.drawn()
	if b.text(`document.getElementById("past").max`) != "8" {
		t.Fatal("the slider does not span the story's nine captions")
	}
	b.await(said + `.startsWith("Your turn") && ` + captionCount + ` === "9 of 9" && ` + slider + ` === 1`)
	b.drag(4.0 / 8)
	b.await(said + `.startsWith("Two votes of three") && ` + captionCount + ` === "5 of 9"`)
	b.press("›")
	b.await(said + `.includes("heartbeats") && Math.abs(` + slider + ` - 5 / 8) < 0.01`)
	b.js(`document.getElementById("speed").value = "100"`)
	b.press("Play")
	b.await(slider + ` === 1`)
	b.press("Next story ›")
	b.await(`location.hash === "#story=split"`)

	const clock = `document.getElementById("clock").textContent`
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url+"#members=3&seed=2"))
	b.await(`document.querySelectorAll(".member").length > 0`)
	b.drag(0.1)
	b.await(clock + ` === "3.00 s" && Boolean(document.querySelector(".member.leader"))`)

	b.play("replay=-seed=6%20-members=1%20-duration=1s")
	b.await(said + `.startsWith("The run is over") && ` + slider + ` > 0.999`)
	b.drag(0.5)
	b.await(`!` + said + `.startsWith("The run is over") && Math.abs(` + slider + ` - 0.5) < 0.01`)
}
