package tidy

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func readCIScript(t *testing.T) string {
	requireRepository(t)
	text, err := os.ReadFile("../../../.ci/run")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestEveryPackageIsInASuite checks the nested modules, which go test ./... leaves out.
func TestEveryPackageIsInASuite(t *testing.T) {
	var packages, trees []string
	for _, call := range regexp.MustCompile(`go_test ([\w/]+) (\.[\w/.]*)`).FindAllStringSubmatch(readCIScript(t), -1) {
		if call[2] == "./..." {
			trees = append(trees, call[1])
		} else {
			packages = append(packages, path.Join(call[1], call[2]))
		}
	}
	err := fs.WalkDir(os.DirFS("../../.."), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || name == ".git"):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		module := path.Dir(name)
		for module != "." && !isModule("../../../"+module) {
			module = path.Dir(module)
		}
		if module != "." && !slices.Contains(trees, module) && !slices.Contains(packages, path.Dir(name)) {
			t.Errorf("no suite runs %s: add one to .ci/run", name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEverySuiteIsInAStage(t *testing.T) {
	script := readCIScript(t)
	var staged, suites []string
	for _, stage := range regexp.MustCompile(`\[(\w+)\]='([^']*)'`).FindAllStringSubmatch(script, -1) {
		if stage[1] != "gate" {
			staged = append(staged, strings.Fields(stage[2])...)
		}
	}
	for _, label := range regexp.MustCompile(`(?m)^\t([\w-]+)\)`).FindAllStringSubmatch(script, -1) {
		suites = append(suites, label[1])
	}
	slices.Sort(staged)
	slices.Sort(suites)
	if len(suites) == 0 || !slices.Equal(staged, suites) {
		t.Errorf("the stages of .ci/run have the suites\n%v, but it defines\n%v", staged, suites)
	}
}
