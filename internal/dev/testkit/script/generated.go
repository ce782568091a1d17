package script

import (
	"os"
	"strings"
	"testing"
)

// Generated checks that a page has text between the line "<!-- generated: COMMAND -->" and the next "<!-- end -->".
// command runs the calling test with -update, which writes the text there. The rest of the page is written by hand.
func Generated(t *testing.T, file, command, text string) {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	start, end := "<!-- generated: "+command+" -->\n", "<!-- end -->\n"
	before, rest, hasStart := strings.Cut(string(page), start)
	_, after, hasEnd := strings.Cut(rest, end)
	if !hasStart || !hasEnd {
		t.Fatalf("%s needs the lines %q and %q", file, start, end)
	}
	want := before + start + "\n" + strings.Trim(text, "\n") + "\n\n" + end + after
	switch {
	case want == string(page):
	case Updating():
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is stale: run %s", file, command)
	}
}
