package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// listing is what go list prints about a package.
type listing struct {
	// ImportPath has a suffix such as " [p.test]" if this is the copy of a package that the tests of p link.
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string // from the paths in the source to those of vendored packages, and of such copies
	DepOnly    bool
}

// list returns the packages of a module, their tests and their dependencies. Each comes after those that it imports.
func list(module string, p platform) (all []listing, err error) {
	cmd := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	cmd.Dir = module
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	decoder := json.NewDecoder(bytes.NewReader(out))
	for decoder.More() {
		var next listing
		if err := decoder.Decode(&next); err != nil {
			return nil, err
		}
		all = append(all, next)
	}
	return all, nil
}

// checker checks packages for one platform.
type checker struct {
	sizes     types.Sizes
	positions *token.FileSet
	parsed    map[string]*ast.File      // by file name; the copies of a package share its files
	packages  map[string]*types.Package // by listing.ImportPath
	reported  map[string]bool           // by text; the copies of a package repeat its errors
	errors    []error
}

// check returns all errors of a module for a platform.
func check(module string, p platform) error {
	listings, err := list(module, p)
	if err != nil {
		return err
	}
	c := &checker{
		sizes:     types.SizesFor("gc", p.arch),
		positions: token.NewFileSet(),
		parsed:    map[string]*ast.File{},
		packages:  map[string]*types.Package{},
		reported:  map[string]bool{},
	}
	for _, l := range listings {
		isGeneratedMain := strings.HasSuffix(l.ImportPath, ".test")
		if !isGeneratedMain {
			c.packages[l.ImportPath] = c.checkPackage(l)
		}
	}
	return errors.Join(c.errors...)
}

func (c *checker) checkPackage(l listing) *types.Package {
	path, _, _ := strings.Cut(l.ImportPath, " ")
	if path == "unsafe" {
		return types.Unsafe
	}
	var files []*ast.File
	for _, name := range l.GoFiles {
		if file := c.parse(filepath.Join(l.Dir, name)); file != nil {
			files = append(files, file)
		}
	}
	config := types.Config{
		Importer:         importer{c.packages, l.ImportMap},
		Sizes:            c.sizes,
		IgnoreFuncBodies: l.DepOnly,
		Error:            c.report,
	}
	checked, _ := config.Check(path, c.positions, files, nil) // report has received the errors
	return checked
}

func (c *checker) parse(name string) *ast.File {
	if file, found := c.parsed[name]; found {
		return file
	}
	file, err := parser.ParseFile(c.positions, name, nil, parser.SkipObjectResolution)
	if err != nil {
		c.report(err)
	}
	c.parsed[name] = file
	return file
}

func (c *checker) report(err error) {
	if !c.reported[err.Error()] {
		c.reported[err.Error()] = true
		c.errors = append(c.errors, err)
	}
}

// importer resolves the imports of one package.
type importer struct {
	packages map[string]*types.Package
	renamed  map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if other, found := i.renamed[path]; found {
		path = other
	}
	if found := i.packages[path]; found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("go list has not listed %s", path)
}
