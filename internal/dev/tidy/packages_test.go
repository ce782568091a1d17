package tidy

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// vagueNames say nothing about what a package is for, so everything ends up in it.
var vagueNames = []string{
	"util", "utils", "common", "types", "helper", "helpers", "base", "misc", "shared", "interfaces",
}

func TestPackageComments(t *testing.T) { expectNone(t, checkPackageComments(loadModule(t))) }
func TestPackageNames(t *testing.T)    { expectNone(t, checkPackageNames(loadModule(t))) }

// TestPackageStability: go doc is the only place where an importer learns whether a package is meant to be imported.
func TestPackageStability(t *testing.T) {
	expectNone(t, checkPackageStability(loadModule(t)))
	prom, err := load("../../../balsaprom")
	if err != nil {
		t.Fatal(err)
	}
	expectNone(t, checkPackageStability(prom))
}

func TestStatesStability(t *testing.T) {
	for doc, want := range map[string]bool{
		"Package a adds. This package is stable.\n":                  true,
		"Package a adds. This is an advanced package: use b.\n":      true,
		"Package a is an implementation\ndetail of b.\n\nIt adds.\n": true,
		"Package a adds.\n\nThis package is stable.\n":               false,
		"Package a is unstable.\n":                                   false,
	} {
		if got := statesStability(doc); got != want {
			t.Errorf("statesStability(%q) = %v", doc, got)
		}
	}
}

func TestPackageCommentsPlanted(t *testing.T) {
	src := loadPlanted(t, "comments")
	expectPlanted(t, src, checkPackageComments(src))
}

func TestPackageNamesPlanted(t *testing.T) {
	src := loadPlanted(t, "names")
	expectPlanted(t, src, checkPackageNames(src))
}

// checkPackageComments finds packages that do not have exactly one package comment, in the form that go doc shows well.
func checkPackageComments(src *source) (found []finding) {
	for _, p := range src.packages(notTest) {
		documented := 0
		for _, f := range p.files {
			doc := f.ast.Doc.Text()
			if doc == "" {
				continue
			}
			documented++
			if documented > 1 {
				found = append(found, src.at(f.ast.Package, "a second package comment: keep one"))
			}
			opening := "Package " + f.ast.Name.Name + " "
			if f.ast.Name.Name == "main" {
				opening = "Command " + path.Base(p.dir) + " "
			}
			if !strings.HasPrefix(doc, opening) {
				found = append(found, src.at(f.ast.Package, "the package comment must begin with %q", opening))
			}
		}
		if documented == 0 {
			found = append(found, src.at(p.files[0].ast.Package, "no file of the package has a package comment"+
				" (a blank line between comment and package detaches it)"))
		}
	}
	return found
}

var stabilityClass = regexp.MustCompile(`\b(stable|advanced|implementation\sdetail)\b`)

// statesStability reports whether the first paragraph of a package comment names a stability class.
func statesStability(doc string) bool {
	first, _, _ := strings.Cut(doc, "\n\n")
	return stabilityClass.MatchString(first)
}

// checkPackageStability finds importable packages whose comment does not state their stability class.
func checkPackageStability(src *source) (found []finding) {
	for _, f := range src.files {
		if f.test || f.ast.Doc == nil || f.ast.Name.Name == "main" ||
			slices.Contains(strings.Split(f.dir, "/"), "internal") {
			continue
		}
		if !statesStability(f.ast.Doc.Text()) {
			found = append(found, src.at(f.ast.Package, "the first paragraph of the package comment must say whether"+
				" the package is stable, advanced or an implementation detail; a new package starts under internal/"))
		}
	}
	return found
}

func checkPackageNames(src *source) (found []finding) {
	for _, f := range src.files {
		name := strings.TrimSuffix(f.ast.Name.Name, "_test")
		dir := strings.TrimPrefix(f.dir, base+"/") // the lowest layer, which is not a package
		for _, part := range append(strings.Split(dir, "/"), name) {
			if slices.Contains(vagueNames, part) {
				found = append(found, src.at(f.ast.Package, "%s names no purpose: put the code where it is used", part))
				break
			}
		}
	}
	return found
}
