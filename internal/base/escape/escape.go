// Package escape makes untrusted text safe to print. The results have no character that controls a terminal, and none
// that is invisible or changes the direction of the text. Text without such characters is returned unchanged, so it
// does no harm to escape twice.
package escape

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// IsPlain reports whether text is valid UTF-8, and has only visible characters, spaces and joiners.
func IsPlain(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, needsEscape)
}

// needsEscape allows the two joiners, because ordinary words in Persian and in Indic languages contain them.
func needsEscape(r rune) bool { return !strconv.IsGraphic(r) && r != '\u200c' && r != '\u200d' }

// Cell returns the text of a table cell. Unless it is plain, that is a Go string literal, which is unambiguous.
func Cell(text string) string {
	if IsPlain(text) {
		return text
	}
	return strconv.Quote(text)
}

// Line returns text as one line, with Go's escape sequences in place of the characters that are not plain.
func Line(text string) string {
	if IsPlain(text) {
		return text
	}
	var line strings.Builder
	for text != "" {
		_, size := utf8.DecodeRuneInString(text)
		character := text[:size]
		if !IsPlain(character) {
			character = strings.Trim(strconv.Quote(character), `"`)
		}
		line.WriteString(character)
		text = text[size:]
	}
	return line.String()
}

// Lines is Line for a message of several lines. It keeps line breaks and tabs only if nothing else needs an escape:
// otherwise the message contains untrusted text, and any line break may be a part of that.
//
// A name whose only special character is a line break looks like two lines. So pass names through Line.
func Lines(text string) string {
	if IsPlain(withoutLayout.Replace(text)) {
		return text
	}
	return Line(text)
}

var withoutLayout = strings.NewReplacer("\n", " ", "\t", " ")
