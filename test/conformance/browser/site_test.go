package browser

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

const (
	phoneWidth  = 390
	buildScript = "internal/dev/site/build"
)

func TestSite(t *testing.T) {
	site := t.TempDir()
	if out, err := exec.Command("bash", "../../../"+buildScript, site).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// Readers open the site as files. On a web server, it is usually not at the root.
	server := http.StripPrefix("/balsa", http.FileServer(http.Dir(site)))
	openFiles := func(t *testing.T, width int64) *tab {
		b := openAt(t, width, server, "")
		b.url = "file://" + site + "/"
		return b
	}
	t.Run("pages", func(t *testing.T) { checkPages(openFiles(t, phoneWidth), site) })
	t.Run("search in files", func(t *testing.T) { checkSearch(openFiles(t, phoneWidth)) })
	t.Run("search on a server", func(t *testing.T) { checkSearch(openAt(t, 1280, server, "/balsa/")) })
	t.Run("search results", func(t *testing.T) {
		b := openAt(t, 1280, server, "/balsa/")
		b.do(chromedp.Navigate(b.url))
		checkQueries(b)
		checkNamesFromCode(b)
	})
	t.Run("copy button", func(t *testing.T) { checkCopyButton(openFiles(t, 1280), site) })
	t.Run("arrowheads", func(t *testing.T) { checkArrowheads(openFiles(t, 1280), site) })
	t.Run("concepts in files", func(t *testing.T) { checkConcepts(openFiles(t, 1280)) })
	t.Run("concepts on a server", func(t *testing.T) { checkConcepts(openAt(t, phoneWidth, server, "/balsa/")) })
	t.Run("printed path", func(t *testing.T) {
		b := openAt(t, 1280, server, "/balsa/")
		b.do(chromedp.Navigate(b.url + "docs/operate/troubleshooting.md#slow-disk"))
		b.awaitNextPage(`document.querySelector(":target")?.innerText.startsWith("Slow disk") === true`)
	})
}

// checkPages opens each page for users. It and its tables must fit the window. It must draw its diagrams, and load
// nothing from a network.
func checkPages(b *tab, site string) {
	diagrams := 0
	for _, pattern := range []string{"*.html", "docs/*.html", "docs/[eors]*/*.html"} {
		names, err := fs.Glob(os.DirFS(site), pattern)
		if err != nil || len(names) == 0 {
			b.t.Fatalf("no pages are found as %s: %v", pattern, err)
		}
		for _, name := range names {
			text, err := os.ReadFile(filepath.Join(site, name))
			if err != nil {
				b.t.Fatal(err)
			}
			want := strings.Count(string(text), `<pre class="mermaid">`)
			diagrams += want
			b.do(chromedp.Navigate(b.url + name))
			b.await(fmt.Sprintf(
				`[...document.querySelectorAll("div.mermaid")].filter((d) => d.offsetHeight > 50).length === %d`, want))
			if b.text(`String(document.documentElement.scrollWidth > innerWidth)`) == "true" {
				b.t.Errorf("%s is wider than the window", name)
			}
			const wideTables = `[...document.querySelectorAll(".md-typeset__scrollwrap")]
				.filter((table) => table.scrollWidth > table.clientWidth).map((table) => table.innerText.slice(0, 60))`
			if wide := b.text(wideTables + ".join()"); wide != "" {
				b.t.Errorf("%s has tables that are wider than the window: %q", name, wide)
			}
			const remote = `performance.getEntriesByType("resource").map((r) => r.name).filter((n) => /^http/.test(n))`
			if loaded := b.text(remote + ".join()"); loaded != "" {
				b.t.Errorf("%s loads %s", name, loaded)
			}
		}
	}
	if diagrams < 5 {
		b.t.Errorf("the site has %d diagrams only", diagrams)
	}
}

// checkCopyButton expects only the commands of a transcript.
func checkCopyButton(b *tab, site string) {
	b.do(chromedp.Navigate(b.url + findPage(b.t, site, `</a>$ `)))
	b.await(`Boolean(document.querySelector("[data-clipboard-target]"))`)
	b.js(`{
		document.execCommand = () => {
			window.copied = document.activeElement.value;
			return true;
		};
		window.block = [...document.querySelectorAll("pre")].find((pre) => /^\$ /m.test(pre.innerText));
		block.querySelector("[data-clipboard-target]").click();
	}`)
	b.await(`window.copied !== undefined`)
	copied, shown := b.text(`copied`), b.text(`block.querySelector("code").innerText`)
	for command := range strings.SplitSeq(strings.ReplaceAll(copied, "\\\n", ""), "\n") {
		if !strings.Contains(strings.ReplaceAll(shown, "\\\n", ""), "$ "+command+"\n") {
			b.t.Errorf("the button copies %q, which is not a command of:\n%s", command, shown)
		}
	}
}

// checkArrowheads expects a sequence diagram's arrowheads to have the color of their lines.
func checkArrowheads(b *tab, site string) {
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
	if err != nil {
		b.t.Fatal(err)
	}
	// The theme draws into a closed shadow root.
	_, err = chromedp.Call(b.ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
		Source: `const attach = Element.prototype.attachShadow;
			Element.prototype.attachShadow = function () { return attach.call(this, { mode: "open" }); }`,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.do(chromedp.Navigate(b.url + findPage(b.t, site, "<code>sequenceDiagram")))
	const diagram = `[...document.querySelectorAll("div.mermaid")].map((d) => d.shadowRoot)
		.find((root) => root.querySelector(".messageLine0"))`
	b.await(`Boolean(` + diagram + `)`)
	head := b.text(`getComputedStyle(` + diagram + `.querySelector("[id$=arrowhead] path")).fill`)
	line := b.text(`getComputedStyle(` + diagram + `.querySelector(".messageLine0")).stroke`)
	if head != line {
		b.t.Errorf("an arrowhead is %s, and its line is %s", head, line)
	}
}

// findPage returns the first guide whose HTML has this text.
func findPage(t *testing.T, site, text string) string {
	names, _ := fs.Glob(os.DirFS(site), "docs/*/*.html")
	for _, name := range names {
		if html, _ := os.ReadFile(filepath.Join(site, name)); strings.Contains(string(html), text) {
			return name
		}
	}
	t.Fatalf("no page has %q", text)
	return ""
}

// checkConcepts follows a concept's links to its function and to its scene.
func checkConcepts(b *tab) {
	follow := func(link string) {
		b.do(chromedp.Navigate(b.url + "docs/concepts.html"))
		b.js(fmt.Sprintf(`document.querySelector('article a[href*=%q]').click()`, link))
	}
	follow("election.go.html#")
	b.awaitNextPage(`document.querySelector(":target")?.nextElementSibling.innerText === "func"`)
	follow("#story=election")
	b.awaitNextPage(`document.querySelectorAll(".member").length === 3`)
	b.js(`document.getElementById("speed").value = "100"`)
	b.await(`Boolean(document.querySelector(".member.leader"))`)
}

// awaitNextPage is await during a navigation, which makes an evaluation fail.
func (b *tab) awaitNextPage(condition string) {
	b.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if yes, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](condition)); yes {
			return
		}
	}
	b.await(condition)
}

// TestSiteRejectsBrokenLinks builds the site of a repository that has one page of the manual, with faults.
func TestSiteRejectsBrokenLinks(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{filepath.Dir(buildScript), "internal/page/static"} {
		if err := os.CopyFS(filepath.Join(root, dir), os.DirFS("../../../"+dir)); err != nil {
			t.Fatal(err)
		}
	}
	const concepts = `# Concepts

[a](missing.md) [b](../README.md#missing) [c](http://127.0.0.1:2378/play#story=missing) [` + "`T.missing`" + `](t.go)
![d](https://example.invalid/d.png)
`
	for name, text := range map[string]string{
		"README.md": "# Balsa\n", "docs/README.md": "# Manual\n\n## Start\n\n[Concepts](concepts.md)\n",
		"docs/concepts.md": concepts, "docs/unlisted.md": "# Unlisted\n", "docs/t.go": "package t\n",
	} {
		name = filepath.Join(root, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
	build := exec.Command("bash", "-c", "git init --quiet && bash "+buildScript)
	build.Dir = root
	out, err := build.CombinedOutput()
	if err == nil {
		t.Error("the build has succeeded")
	}
	for _, want := range []string{
		"missing.md does not exist", "#missing has no such anchor", "#story=missing has no such anchor",
		"does not declare missing", "d.png is loaded from another host", "- docs/unlisted.md", "with 6 warnings",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is missing from:\n%s", want, out)
		}
	}
}
