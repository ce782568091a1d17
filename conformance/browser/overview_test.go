package browser

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// TestOverview: the page names its cluster, and says what to do about a member that is down.
func TestOverview(t *testing.T) {
	c := startCluster(t)
	b := c.open(1280, asItIs)
	b.await(says("cluster-name", "shop") + ` && document.title.includes("shop")`)
	b.await(`/^Cluster [0-9a-f]+ · version \d.* · served by m1$/.test(document.getElementById("identity").innerText)`)
	b.await(`document.querySelectorAll("#charts canvas").length === 10`)
	c.put("load", "")
	b.await(says("waits", "It waits most for"))

	c.members[2].Kill()
	b.await(says("findings", "m3 is unreachable") + " && " + says("findings", "Start m3 again"))
	b.await(`document.title.startsWith("⚠")`)
	for _, text := range []string{c.addresses[2], "Since", "systemctl restart balsa"} {
		b.await(fmt.Sprintf(`Boolean(document.querySelector(".member.silent")?.innerText.includes(%q))`, text))
	}
	b.await(says("events", "m3 became unreachable") + " && " + says("history-missing", "No history from m3"))

	c.members[1].Kill()
	b.await(says("findings", "One of m2 and m3 must return"))
}

// TestStall: a page that is opened after a stall names its cause, and zooms to it.
func TestStall(t *testing.T) {
	c := startCluster(t, "--election-timeout=2000") // a faster election would be too short for a stall
	b := c.open(1280, asItIs)
	b.await(says("facts", "leads, in term"))
	leader := b.text(`document.getElementById("facts").innerText.split(" ")[0]`)
	b.do(chromedp.Navigate("about:blank"))
	paused := slices.Index([]string{"m1", "m2", "m3"}, leader)
	c.members[paused].Signal(syscall.SIGSTOP)
	others := &cluster{t: t, addresses: []string{c.addresses[(paused+1)%3]}}
	for end := time.Now().Add(patience); !others.call("put", map[string]any{"key": []byte("k")}); {
		if time.Now().After(end) {
			t.Fatal("the others elect no leader")
		}
	}
	c.members[paused].Signal(syscall.SIGCONT)

	b.do(chromedp.Navigate(b.url))
	b.await(says("stall-list", "Likely cause: "+leader+" did not run for"))
	b.await(says("events", "won the election"))
	b.js(`document.querySelector("#stall-list button").click()`)
	b.await(`location.hash.includes("from=") && document.getElementById("reset-zoom").checkVisibility()`)
	b.press("24 h")
	b.await(says("period", "in steps of 4 min"))
	b.js(`document.getElementById("event-search").value = "election"`)
	b.js(`document.getElementById("event-filter").dispatchEvent(new Event("input"))`)
	b.await(says("events", "won the election") + " && !" + says("events", "started"))

	for _, scheme := range []string{"dark", "light"} {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		if err != nil {
			t.Fatal(err)
		}
		b.do(chromedp.EmulateViewport(360, 800))
		b.drawn()
		b.await(`document.documentElement.scrollWidth <= innerWidth`)
	}
}
