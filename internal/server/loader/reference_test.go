package loader

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
)

// TestSettingsPage: docs/reference/settings.md agrees with the table of settings. With -update the test writes the
// page's tables again.
func TestSettingsPage(t *testing.T) {
	const name = "../../../docs/reference/settings.md"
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
		t.Fatalf("%s differs from the settings: go test ./internal/server/loader -update writes it", name)
	}
	if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// fill inserts a table between its two markers on the page.
func fill(t *testing.T, page, mark, table string) string {
	t.Helper()
	between := regexp.MustCompile(`(?s)(<!-- ` + mark + `: [^\n]*\n).*?(<!-- end of the table -->)`)
	if !between.MatchString(page) {
		t.Fatalf("the page has no markers for the %s", mark)
	}
	return between.ReplaceAllStringFunc(page, func(s string) string {
		marks := between.FindStringSubmatch(s)
		return marks[1] + table + marks[2]
	})
}

func settingsTable() string {
	var b strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&b, "\n### %s\n\n| setting | value | default | description |\n|---|---|---|---|\n", g.title)
		for _, s := range g.settings {
			value := s.kind.doc
			if s.words != nil {
				value = "`" + strings.Join(s.words, "`, `") + "`"
			}
			fmt.Fprintf(&b, "| `--%s` | %s | %s | %s |\n", s.Name, value, code(s.value), s.usage)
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

// etcdTable has a section for each reaction, so that a search for a flag leads to what happens to it.
func etcdTable() string {
	lists := map[reaction][]string{}
	rejected := map[string][]string{} // by advice
	for _, name := range slices.Sorted(maps.Keys(etcdFlags)) {
		f := etcdFlags[name]
		if f.reaction == rejection {
			rejected[f.advice] = append(rejected[f.advice], code("--"+name))
		} else {
			lists[f.reaction] = append(lists[f.reaction], code("--"+name))
		}
	}
	gates := map[string][]string{} // by warning
	for _, gate := range slices.Sorted(maps.Keys(ignoredGates)) {
		gates[ignoredGates[gate]] = append(gates[ignoredGates[gate]], code(gate))
	}

	var b strings.Builder
	for _, section := range []struct {
		title, warning, explanation string
		flags                       []string
	}{
		{"Flags that have no effect", "has no effect in Balsa",
			"Most tune etcd's storage, snapshots or Raft, or are obsolete.", lists[noEffect]},
		{"Flags that are not supported", "is not supported yet",
			"Balsa lacks these features.", lists[unsupported]},
	} {
		text := fmt.Sprintf("The server ignores these flags, and logs `%s`. %s You can remove them: %s. "+
			"The same holds for the feature gates %s.", section.warning, section.explanation,
			strings.Join(section.flags, ", "), strings.Join(gates[section.warning], ", "))
		fmt.Fprintf(&b, "\n### %s\n\n%s\n", section.title, wrap(text))
		delete(gates, section.warning)
	}
	if len(gates) > 0 {
		panic(fmt.Sprint("add a section for these feature gates: ", gates))
	}

	b.WriteString("\n### Flags that are rejected\n\n| flag | error |\n|---|---|\n")
	for _, advice := range slices.Sorted(maps.Keys(rejected)) {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(rejected[advice], ", "), advice)
	}

	b.WriteString("\n### Flags that etcd has renamed\n\n| flag | works as |\n|---|---|\n")
	for _, old := range slices.Sorted(maps.Keys(renamed)) {
		flag := "--" + renamed[old]
		if gate := renamedGates[old]; gate != "" {
			flag += "=" + gate + "=true"
		}
		fmt.Fprintf(&b, "| `--%s` | `%s` |\n", old, flag)
	}
	return b.String() + "\n"
}

func wrap(text string) string {
	const width = 120
	var lines []string
	for _, word := range strings.Fields(text) {
		last := len(lines) - 1
		if last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
