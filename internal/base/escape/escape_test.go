package escape

import (
	"strconv"
	"strings"
	"testing"
)

var cases = []struct{ text, line, lines string }{
	{"", "", ""},
	{`n1 "a" \n $(b)`, `n1 "a" \n $(b)`, `n1 "a" \n $(b)`},
	{"Büro\u3000山田\ufffd", "Büro\u3000山田\ufffd", "Büro\u3000山田\ufffd"},
	{"می\u200cخواهم", "می\u200cخواهم", "می\u200cخواهم"},
	{"a\n\tb", `a\n\tb`, "a\n\tb"},
	{"x\x1b[2J\nFORGED", `x\x1b[2J\nFORGED`, `x\x1b[2J\nFORGED`},
	{"a\rb\x7f", `a\rb\x7f`, `a\rb\x7f`},
	{"\u009b\u202e\u2028\"", `\u009b\u202e\u2028"`, `\u009b\u202e\u2028"`},
	{"\xc2\n\x9b", `\xc2\n\x9b`, `\xc2\n\x9b`},
}

func TestLine(t *testing.T) {
	for _, c := range cases {
		if got := Line(c.text); got != c.line {
			t.Errorf("Line(%q) = %q, want %q", c.text, got, c.line)
		}
		if got := Lines(c.text); got != c.lines {
			t.Errorf("Lines(%q) = %q, want %q", c.text, got, c.lines)
		}
	}
}

func FuzzEscape(f *testing.F) {
	for _, c := range cases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		lines := strings.Join(strings.FieldsFunc(Lines(text), func(r rune) bool { return r == '\n' || r == '\t' }), " ")
		if !IsPlain(Line(text)) || !IsPlain(Cell(text)) || !IsPlain(lines) {
			t.Errorf("%q became %q, %q and %q", text, Line(text), Cell(text), Lines(text))
		}
		if unquoted, _ := strconv.Unquote(Cell(text)); !IsPlain(text) && unquoted != text {
			t.Errorf("the cell of %q reads as %q", text, unquoted)
		}
	})
}
