package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/internal/script"
)

// TestSettingsPage: docs/reference/settings.md agrees with the table of settings. With -update the test writes the
// page's tables again.
func TestSettingsPage(t *testing.T) {
	const name = "../../docs/reference/settings.md"
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	want := fill(t, string(page), "table of settings", settingsTable())
	want = fill(t, want, "table of etcd's settings", etcdTable())
	if want == string(page) {
		return
	}
	if !script.Updating() {
		t.Fatalf("%s differs from the settings: go test ./cmd/balsa -run TestSettingsPage -update writes it", name)
	}
	if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// fill puts a table between its two marks on the page.
func fill(t *testing.T, page, mark, table string) string {
	t.Helper()
	between := regexp.MustCompile(`(?s)(<!-- ` + mark + `: [^\n]*\n).*?(<!-- end of the table -->)`)
	if !between.MatchString(page) {
		t.Fatalf("the page has no place for the %s", mark)
	}
	return between.ReplaceAllStringFunc(page, func(s string) string {
		marks := between.FindStringSubmatch(s)
		return marks[1] + table + marks[2]
	})
}

func settingsTable() string {
	var b strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&b, "\n**%s**\n\n| setting | value | default | what it is |\n|---|---|---|---|\n", g.title)
		for _, s := range g.settings {
			value := s.kind.meant
			if s.words != nil {
				value = "`" + strings.Join(s.words, "`, `") + "`"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.name, value, code(s.value), s.usage)
		}
	}
	return b.String() + "\n"
}

func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

func etcdTable() string {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(etcdFlags)) {
		f := etcdFlags[name]
		text := map[answer]string{
			noMeaning: "a warning: it has no meaning in Balsa", notYet: "a warning: it is not supported yet",
			refusal:    "an error: " + f.why,
			hasNewName: "nothing: it is the setting that has its name in etcd 3.7, or a feature gate",
		}[f.answer]
		names[text] = append(names[text], code(name))
	}
	var b strings.Builder
	b.WriteString("\n| what the server says | settings |\n|---|---|\n")
	for _, text := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(&b, "| %s | %s |\n", text, strings.Join(names[text], ", "))
	}
	return b.String() + "\n"
}

// TestSettingsHelp: the help shows each setting once, on a terminal of 80 columns. A shell can complete the words
// that settings accept.
func TestSettingsHelp(t *testing.T) {
	for _, verb := range []string{"server", "config", "config check"} {
		got := try(t, "", append(strings.Fields(verb), "--help")...)
		for line := range strings.Lines(got.out) {
			if utf8.RuneCountInString(line) > terminalColumns+1 {
				t.Errorf("%s --help: %d columns: %s", verb, len(line), line)
			}
		}
		for _, s := range settings {
			if n := strings.Count(got.out, " --"+s.name+" "); verb == "server" && n != 1 {
				t.Errorf("--%s is in the help %d times", s.name, n)
			}
		}
	}
	for line, want := range map[string]string{
		"server --log-level": "debug info warn error", "config check --initial-cluster-state": "new existing",
		"server --name": "",
	} {
		got := try(t, "", append([]string{"__complete"}, append(strings.Fields(line), "")...)...)
		values, _, _ := strings.Cut(got.out, ":")
		if strings.Join(strings.Fields(values), " ") != want {
			t.Errorf("%s: %q, want %q", line, got.out, cmp.Or(want, "nothing"))
		}
	}
}
