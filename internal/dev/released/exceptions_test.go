package released

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestExceptionsCiteUpgradeSteps: the changelog tells users what to do about each intended break.
func TestExceptionsCiteUpgradeSteps(t *testing.T) {
	changelog, err := os.ReadFile(filepath.Join(proctest.Repository(t), "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	exceptions, err := parseExceptions(exceptionsText)
	if err != nil {
		t.Fatal(err)
	}
	steps, reported := upgradeSteps(string(changelog)), map[string]bool{}
	for _, e := range exceptions {
		if !strings.Contains(steps, e.step) && !reported[e.step] {
			reported[e.step] = true
			t.Errorf(`exceptions.txt cites %q: add that step to CHANGELOG.md, under "Before you upgrade"`, e.step)
		}
	}
}

// upgradeSteps returns "Before you upgrade" of the changelog's first section, as one line.
func upgradeSteps(changelog string) string {
	_, newest, _ := strings.Cut(changelog, "\n## ")
	newest, _, _ = strings.Cut(newest, "\n## ")
	_, steps, _ := strings.Cut(newest, "\n### Before you upgrade\n")
	steps, _, _ = strings.Cut(steps, "\n### ")
	return strings.Join(strings.Fields(quoteMarks.ReplaceAllString(steps, "")), " ")
}

var quoteMarks = regexp.MustCompile(`(?m)^>`)

func TestUpgradeSteps(t *testing.T) {
	const steps = "\n### Before you upgrade\n"
	for changelog, want := range map[string]string{
		"\n## 2\n### Highlights\nno" + steps + "a\n> b\n#### c\n### Fixed\nno": "a b #### c",
		"\n## 2" + steps + "a\n## 1" + steps + "no":                            "a",
		"\n## 2\n## 1" + steps + "no":                                          "",
	} {
		if got := upgradeSteps(changelog); got != want {
			t.Errorf("%q has the steps %q, want %q", changelog, got, want)
		}
	}
}

func TestCompare(t *testing.T) {
	exceptions, err := parseExceptions("# comment\nstep: s\napi: a\napi: b*\napi: gone\nexits: c\n")
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(compare(exceptions, API, []string{"a", "a2", "b2", "c"}))
	if want := "[api: a2 api: c] [api: gone]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, text := range []string{"api: a\n", "step: s\n\napi: a\n", "step: s\nunknown: a\n", "step: \napi: a\n"} {
		if _, err := parseExceptions(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
