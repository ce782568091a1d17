package tidy

import (
	"go/ast"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestErrorText: no decision depends on an error's text, which anyone may reword. Where a protocol or a library offers
// nothing else, a file named errortext.go converts the text.
//
// The check is syntactic. It follows a text through local variables, and otherwise goes by names.
func TestErrorText(t *testing.T) {
	expectNone(t, checkErrorText(loadModule(t)))
	for _, dir := range slices.AppendSeq([]string{"test/bench", "release"}, maps.Keys(forEmbedders)) {
		src, err := load("../../../" + dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(dir, func(t *testing.T) { expectNone(t, checkErrorText(src)) })
	}
}

func TestErrorTextPlanted(t *testing.T) {
	src := loadPlanted(t, "errortext")
	expectPlanted(t, src, checkErrorText(src))
}

var (
	// assertOnText is test support that checks what a message says.
	assertOnText = []string{"internal/dev/testkit/rights/try.go", "internal/sim/cluster/digests.go",
		"internal/dev/testkit/vfstest/vfstest.go"}

	textCall  = regexp.MustCompile(`^(Error|Message|ErrorDesc|GetCancelReason|GetErrors)$`)
	textField = regexp.MustCompile(
		`^(\w*Errors?|\w*Reason|Stopped|Repair|Divergence|DiskTrouble|Behind|Pending|Problem)$`)
	textParameter = regexp.MustCompile(`^(message|reason|cause|why)$`)
	keepsText     = regexp.MustCompile(`^(Trim\w*|To(Lower|Upper)|Join|Fields|Split\w*)$`)
	matchesText   = regexp.MustCompile(
		`^(Contains|Has(Prefix|Suffix)|Cut\w*|(Last)?Index|Count|EqualFold|Sscanf|MatchString|Find\w*String\w*)$`)
)

func checkErrorText(src *source) (found []finding) {
	for _, p := range src.packages(notTest) {
		phrases := phraseConstants(p)
		for _, f := range p.files {
			// Nobody can reword the errors of a release.
			if name := path.Base(f.path); name == "errortext.go" || name == "release08.go" ||
				slices.Contains(assertOnText, f.path) {
				continue
			}
			for _, decl := range f.ast.Decls {
				flow := textFlow{phrases: phrases, variables: map[string]bool{}}
				for n := range ast.Preorder(decl) {
					flow.track(n)
					if flow.decides(n) {
						found = append(found, src.at(n.Pos(), "a decision depends on an error's text: use errors.Is, "+
							"or convert the text in errortext.go"))
					}
				}
			}
		}
	}
	return found
}

// phraseConstants returns the names that are declared with several words. A single one is a value of an enumeration.
func phraseConstants(p pkg) map[string]bool {
	names := map[string]bool{}
	for _, f := range p.files {
		for n := range ast.Preorder(f.ast) {
			if spec, ok := n.(*ast.ValueSpec); ok && spec.Type == nil {
				for i, value := range spec.Values {
					names[spec.Names[i].Name] = strings.Contains(quotedText(value), " ")
				}
			}
		}
	}
	return names
}

// quotedText returns the value of a string literal, or "".
func quotedText(x ast.Expr) (text string) {
	if lit, ok := x.(*ast.BasicLit); ok && lit.Kind == token.STRING {
		text, _ = strconv.Unquote(lit.Value)
	}
	return text
}

// textFlow knows which variables of one declaration hold an error's text.
type textFlow struct{ phrases, variables map[string]bool }

func (t textFlow) track(n ast.Node) {
	switch n := n.(type) {
	case *ast.Field:
		for _, name := range n.Names {
			t.variables[name.Name] = lastName(n.Type) == "string" && textParameter.MatchString(name.Name)
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			t.assign(n.Lhs[i], value)
		}
	case *ast.ValueSpec:
		for i, value := range n.Values {
			t.assign(n.Names[i], value)
		}
	case *ast.RangeStmt:
		t.assign(n.Value, n.X)
	case *ast.SwitchStmt:
		t.track(n.Init) // decides needs it before it is visited
	}
}

func (t textFlow) assign(to, value ast.Expr) {
	if name, ok := to.(*ast.Ident); ok && t.isText(value) {
		t.variables[name.Name] = true
	}
}

func (t textFlow) isText(x ast.Expr) bool {
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		return t.variables[x.Name]
	case *ast.SelectorExpr:
		return textField.MatchString(x.Sel.Name)
	case *ast.IndexExpr:
		return t.isText(x.X)
	case *ast.SliceExpr:
		return t.isText(x.X)
	case *ast.CallExpr:
		name := lastName(x.Fun)
		if strings.HasPrefix(name, "Sprint") {
			return formatsError(x)
		}
		return textCall.MatchString(name) || keepsText.MatchString(name) && slices.ContainsFunc(x.Args, t.isText)
	}
	return false
}

// isWording excludes "" and variables: to ask whether there is an error, or a new one, depends on no wording.
func (t textFlow) isWording(x ast.Expr) bool {
	if call, ok := x.(*ast.CallExpr); ok {
		return textCall.MatchString(lastName(call.Fun))
	}
	return quotedText(x) != "" || t.phrases[lastName(x)]
}

func (t textFlow) decides(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		compares := n.Op == token.EQL || n.Op == token.NEQ
		return compares && (t.isText(n.X) && t.isWording(n.Y) || quotedText(n.X) != "" && t.isText(n.Y))
	case *ast.SwitchStmt:
		return t.isText(n.Tag) && slices.ContainsFunc(n.Body.List, func(s ast.Stmt) bool {
			return slices.ContainsFunc(s.(*ast.CaseClause).List, t.isWording)
		})
	case *ast.CallExpr:
		findsLines := slices.ContainsFunc(n.Args, func(x ast.Expr) bool { return quotedText(x) == "\n" })
		return matchesText.MatchString(lastName(n.Fun)) && slices.ContainsFunc(n.Args, t.isText) && !findsLines
	}
	return false
}
