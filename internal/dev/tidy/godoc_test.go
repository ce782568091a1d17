package tidy

import (
	"go/ast"
	"go/doc"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPackageAudience: a newcomer sees dozens of packages, and needs one or two.
func TestPackageAudience(t *testing.T) {
	for _, dir := range []string{"../../..", "../../../balsaprom", "../../../hashicorp"} {
		src, err := load(dir)
		if err != nil {
			t.Logf("skipped a module that its zip does not have: %v", err)
			continue
		}
		expectNone(t, checkAudience(src))
	}
}

// TestGoDoc: what go doc prints of a public type is meant for its user, and leads to its fields.
func TestGoDoc(t *testing.T) { expectNone(t, checkGoDoc(loadModule(t))) }

func TestGoDocPlanted(t *testing.T) {
	src := loadPlanted(t, "godoc")
	expectPlanted(t, src, append(checkAudience(src), checkGoDoc(src)...))
}

func isPublic(f *file) bool {
	return !f.test && f.ast.Name.Name != "main" && !slices.Contains(strings.Split(f.dir, "/"), "internal")
}

var (
	audience = regexp.MustCompile(`^(Use it|You need it|Applications do not need it)\b`)
	// limitedClass matches the stability classes of the packages that most readers can skip.
	limitedClass = regexp.MustCompile(`\b(advanced package|implementation detail)\b`)
)

// checkAudience finds package comments whose first two sentences do not say who needs the package.
func checkAudience(src *source) (found []finding) {
	for _, f := range src.files {
		if !isPublic(f) || f.ast.Doc == nil {
			continue
		}
		paragraph, _, _ := strings.Cut(f.ast.Doc.Text(), "\n\n")
		first, rest, _ := strings.Cut(strings.Join(strings.Fields(paragraph), " "), ". ")
		if !audience.MatchString(rest) {
			found = append(found, src.at(f.ast.Package, `the second sentence of the package comment must start with `+
				`"Use it" or "Applications do not need it"`))
		}
		if limitedClass.MatchString(rest) && !limitedClass.MatchString(first) {
			found = append(found, src.at(f.ast.Package, "the first sentence must say %q: a list of packages shows "+
				"no other", limitedClass.FindString(rest)))
		}
	}
	return found
}

func checkGoDoc(src *source) (found []finding) {
	for _, p := range src.packages(isPublic) {
		for _, t := range publicTypes(src, p) {
			spec := t.Decl.Specs[0].(*ast.TypeSpec)
			found = append(found, checkEmbedded(src, spec)...)
			found = append(found, checkAliasTarget(src, spec, t.Doc)...)
		}
	}
	return found
}

// publicTypes returns the exported types of a package, as go doc sees them.
func publicTypes(src *source, p pkg) []*doc.Type {
	var files []*ast.File
	for _, f := range p.files {
		files = append(files, f.ast)
	}
	// go doc reads unexported declarations too. The other tests share the syntax trees.
	documented, err := doc.NewFromFiles(src.fset, files, p.dir, doc.AllDecls|doc.PreserveAST)
	if err != nil {
		panic(err) // the files have been parsed with this FileSet
	}
	return slices.DeleteFunc(documented.Types, func(t *doc.Type) bool { return !ast.IsExported(t.Name) })
}

// checkEmbedded finds embedded generic types that are unexported. go doc hides all other unexported fields.
func checkEmbedded(src *source, spec *ast.TypeSpec) (found []finding) {
	fields, isStruct := spec.Type.(*ast.StructType)
	if !isStruct {
		return nil
	}
	for _, field := range fields.Fields.List {
		name, _, isGeneric := strings.Cut(strings.TrimPrefix(types.ExprString(field.Type), "*"), "[")
		isUnexported := !ast.IsExported(name) && !strings.Contains(name, ".")
		if len(field.Names) == 0 && isGeneric && isUnexported {
			found = append(found, src.at(field.Pos(), "go doc %s shows %s: give the field a name, or embed a type "+
				"without type parameters", spec.Name, name))
		}
	}
	return found
}

var funcField = regexp.MustCompile(` +func\(`)

// checkAliasTarget finds an alias whose comment neither links to a public type, nor repeats the definition.
func checkAliasTarget(src *source, spec *ast.TypeSpec, comment string) []finding {
	target := aliasTarget(spec)
	if target == nil {
		return nil
	}
	dir := importedDir(src, spec, lastName(target.X))
	link := "[" + types.ExprString(target) + "]"
	isInternal := slices.Contains(strings.Split(dir, "/"), "internal")
	if !isInternal && strings.Contains(comment, link) {
		return nil
	}
	want := definitionOf(src, dir, target.Sel.Name)
	// definitionOf writes a field of a function type like a method.
	documented := documentedDefinition(funcField.ReplaceAllString(comment, "("))
	if len(want) > 0 && slices.Equal(documented, want) {
		return nil
	}
	return []finding{src.at(spec.Pos(), "the comment of %s must link to %s, if that is public, or end with "+
		"Definition:\n\t%s", spec.Name, link, strings.Join(want, "\n\t"))}
}

// importedDir returns the directory of the package that the file of a declaration imports under a name.
func importedDir(src *source, spec *ast.TypeSpec, name string) string {
	filename := src.fset.Position(spec.Pos()).Filename
	f := src.files[slices.IndexFunc(src.files, func(f *file) bool { return f.path == filename })]
	for _, imported := range f.ast.Imports {
		if p := importPath(imported); path.Base(p) == name {
			return strings.TrimPrefix(p, modulePath+"/")
		}
	}
	return ""
}
