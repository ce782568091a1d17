package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

const settingsDir = "internal/server/settings"

// TestEverySettingIsUsed finds a field of Settings or Deps that flags and the public Config fill in vain. It goes by
// names, so it misses one whose name another struct has too.
func TestEverySettingIsUsed(t *testing.T) {
	src := loadModule(t)
	// These files give a setting its effect, although they are in a tree that fills the settings.
	usingFiles := []string{"settings/cluster.go", "settings/memory.go"}
	selected := map[string]bool{}
	for _, f := range src.files {
		isServer := inAny(f.dir, []string{"internal/server", "embed", "cmd/balsa/internal/serve"})
		isUsing := func(suffix string) bool { return strings.HasSuffix(f.path, suffix) }
		isFilling := inAny(f.dir, []string{settingsDir, "internal/server/loader"})
		onlyFills := isFilling && !slices.ContainsFunc(usingFiles, isUsing)
		if !isServer || onlyFills || f.test {
			continue
		}
		for node := range ast.Preorder(f.ast) {
			if selector, ok := node.(*ast.SelectorExpr); ok {
				selected[selector.Sel.Name] = true
			}
		}
	}
	fields := exportedFields(src, settingsDir, "Settings", "Deps")
	if len(fields) == 0 {
		t.Fatal("found no settings")
	}
	for _, field := range fields {
		if !selected[field.Name] {
			t.Error(src.at(field.Pos(), "no part of the server reads %s", field.Name))
		}
	}
}

func exportedFields(src *source, dir string, structs ...string) (names []*ast.Ident) {
	for _, f := range filesOf(src, dir) {
		for node := range ast.Preorder(f.ast) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || !slices.Contains(structs, spec.Name.Name) {
				continue
			}
			for _, field := range spec.Type.(*ast.StructType).Fields.List {
				names = append(names, field.Names...)
			}
		}
	}
	return slices.DeleteFunc(names, func(name *ast.Ident) bool { return !name.IsExported() })
}
