package pebblefmt

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sources returns the text of the files that match a pattern, by name.
func sources(t *testing.T, patterns ...string) map[string]string {
	all := map[string]string{}
	for _, pattern := range patterns {
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			b, err := os.ReadFile(name)
			noError(t, err)
			all[name] = string(b)
		}
	}
	return all
}

func findAll(pattern string, in map[string]string) (found []string) {
	for _, text := range in {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			found = append(found, m[1])
		}
	}
	return found
}

// TestListOfAssumptions: the list in the package comment, the errors and the tests name each other.
func TestListOfAssumptions(t *testing.T) {
	code := sources(t, "*.go", "../../*.go")
	_, list, _ := strings.Cut(code["doc.go"], "# Assumptions")
	list = strings.ReplaceAll(list, "\r", "")
	list = strings.NewReplacer("\n//     ", " ", "\npackage pebblefmt\n", "").Replace(list)
	item := regexp.MustCompile(`^([\w ]+): .+ Needed by: .+ If broken: .+ Tests: (.+)\.$`)
	tests := findAll(`(?m)^func (Test\w+)\(`, code)
	isBroken := func(test string) bool { return strings.HasPrefix(test, "TestBroken") }
	var assumptions, listedTests []string
	for _, text := range strings.Split(list, "\n//   - ")[1:] {
		m := item.FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("this lacks its feature, its failure or its tests: %s", text)
		}
		own := strings.Split(m[2], ", ")
		if isBroken(own[0]) || !slices.ContainsFunc(own, isBroken) {
			t.Errorf("%s needs a test of the real Pebble, and then one named TestBroken...", m[1])
		}
		assumptions, listedTests = append(assumptions, m[1]), append(listedTests, own...)
	}
	for _, test := range listedTests {
		if !slices.Contains(tests, test) {
			t.Errorf("the list names %s, which does not exist", test)
		}
	}
	for _, test := range tests {
		if (isBroken(test) || strings.HasPrefix(test, "TestPebble")) && !slices.Contains(listedTests, test) {
			t.Errorf("the list lacks the assumption of %s", test)
		}
	}
	named := findAll(`\bUnsupported\("([\w ]+)"`, code)
	for _, c := range selfChecks {
		named = append(named, c.assumption)
	}
	for _, name := range named {
		if !slices.Contains(assumptions, name) {
			t.Errorf("the list lacks the assumption %q", name)
		}
	}
}

// TestOnlyThisPackageKnowsTheFormats: a new use of Pebble's internals belongs here, with an assumption and its tests.
func TestOnlyThisPackageKnowsTheFormats(t *testing.T) {
	private := regexp.MustCompile(`pebble/v2/(sstable/|objstorage|record|vfs/atomicfs)|"reflect"|` +
		`\.(Debug[A-Z]|TestOnly)|ForTest|"(\.sst|\.blob|\.log|MANIFEST-|OPTIONS-|marker\.|pebble-)`)
	for name, text := range sources(t, "../../*.go", "../../diskfs/*.go") {
		if found := private.FindString(text); found != "" && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s has %s: move that to this package", name, found)
		}
	}
}
