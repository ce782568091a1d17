//go:build unix

package shell

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

func TestShellsReadTheWord(t *testing.T) {
	words := []string{
		"", "n1=http://a:1", "a b", "it's", `"\`, "$(echo ran)", "`echo ran`", "$HOME!", "Büro", "x\x1b[2J\nFORGED",
		"-\t%s\\n1", "\r'$(echo ran)'", "\xff\u202e", "a\n\n", "\n",
	}
	for _, sh := range []string{"sh", "bash"} {
		if _, err := exec.LookPath(sh); err != nil {
			continue
		}
		for _, word := range words {
			if sh == "sh" && strings.HasSuffix(word, "\n") {
				continue
			}
			script := "v=" + DoubleQuote(word) + `; printf '%s|' "$v" ` + Quote(word) + Comment(word)
			got, err := exec.Command(sh, "-c", script).CombinedOutput()
			if err != nil || string(got) != word+"|"+word+"|" || !escape.IsPlain(script) {
				t.Errorf("%s -c %q: %q, %v; want %q twice", sh, script, got, err, word)
			}
		}
	}
}

func TestDoubleQuoteOfPlainValues(t *testing.T) {
	const value = "n1=http://[::1]:2380,Büro 2=http://b:2380"
	if got := DoubleQuote(value); got != `"`+value+`"` {
		t.Errorf("got %s", got)
	}
}
