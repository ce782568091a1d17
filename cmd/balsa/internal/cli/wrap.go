package cli

import (
	"strings"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// WrapHelp wraps help text to the terminal's width. A paragraph is rewrapped only if one of its lines is too long.
// Lines that start with a space are table rows, which continue under their last column.
func WrapHelp(text string) string {
	var out, paragraph []string
	end := func() {
		for _, line := range paragraph {
			if utf8.RuneCountInString(line) > TerminalColumns {
				paragraph = wrap(strings.Join(paragraph, " "), "")
				break
			}
		}
		out, paragraph = append(out, paragraph...), nil
	}
	for _, line := range strings.Split(text, "\n") {
		switch {
		case line == "":
			end()
			out = append(out, line)
		case line[0] == ' ':
			end()
			out = append(out, wrap(line, strings.Repeat(" ", len(rowHead().FindString(line))))...)
		default:
			paragraph = append(paragraph, line)
		}
	}
	end()
	return strings.Join(out, "\n")
}

// rowHead matches the part of a row before its last column.
var rowHead = lazyregexp.New(`^ +(\S.*\S  +|\S  +)?`)

// wrap breaks text at spaces into lines that fit. All but the first start with indent.
func wrap(text, indent string) (lines []string) {
	for utf8.RuneCountInString(text) > TerminalColumns {
		at := strings.LastIndexByte(string([]rune(text)[:TerminalColumns+1]), ' ')
		if at <= len(indent) {
			break // one long word
		}
		lines, text = append(lines, strings.TrimRight(text[:at], " ")), indent+text[at+1:]
	}
	return append(lines, text)
}
