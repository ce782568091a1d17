package tidy

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"strings"
	"testing"
)

// TestDeprecatedNames: readers copy the docs and the examples, so these use no name from deprecated.go.
func TestDeprecatedNames(t *testing.T) {
	src, texts := loadModule(t), pages(t)
	maps.DeleteFunc(texts, func(name string, _ []byte) bool {
		return name == "CHANGELOG.md" || strings.HasPrefix(name, "docs/releases/")
	})
	for _, f := range src.files {
		if strings.HasPrefix(f.path, "example") || f.path == "doc.go" {
			texts[f.path] = f.text
		}
	}
	deprecated := deprecatedUse(t, src)
	for name, text := range texts {
		for _, use := range deprecated.FindAll(text, -1) {
			t.Errorf("%s: %q is deprecated: see deprecated.go for the new name", name, use)
		}
	}
}

func TestDeprecatedNamesPlanted(t *testing.T) {
	deprecated := deprecatedUse(t, loadModule(t))
	for text, want := range map[string]bool{
		"balsa.Join(ctx)": true, "`Node.Lead`": true, "node.Transfer(ctx)": true, "a `SoleKeeper`": true,
		"Config.Join": false, "host.SoleKeeper": false, "balsa.StateMachine": false, "balsa.State/Own": false,
		"Config.FindMember": false,
	} {
		if got := deprecated.MatchString(text); got != want {
			t.Errorf("%q: found is %v, want %v", text, got, want)
		}
	}
}

// compoundName matches the names that cannot be mistaken for English words.
var compoundName = regexp.MustCompile(`[a-z][A-Z]`)

// deprecatedUse returns a pattern for the names that deprecated.go declares.
func deprecatedUse(t *testing.T, src *source) *regexp.Regexp {
	f, err := src.parse("deprecated.go")
	if err != nil {
		t.Fatal(err)
	}
	var uses []string
	add := func(qualifier string, name *ast.Ident) {
		uses = append(uses, `\b(?i:`+qualifier+`)\.`+name.Name)
		if compoundName.MatchString(name.Name) {
			uses = append(uses, `[^.\w]`+name.Name)
		}
	}
	for n := range ast.Preorder(f.ast) {
		switch n := n.(type) {
		case *ast.TypeSpec:
			add("balsa", n.Name)
		case *ast.ValueSpec:
			add("balsa", n.Names[0])
		case *ast.FuncDecl:
			qualifier := "balsa"
			if n.Recv != nil {
				qualifier, _, _ = strings.Cut(strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*"), "[")
			}
			add(qualifier, n.Name)
		}
	}
	return regexp.MustCompile(`(` + strings.Join(uses, "|") + `)([^\w/]|$)`) // a slash follows a gRPC service
}
