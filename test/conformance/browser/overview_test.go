package browser

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// TestOverview: the page names its cluster, and says what to do about a member that is down.
func TestOverview(t *testing.T) {
	c := startCluster(t, "--backup-url=file://"+t.TempDir())
	b := c.open(1280, asItIs)
	b.await(says("cluster-name", "shop") + ` && document.title.includes("shop")`)
	b.await(`/^Cluster [0-9a-f]+ · version \d.* · served by m1$/.test(document.getElementById("identity").innerText)`)
	b.await(`document.querySelectorAll("#charts canvas").length === 10`)
	c.put("load", "")
	b.await(says("waits", "It waits most for"))
	b.await(`/Age\s+\d+ s\s+Restorable\s+from .*\sto /.test(document.getElementById("backup").innerText)`)
	b.await(`/Applied[^]*m2: .* RTT[^]*Memory\s+\d+ MB of/.test(document.querySelector(".member").innerText)`)

	c.members[2].Kill()
	b.await(says("members", "m3: down"))
	b.await(says("findings", "m3 is unreachable") + " && " + says("findings", "Start m3 again"))
	b.await(`document.title.startsWith("⚠")`)
	for _, text := range []string{c.addresses[2], "Since", "systemctl restart balsa"} {
		b.await(fmt.Sprintf(`Boolean(document.querySelector(".member.silent")?.innerText.includes(%q))`, text))
	}
	b.await(says("events", "m3 became unreachable") + " && " + says("history-missing", "No history from m3"))
	b.await(says("stalls", "events of m3 are missing") + " && " + says("certificate", "Not checked"))
	b.await(`/systemctl restart[^]*remove it instead/.test(document.getElementById("findings").innerText)`)
	b.press("Keys")
	b.await(`reason.checkVisibility() && reason.innerText.startsWith(document.querySelector(".problem").textContent)`)
	b.press("Overview")

	c.members[1].Kill()
	b.await(says("findings", "One of m2 and m3 must return"))
	b.await(says("stall-list", "Writes were unavailable") + " && " + says("stall-list", "no quorum without m2, m3"))
	b.await(says("backup", "not confirmed"))
	b.press("Keys")
	b.await(says("freshness", "these keys may be stale"))
}

// TestOutageWithoutLogin: a page that nobody can sign in to names the missing members, but no address.
func TestOutageWithoutLogin(t *testing.T) {
	c := startCluster(t)
	c.run("user add root:pw", "auth enable")
	anonymous := func() string {
		r, err := http.Post("http://"+c.addresses[0]+"/v3/balsa/outage", "application/json", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		body, _ := io.ReadAll(r.Body)
		return strings.TrimSpace(string(body))
	}
	if got := anonymous(); got != "{}" {
		t.Errorf("a healthy member reveals %s", got)
	}
	for _, m := range c.members[1:] {
		m.Pause(t)
	}
	b := openAt(t, 390, http.NotFoundHandler(), "/")
	b.do(chromedp.Navigate("http://" + c.addresses[0]))
	b.await(says("findings", "There is no quorum") + " && " + says("facts", "m3: unreachable"))
	b.await(`document.getElementById("findings").checkVisibility() && document.title.startsWith("⚠")`)
	b.await(`document.documentElement.scrollWidth <= innerWidth`)
	if got := anonymous(); regexp.MustCompile(`127\.\d+\.|shop|"(memory|links|versions?)"`).MatchString(got) {
		t.Errorf("a member without a quorum reveals %s", got)
	}
	for _, m := range c.members[1:] {
		m.Signal(syscall.SIGCONT)
	}
	b.await(says("verdict", "Please sign in") + ` && !document.querySelector("#findings li")`)
	b.allowRejections()
}

// TestFindingOnAPhone: steps, commands and links are rendered, markup is not, and everything fits.
func TestFindingOnAPhone(t *testing.T) {
	const diagnosis = `{"time": "2030-01-01T00:00:00Z", "summary": "It needs attention.", "notes": ["<img>"],
		"cluster": {"name": "production-europe-west-payments", "versions": ["1.2.3"]},
		"members": [{"name": "m1", "certificates": [
			{"side": "peer", "subject": "CN=b", "notAfter": "2031-01-01T00:00:00Z"},
			{"side": "peer CA", "subject": "<img>", "notAfter": "2030-01-11T00:00:00Z"},
			{"side": "client", "subject": "CN=a", "notAfter": "2029-12-31T21:00:00Z"}]}],
		"findings": [{"check": "certificate", "severity": "warning", "problem": "<img>", "commands": null,
			"advice": "Renew it.\n1. Run:\n  echo '<img>  x'\n2. See docs/operate/tls.md#a, not //b/docs/c.md. ` +
		`Or https://github.com/balsa-raft/balsa/blob/main/docs/operate/auth.md."}]}`
	b := startCluster(t).open(390, func(path string, response []byte) []byte {
		if path == "/v3/balsa/diagnosis" {
			return []byte(diagnosis)
		}
		return response
	})
	b.await(`document.querySelectorAll(".advice ol > li").length === 2`)
	b.await(`document.querySelector(".advice li code").innerText === "echo '<img>  x'"`)
	b.await(`[...document.querySelectorAll("#findings a")].map((a) => a.getAttribute("href")).join() ===
		"/live/docs/operate/tls.md?version=1.2.3#a,/live/docs/operate/auth.md?version=1.2.3#"`)
	for _, text := range []string{"needs attention", "expires in 10 days", "expired 3 h ago", "<img> on m1"} {
		b.await(says("certificate", text))
	}
	b.await(says("notes", "<img>") + ` && !document.querySelector("#status img, main img")`)
	b.await(`[...document.querySelectorAll("html, #cluster-name")].every((e) => e.scrollWidth <= e.clientWidth)`)
}

// TestStall: a page that is opened after a stall names its cause, and zooms to it.
func TestStall(t *testing.T) {
	c := startCluster(t, "--election-timeout=2000") // a faster election would be too short for a stall
	b := c.open(1280, asItIs)
	b.await(says("facts", "leads, in term"))
	leader := b.text(`document.getElementById("facts").innerText.split(" ")[0]`)
	b.do(chromedp.Navigate("about:blank"))
	paused := slices.Index([]string{"m1", "m2", "m3"}, leader)
	c.members[paused].Pause(t)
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
