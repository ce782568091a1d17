package sim

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// TestProperties: every property that a checker names has a description, a source and a trail, and every described
// property is named by a checker.
func TestProperties(t *testing.T) {
	named := map[string]bool{record.Undecided: true, record.PlantedProperty: true}
	collect := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if s, ok := call.Fun.(*ast.SelectorExpr); !ok || !strings.EqualFold(s.Sel.Name, "fail") {
				return true
			}
			if name, ok := call.Args[0].(*ast.BasicLit); ok {
				text, err := strconv.Unquote(name.Value)
				if err != nil {
					t.Fatal(err)
				}
				named[text] = true
			}
			return true
		})
		return nil
	}
	if err := errors.Join(filepath.WalkDir(".", collect), filepath.WalkDir("../internal/sim", collect)); err != nil {
		t.Fatal(err)
	}
	if len(named) < 30 {
		t.Errorf("found only %d properties", len(named))
	}
	for name := range named {
		if p := record.Properties[name]; p.Says == "" ||
			!strings.HasSuffix(p.Says, ".") && name != record.Undecided || p.Source == "" || p.Trail == 0 {
			t.Errorf("%s is %+v", name, p)
		}
	}
	for name := range record.Properties {
		if !named[name] {
			t.Errorf("no checker names %s", name)
		}
	}
}

// TestStory: a story ends with event counts, option All gives it more lines, and a failure starts with its summary,
// which fits on one screen.
func TestStory(t *testing.T) {
	o := Options{Members: 3, Duration: 20 * time.Second, Faults: FaultDiskError | FaultKill | FaultLoss | FaultPause}
	for o.Seed = 11; ; o.Seed++ {
		if _, _, err := runPlanted(o, plan.Attempt{}); err != nil {
			break
		}
	}
	runStory := func(all bool) (string, *record.Violation) {
		var b strings.Builder
		o.Story, o.All = &b, all
		_, _, err := runPlanted(o, plan.Attempt{})
		var v *record.Violation
		errors.As(err, &v)
		return b.String(), v
	}
	short, v := runStory(false)
	whole, _ := runStory(true)
	if v.Summary == "" || !strings.HasPrefix(short, v.Summary) || !strings.HasPrefix(whole, v.Summary) {
		t.Errorf("the summary is %q, and the story begins with %.1000q", v.Summary, short)
	}
	if n := strings.Count(v.Summary, "\n"); n > 40 || n < 12 {
		t.Errorf("the summary has %d lines:\n%s", n, v.Summary)
	}
	for _, line := range strings.Split(v.Summary, "\n") {
		if len(line) > record.LineMax+20 {
			t.Errorf("a line has %d bytes: %s", len(line), line)
		}
	}
	if n, of := strings.Count(short, "\n"), strings.Count(whole, "\n"); n > of*9/10 {
		t.Errorf("of %d lines, %d are printed", of, n)
	}
	for _, want := range []string{
		"Planted does not hold", "found\n", "leaders (of n1 n2 n3)", "\nfaults\n", "trail\n", "at the end\n",
	} {
		if !strings.Contains(v.Summary, want) {
			t.Errorf("%q is not in %s", want, v.Summary)
		}
	}
}
