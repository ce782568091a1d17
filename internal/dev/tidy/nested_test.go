package tidy

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// forEmbedders are the nested modules that programs import beside Balsa, and what each of them may import besides the
// standard library and the root's public packages. They are versioned apart from the root, so one that imported its
// internal packages could stop compiling when a user upgrades the library. Other nested modules only measure and
// compare.
var forEmbedders = map[string][]string{
	"balsaprom": {"github.com/prometheus/client_golang/prometheus"},
	"hashicorp": {
		"github.com/hashicorp/raft", "github.com/hashicorp/go-hclog", "github.com/hashicorp/raft-boltdb/v2",
		"github.com/hashicorp/go-msgpack/v2/codec",
		"go.etcd.io/bbolt",
		"go.etcd.io/bbolt/errors",
		modulePath + "/hashicorp/internal/persist",
	},
}

// TestNestedModules: the nested modules that embedders import follow the same rules as this module's packages.
func TestNestedModules(t *testing.T) {
	requireRepository(t)
	for dir, thirdParty := range forEmbedders {
		src, err := load("../../../" + dir)
		if err != nil || len(src.files) == 0 {
			t.Fatalf("%s: %d files, %v", dir, len(src.files), err)
		}
		expectNone(t, slices.Concat(checkFormat(src.files), checkPackageComments(src),
			checkNestedImports(src, thirdParty)))
		text, err := os.ReadFile("../../../" + dir + "/go.mod")
		if err != nil {
			t.Fatal(err)
		}
		expectNone(t, checkRequirement(dir+"/go.mod", string(text)))
	}
}

func TestNestedModulesPlanted(t *testing.T) {
	src := loadPlanted(t, "nested")
	expectPlanted(t, src, checkNestedImports(src, []string{"example.com/allowed"}))
	const replace = "replace github.com/balsa-raft/balsa => ../\n"
	for text, found := range map[string]int{
		replace + "require github.com/balsa-raft/balsa v1.2.3\n":                               0,
		replace + "require (\n\tgithub.com/balsa-raft/balsa v0.0.0-20261220224206-aed7996a\n)": 0,
		replace + "require github.com/balsa-raft/balsa v0.0.0\n":                               1,
		"require github.com/balsa-raft/balsa v1.2.3\n":                                         1,
		replace: 1,
	} {
		if got := checkRequirement("go.mod", text); len(got) != found {
			t.Errorf("%q: found %v", text, got)
		}
	}
}

// checkNestedImports finds imports that embedders would have to download, or that are not public.
func checkNestedImports(src *source, thirdParty []string) (found []finding) {
	for _, f := range src.files {
		for _, spec := range f.ast.Imports {
			p := importPath(spec)
			switch own := isOrIsBelow(p, modulePath); {
			case f.test, !own && !strings.Contains(strings.Split(p, "/")[0], "."):
			case own && !strings.Contains(p, "/internal/") || slices.Contains(thirdParty, p):
			default:
				found = append(found, src.at(spec.Pos(), "a module for embedders may not import %s", p))
			}
		}
	}
	return found
}

var requirement = regexp.MustCompile(`(?m)^(?:require |\t)` + regexp.QuoteMeta(modulePath) + ` (\S+)`)

// checkRequirement finds a go.mod that works only in this repository: tests use the Balsa next to it, but embedders do
// not see the replace directive. They need a version that exists.
func checkRequirement(name, text string) (found []finding) {
	if m := requirement.FindStringSubmatch(text); m == nil || m[1] == "v0.0.0" {
		found = append(found, finding{name, 1, "it requires no version of " + modulePath + " that embedders can get"})
	}
	if !strings.Contains(text, "replace "+modulePath+" => ../") {
		found = append(found, finding{name, 1, "its tests would not use the Balsa beside it"})
	}
	return found
}
