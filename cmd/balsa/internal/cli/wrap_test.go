package cli

import (
	"strings"
	"testing"
)

func TestFit(t *testing.T) {
	word := strings.Repeat("x", 71)
	for text, want := range map[string]string{
		"short\nlines": "short\nlines",
		"short\n" + word + " and some more\nshort\n\nend": "short " + word + "\nand some more short\n\nend",
		"  name  " + word + " and some more":              "  name  " + word + "\n        and some more",
		word + word:                                       word + word,
	} {
		if got := WrapHelp(text); got != want {
			t.Errorf("%q becomes\n%s\nand not\n%s", text, got, want)
		}
	}
}
