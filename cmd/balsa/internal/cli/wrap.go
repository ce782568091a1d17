package cli

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// WrapHelp makes the text of a command fit into a terminal. What fits stays as it is written. The lines of a paragraph in
// which one is too long are broken anew. Lines that begin with a space are a table: the rest of a long one goes under
// its last column.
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
			out = append(out, wrap(line, strings.Repeat(" ", len(rowHead.FindString(line))))...)
		default:
			paragraph = append(paragraph, line)
		}
	}
	end()
	return strings.Join(out, "\n")
}

// rowHead is what comes before the last column of a row.
var rowHead = regexp.MustCompile(`^ +(\S.*\S  +|\S  +)?`)

// wrap breaks a text at its spaces into lines that fit. All but the first begin with indent.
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
