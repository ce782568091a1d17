package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/page"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// patience is the timeout for something that takes a second or two on an idle host.
const patience = 90 * time.Second

// tab is an open page.
type tab struct {
	t   *testing.T
	ctx context.Context
	url string

	mu     sync.Mutex
	errors []string // logged to the browser's console
}

// open opens the playground.
func open(t *testing.T, width int64) *tab {
	t.Helper()
	return openAt(t, width, page.Handler(), "/play")
}

// openAt starts a new browser with a window of this width. The test fails if the browser logs an error.
func openAt(t *testing.T, width int64, pages http.Handler, path string) *tab {
	t.Helper()
	if _, err := exec.LookPath("chromium"); err != nil {
		t.Fatal("there is no chromium: apt-get install chromium")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Otherwise a fast response closes the request's body under a proxy, which then aborts the response.
		http.NewResponseController(w).EnableFullDuplex()
		pages.ServeHTTP(w, r)
	}))
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP *.example 127.0.0.1"), chromedp.IgnoreCertErrors)
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, stopTab := chromedp.NewContext(ctx)
	b := &tab{t: t, ctx: ctx, url: server.URL + path}
	b.do(chromedp.Navigate("about:blank"), chromedp.EmulateViewport(width, 800))
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			b.mu.Lock()
			b.errors = append(b.errors, fmt.Sprint(m.Type, ": ", m.Text))
			b.mu.Unlock()
		}
	}()
	t.Cleanup(func() {
		stopTab()
		stop()
		server.Close()
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, e := range b.errors {
			t.Errorf("the console has %s", e)
		}
	})
	return b
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// play opens the page with the given URL fragment, at the highest playback speed.
func (b *tab) play(what string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.url+"#"+what))
	b.js(`document.getElementById("speed").value = "100"`)
	b.await(`document.querySelectorAll(".member").length > 0`)
}

func (b *tab) js(code string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](code))
}

func (b *tab) text(code string) string {
	b.t.Helper()
	s, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](code))
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

// await waits until an expression is true. It ignores errors until then: every expression fails while a page loads.
func (b *tab) await(condition string) {
	b.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		yes, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](condition))
		if yes {
			return
		}
		if time.Now().After(end) {
			b.t.Fatalf("never: %s (%v). The page says %s", condition, err,
				b.text(`document.body.innerText.slice(0, 3000)`))
		}
	}
}

// forgetErrors is for a test whose pages are meant to fail.
func (b *tab) forgetErrors() {
	time.Sleep(time.Second) // lets the last error reach the browser's console
	b.mu.Lock()
	defer b.mu.Unlock()
	b.errors = nil
}

// drawn waits until the page has rendered the last action.
func (b *tab) drawn() {
	b.t.Helper()
	b.js(`window.isDrawn = false; requestAnimationFrame(() => requestAnimationFrame(() => (window.isDrawn = true)))`)
	b.await(`window.isDrawn`)
}

const (
	said      = `document.getElementById("say").textContent`
	lastRules = `document.querySelector("#rules ol").innerText`
)

// press clicks the button with this label.
func (b *tab) press(words string) {
	b.t.Helper()
	button := fmt.Sprintf(
		`[...document.querySelectorAll("button")].find((b) => b.checkVisibility() && b.innerText === %q)`, words)
	b.await(`Boolean(` + button + `)`)
	b.js(button + `.click()`)
}

// choose selects a member in the diagram.
func (b *tab) choose(name string) {
	b.t.Helper()
	member := fmt.Sprintf(`[...document.querySelectorAll(".member")].find((m) => m.ariaLabel.startsWith(%q))`, name+" ")
	b.js(member + `.dispatchEvent(new MouseEvent("click", { bubbles: true }))`)
	b.await(member + `.ariaPressed === "true"`)
}

// TestStories: each story plays to its end on its own, and violates no invariant.
func TestStories(t *testing.T) {
	b := open(t, 1280)
	var stories []struct {
		Name  string
		Beats []struct{ Say string }
	}
	r, err := http.Get(strings.TrimSuffix(b.url, "play") + "static/stories.json")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if err := json.NewDecoder(r.Body).Decode(&stories); err != nil || len(stories) != 9 {
		t.Fatalf("%d stories: %v", len(stories), err)
	}
	for _, s := range stories {
		b.play("story=" + s.Name)
		end, _, _ := strings.Cut(s.Beats[len(s.Beats)-1].Say, "{")
		b.await(fmt.Sprintf(`%s.startsWith(%q)`, said, strings.ReplaceAll(end, "`", "")))
		if broken := b.text(`document.querySelector("#lamps ul").dataset.broken`); broken != "" {
			t.Errorf("%s: %s does not hold", s.Name, broken)
		}
		b.await(`document.documentElement.scrollWidth <= innerWidth`)
	}
}

// TestButtons: every button does what its label says.
func TestButtons(t *testing.T) {
	b := open(t, 1280)
	b.play("members=3&seed=2")
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	leader := b.text(`document.querySelector(".member.leader .name").textContent`)
	is := func(name, what string) string {
		return fmt.Sprintf(`[...document.querySelectorAll(".member")]`+
			`.some((m) => m.ariaLabel.startsWith(%q) && m.ariaLabel.includes(%q))`, name+" ", what)
	}
	told := func(what string) string { return fmt.Sprintf(`%s.includes(%q)`, lastRules, what) }

	b.press("Write a command")
	b.await(told(leader + " tells its client that command A is committed"))
	b.choose(leader)
	b.press("Write")
	b.await(told("that command B is committed"))
	b.press("Read")
	b.await(told(leader + " responds to the read: B"))
	b.press("More")
	b.press("Peek")
	b.await(told("Your action: peek"))
	b.press("Stall disk")
	b.await(is(leader, "disk stalled"))
	b.press("Free disk")
	b.await(`!` + is(leader, "disk stalled"))
	b.press("Less")
	b.js(`[...document.querySelectorAll("#acts button")].find((b) => b.innerText === "Pause").click()`)
	b.await(is(leader, "paused"))
	b.press("Resume")
	b.await(`!` + is(leader, "paused"))

	b.play("members=3&seed=2")
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	b.choose(leader)
	b.press("Isolate")
	b.await(`document.querySelectorAll(".link.cut").length === 2`)
	b.press("Reconnect")
	b.await(`document.querySelectorAll(".link.cut").length === 0`)
	b.press("Kill")
	b.await(is(leader, "down"))
	b.press("Start")
	b.await(`!` + is(leader, "down"))
	b.press("More")
	b.press("Cut power")
	b.await(is(leader, "down"))
	b.await(`Boolean(document.querySelector(".member.leader"))`) // or the old one may be elected again
	b.press("Start")
	b.await(is(leader, "follower"))
	b.press("Make leader")
	b.await(is(leader, "leader"))
	b.press("Wipe disk")
	b.await(is(leader, "down"))
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	b.press("Remove")
	b.await(`document.querySelectorAll(".member").length === 2`)

	b.js(`document.querySelector(".link").dispatchEvent(new MouseEvent("click", { bubbles: true }))`)
	b.await(`document.querySelectorAll(".link.cut").length === 1`)
	b.js(`document.querySelector(".link").dispatchEvent(new MouseEvent("click", { bubbles: true }))`)
	b.await(`document.querySelectorAll(".link.cut").length === 0`)
}

// TestTime: a user can pause, rewind and take a different action, and the URL links to the resulting run.
func TestTime(t *testing.T) {
	b := open(t, 1280)
	b.play("members=3&seed=2")
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	b.js(`document.getElementById("play").click()`)
	b.await(`document.getElementById("play").textContent === "Play"`)
	const clock = `parseFloat(document.getElementById("clock").textContent)`
	b.await(`(document.getElementById("step").click(), ` + said + `.startsWith("Nothing more happens"))`)
	b.drawn()
	at := b.text(`String(` + clock + `)`)
	b.press("Next")
	b.drawn()
	if is := b.text(`String(` + clock + `)`); is != at {
		t.Errorf("it was at %s s, nothing has happened, and it is at %s s", at, is)
	}
	b.await(`(document.getElementById("back").click(), ` + clock + ` < ` + at + `)`)
	for range 60 { // to the start
		b.js(`document.getElementById("back").click()`)
	}
	b.await(`document.querySelectorAll(".leader").length === 0`)
	b.choose("n1")
	b.press("Kill")
	b.await(`location.hash.endsWith("kill.n1")`)
	b.press("Play")
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	rules := b.text(lastRules)
	link := b.text(`location.hash.slice(1)`)
	b.play(link)
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	if !strings.Contains(rules, "leads term") || !strings.Contains(b.text(lastRules), "leads term") {
		t.Errorf("the link %s shows %s, and it was %s", link, b.text(lastRules), rules)
	}
	b.await(`document.querySelectorAll(".member.down").length === 1`)
}

// TestKeyboard: without a mouse, a user can choose a story, pause it, step, select a member and kill it.
func TestKeyboard(t *testing.T) {
	b := open(t, 1280)
	b.play("story=election")
	tabTo := func(condition string) {
		t.Helper()
		for range 60 {
			b.do(chromedp.KeyEvent("\t"))
			if yes, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](condition)); err != nil || yes {
				return
			}
		}
		t.Fatalf("the tab key does not lead to where %s", condition)
	}
	stepTo := func(key, leaders string) {
		t.Helper()
		for range 60 {
			b.do(chromedp.KeyEvent(key))
			if b.drawn(); b.text(`String(document.querySelectorAll(".member.leader").length)`) == leaders {
				return
			}
		}
		t.Fatalf("the key %+q does not lead to where %s members lead", key, leaders)
	}
	tabTo(`document.activeElement.dataset.name === "free"`)
	b.do(chromedp.KeyEvent("\r"))
	b.await(`document.querySelector("#stories [aria-current=true]").dataset.name === "free"`)
	b.drawn()
	b.await(`Boolean(document.querySelector(".member.leader"))`)
	b.js(`document.activeElement.blur()`)
	b.do(chromedp.KeyEvent(" "))
	b.await(`document.getElementById("play").textContent === "Play"`)
	// Step back first: the election may be over by now, and then there is no next step.
	stepTo("\u0302", "0") // to the left
	stepTo("\u0303", "1") // to the right
	tabTo(`document.activeElement.matches(".member")`)
	b.do(chromedp.KeyEvent("\r"))
	b.await(`Boolean(document.querySelector(".member[aria-pressed=true]"))`)
	tabTo(`document.activeElement.innerText === "Kill"`)
	b.do(chromedp.KeyEvent("\r"))
	b.await(`document.querySelectorAll(".member.down").length === 1`)
	b.await(`document.getElementById("told").textContent !== ""`)
}

// TestFailure: the output of a failing run replays that run, and so does its trace. The violated invariant's indicator
// is red.
func TestFailure(t *testing.T) {
	b := open(t, 1280)
	b.play("story=election")
	b.js(`document.getElementById("printed").value = "go test ./sim -run Seeds -seed=6 -members=3 -duration=2s -v"`)
	b.press("Replay seed")
	b.await(`location.hash.includes("replay") && document.querySelectorAll("#rules li").length > 3`)
	b.js(`document.getElementById("printed").value = "-seed=6 -colour=red"`)
	b.press("Replay seed")
	b.await(said + `.includes("unknown flag")`)

	const trace = `{"format":"balsa-trace","version":1,"seed":6,"servers":[1,2],"members":[1,2],"knobs":""}
{"t":0,"kind":"start","node":1,"incarnation":1}
{"t":1000000,"kind":"event","node":1,"what":"leader","term":1,"peer":1}
{"t":2000000,"kind":"failed","what":"Vote Once","text":"n1 has voted twice"}
`
	b.js(fmt.Sprintf(`{
		const files = new DataTransfer();
		files.items.add(new File([%q], "balsa-sim-6.jsonl"));
		const input = document.getElementById("file");
		input.files = files.files;
		input.dispatchEvent(new Event("change"));
	}`, trace))
	b.await(said + ` === "Vote Once does not hold: n1 has voted twice"`)
	b.await(`document.querySelector("#lamps .broken").innerText === "Vote Once"`)
}

// TestSmall: nothing overflows a small screen, in either mode and with reduced motion.
func TestSmall(t *testing.T) {
	b := open(t, 360)
	for _, mode := range []string{"light", "dark"} {
		features := []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: mode}, {Name: "prefers-reduced-motion", Value: "reduce"},
		}
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		if err != nil {
			t.Fatal(err)
		}
		b.play("story=figure8")
		b.await(`Boolean(document.querySelector(".member.leader"))`)
		b.await(`document.documentElement.scrollWidth <= innerWidth`)
	}
}
