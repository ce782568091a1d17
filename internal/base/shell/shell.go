// Package shell writes command lines that users can copy.
package shell

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/escape"
)

// Quote quotes a word for a shell. The result is plain text, whatever the word contains.
func Quote(s string) string {
	if s != "" && !strings.ContainsFunc(s, needsQuotes) {
		return s
	}
	if !escape.IsPlain(s) {
		return quoteWithPrintf(s)
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func needsQuotes(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
		strings.ContainsRune("_-./:,=@%+", r))
}

// quoteWithPrintf uses $'...', which dash lacks, only for trailing line breaks: a command substitution drops those.
func quoteWithPrintf(s string) string {
	body := strings.TrimRight(s, "\n")
	var format []byte
	for i, c := range []byte(body) {
		if needsQuotes(rune(c)) || c == '%' || c == '-' && i == 0 {
			format = fmt.Appendf(format, `\%03o`, c)
		} else {
			format = append(format, c)
		}
	}
	return `"$(printf '` + string(format) + `')"` + strings.Repeat(`$'\n'`, len(s)-len(body))
}

// DoubleQuote is Quote for the value of a variable. It uses double quotes, as etcdctl does, wherever they are safe.
func DoubleQuote(s string) string {
	if !escape.IsPlain(s) || strings.ContainsAny(s, "$`\"\\!") {
		return Quote(s)
	}
	return `"` + s + `"`
}

// Join quotes each word, and joins them with spaces.
func Join(words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, Quote(word))
	}
	return strings.Join(quoted, " ")
}
