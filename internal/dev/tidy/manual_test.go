package tidy

import (
	"bytes"
	"go/ast"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var citedPage = regexp.MustCompile(`\bdocs/[A-Za-z0-9./-]+\.md(#[a-z0-9-]+)?`)

// TestCitedPages: the pages and headings exist that the code cites, or that a released binary prints.
func TestCitedPages(t *testing.T) {
	const printed = "testdata/printed-links.txt"
	links, err := os.ReadFile(printed)
	if err != nil {
		t.Fatal(err)
	}
	citing := map[string][]byte{printed: links}
	for _, f := range loadModule(t).files {
		if !f.test {
			citing[f.path] = f.text
		}
	}
	manual := pages(t)
	for name, text := range citing {
		for _, link := range citedPage.FindAll(text, -1) {
			page, anchor, hasAnchor := strings.Cut(string(link), "#")
			if manual[page] == nil || hasAnchor && !hasHeading(string(manual[page]), anchor) {
				t.Errorf("%s cites %s, which does not exist", name, link)
			}
		}
	}
}

var (
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	// releaseNumber matches neither a part of an IP address, nor another module's version, which starts with v.
	releaseNumber = regexp.MustCompile(`\s0\.[1-9]\d*\.\d+\b`)
)

// TestOneRelease: of the tutorials and guides, only those about upgrades name a release.
func TestOneRelease(t *testing.T) {
	guides := []string{"docs/start", "docs/operate", "docs/embed"}
	for name, text := range pages(t) {
		if !slices.Contains(guides, path.Dir(name)) || path.Base(name) == "upgrade.md" {
			continue
		}
		for _, number := range releaseNumber.FindAll(codeBlock.ReplaceAll(text, nil), -1) {
			t.Errorf("%s names %s: move that to an upgrade page, or to docs/releases", name, bytes.TrimSpace(number))
		}
	}
}

// barePaths are the files whose paths of pages are released data: a placeholder's text, and a finding's JSON field.
var barePaths = []string{"internal/lifecycle/datadir/placeholder.go", "internal/diagnosis/checks.go",
	"internal/diagnosis/application.go"}

// TestPrintedPages: a message names a page by its URL, because the user of a binary has no clone.
func TestPrintedPages(t *testing.T) {
	src := loadModule(t)
	for _, f := range src.files {
		if f.test || isOrIsBelow(f.dir, "internal/dev") || slices.Contains(barePaths, f.path) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "manual.URL" {
				return false
			}
			if literal, ok := n.(*ast.BasicLit); ok && citedPage.MatchString(literal.Value) {
				t.Error(src.at(literal.Pos(), "pass the page to manual.URL"))
			}
			return true
		})
	}
}
