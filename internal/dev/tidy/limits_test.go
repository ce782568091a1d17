package tidy

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestLimits: where the limits page names an option or an exported constant, it shows the right value.
func TestLimits(t *testing.T) {
	const page = "docs/reference/limits.md"
	found, compared := checkLimits(page, pages(t)[page], loadValues(t))
	expectNone(t, found)
	if compared == 0 {
		t.Errorf("%s names no option", page)
	}
}

func TestLimitsPlanted(t *testing.T) {
	v := values{
		"host.Config.A": {constant.MakeInt64(8 << 20), false}, "host.BMax": {constant.MakeInt64(1024), false},
		"host.Config.Wait": {constant.MakeInt64(int64(time.Second / 2)), true},
	}
	for row, want := range map[string]string{
		"| a | 8 MiB, at most 48 MiB | `host.Config.A` | no |": "",
		"| a | 1,024 | `host.BMax` | no |":                     "",
		"| a | 0.5 s | `host.Config.Wait` | no |":              "",
		"| a | 5 | `--flag` | no |":                            "",
		"| a | 64 MiB | `host.Config.A` | no |":                "host.Config.A is 8388608, and not 64 MiB",
		"| a | 500 ms | `host.BMax` | no |":                    "host.BMax is 1024, and not 500 ms",
		"| a | 8 MiB | `host.Config.C` | no |":                 "there is no host.Config.C",
	} {
		found, _ := checkLimits("limits.md", []byte(row+"\n"), v)
		if want == "" && len(found) > 0 || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("%s: found %v", row, found)
		}
	}
}

var (
	// limitNumber is a number with its unit: 8 MiB, 1,024, 0.5 s.
	limitNumber = regexp.MustCompile(`\d[\d,.]*( (KiB|MiB|GiB|ms|s|min|h)\b)?`)
	goName      = regexp.MustCompile("`([a-z]+\\.[A-Z][A-Za-z.]*)`")
)

// checkLimits compares the first number in a row's second cell with the Go name in its third.
func checkLimits(page string, text []byte, v values) (found []finding, compared int) {
	for i, line := range bytes.Split(text, []byte("\n")) {
		cells := strings.Split(string(line), "|")
		if len(cells) < 5 {
			continue
		}
		name := goName.FindStringSubmatch(cells[3])
		if name == nil {
			continue
		}
		compared++
		number := strings.TrimSuffix(limitNumber.FindString(cells[2]), ",")
		if val := v[name[1]]; val.Value == nil {
			found = append(found, finding{page, i + 1, fmt.Sprintf("there is no %s with a default", name[1])})
		} else if !val.is(number) {
			found = append(found, finding{page, i + 1, fmt.Sprintf("%s is %v, and not %s", name[1], val, number)})
		}
	}
	return found, compared
}

// is reports whether the value is the one that is written as number.
func (v value) is(number string) bool {
	digits, unit, _ := strings.Cut(strings.ReplaceAll(number, ",", ""), " ")
	scale := map[string]int64{
		"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
		"ms": int64(time.Millisecond), "s": int64(time.Second), "min": int64(time.Minute), "h": int64(time.Hour),
	}[unit]
	if digits == "" || v.duration != (unit == "ms" || unit == "s" || unit == "min" || unit == "h") {
		return false
	}
	want := constant.BinaryOp(constant.MakeFromLiteral(digits, token.FLOAT, 0), token.MUL, constant.MakeInt64(scale))
	return constant.Compare(v.Value, token.EQL, want)
}

// unbounded are the directories whose constants are left out of the inventory of bounds: they are not part of a member.
var unbounded = []string{"balsatest", "cmd/...", "examples/...", "internal/dev/mutants",
	"internal/dev/testkit/randomcalls", "internal/page/...", "internal/sim/...", "sim"}

// TestBounds: every constant that is named as a bound has a comment. With -v it prints them all, as an inventory.
func TestBounds(t *testing.T) {
	src := loadModule(t)
	for _, f := range src.files {
		if f.test || slices.ContainsFunc(unbounded, func(tree string) bool { return inTree(f.dir, tree) }) {
			continue
		}
		for _, decl := range f.ast.Decls {
			if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.CONST {
				listBounds(t, src, d)
			}
		}
	}
}

func listBounds(t *testing.T, src *source, d *ast.GenDecl) {
	above := d.Doc.Text() // a comment also covers the constants below it
	for _, spec := range d.Specs {
		s := spec.(*ast.ValueSpec)
		if s.Doc != nil {
			above = s.Doc.Text()
		}
		comment := strings.Join(strings.Fields(above+" "+s.Comment.Text()), " ")
		for i, value := range s.Values {
			switch name := s.Names[i].Name; {
			case !strings.HasSuffix(name, "Max"):
			case comment == "":
				t.Error(src.at(s.Pos(), "%s needs a comment: what does it bound, and what happens then?", name))
			case testing.Verbose():
				fmt.Println(src.at(s.Pos(), "%s = %s: %s", name, types.ExprString(value), comment))
			}
		}
	}
}
