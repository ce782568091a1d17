package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

const exemptFile = "testdata/order-exempt.txt"

var (
	orderPhrase = regexp.MustCompile(`(?i)\b(first|last)(:|, (or|so|because) )|\bother order\b|\bonly then\b|` +
		`^before |\w (before|after) [^.]*\. Otherwise`)
	orderDirective = regexp.MustCompile(directivePrefix + `(later|earlier|stale) `)
	// notMember matches the tools, tests and examples, which hold no member's data.
	notMember = regexp.MustCompile(`^(balsatest|cmd|examples|release|sim|test|internal/(dev|diagnosis|page|sim))/`)
)

// untestedOrders returns the comments that say that an order matters, inside functions without a mutant of an order.
func untestedOrders(t *testing.T, name string, text []byte) (comments []string) {
	tree, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range tree.Decls {
		_, isFunction := d.(*ast.FuncDecl)
		if !isFunction || orderDirective.Match(text[d.Pos()-tree.FileStart:d.End()-tree.FileStart]) {
			continue
		}
		for _, group := range tree.Comments {
			if group.Pos() < d.Pos() || group.Pos() > d.End() {
				continue
			}
			if comment := strings.Join(strings.Fields(group.Text()), " "); orderPhrase.MatchString(comment) {
				comments = append(comments, comment)
			}
		}
	}
	return comments
}

func TestOrderCommentsHaveMutants(t *testing.T) {
	proctest.RequireRepository(t)
	list, err := os.ReadFile(exemptFile)
	if err != nil {
		t.Fatal(err)
	}
	exempt := regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(string(list), -1)
	used := map[int]bool{}
	err = eachSource("../../..", func(name string, text []byte) {
		if notMember.MatchString(name) {
			return
		}
		for _, comment := range untestedOrders(t, name, text) {
			i := slices.IndexFunc(exempt, func(start string) bool { return strings.HasPrefix(comment, start) })
			if i < 0 {
				t.Errorf("%s: %q: add a mutant (later, earlier or stale), or list it in %s", name, comment, exemptFile)
			}
			used[i] = true
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, start := range exempt {
		if !used[i] {
			t.Errorf("%q exempts no comment: remove it from %s", start, exemptFile)
		}
	}
}

func TestUntestedOrders(t *testing.T) {
	for body, want := range map[string]int{
		"a() // first, or b fails":                   1,
		"// Call a before b.\n// Otherwise b fails.": 1,
		"//mutant:skip x\na() // before b":           1,
		"//mutant:later x\na() // before b":          0,
		"a() // the first entry":                     0,
	} {
		if got := untestedOrders(t, "p.go", []byte("package p\nfunc f() {\n"+body+"\nb()\n}")); len(got) != want {
			t.Errorf("%q: got %q", body, got)
		}
	}
}
