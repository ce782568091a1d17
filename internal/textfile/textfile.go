// Package textfile reads text that a person has saved, such as settings, passwords and keys. Editors and PowerShell add
// a byte order mark, or write UTF-16 with one. Callers get the UTF-8 of a clean file.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// decoder leaves text without a byte order mark as it is. A UTF-8 decoder would replace each invalid byte, and so
// change a password or a path.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Read returns the text of a file of at most bytesMax bytes. It does not validate the text, whose comments may be in
// any encoding: see Check.
func Read(path string, bytesMax int) ([]byte, error) {
	b, err := bounded.ReadFile(path, bytesMax)
	if err != nil {
		return nil, err
	}
	if len(b) == 0 || b[0] < utf8.RuneSelf { // it has no byte order mark, and a copy would double the memory
		return b, nil
	}
	text, _, err := transform.Bytes(decoder(), b)
	return text, err
}

// NewReader is Read for a stream. It waits for the first three bytes, so it must not read from a terminal.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// Check is CheckLine for each line of a text.
func Check(text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if err := CheckLine(string(line)); err != nil {
			return fmt.Errorf("line %d %w", number, err)
		}
	}
	return nil
}

// CheckLine rejects text that may not have the characters that were typed. Its error completes a sentence.
func CheckLine(line string) error {
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") { // UTF-16 without a byte order mark has zeros
		return errors.New("is not valid UTF-8: save it as UTF-8")
	}
	return checkConversion(line)
}

// checkConversion rejects what is left of a file that was converted twice, appended to another, or cut off.
func checkConversion(text string) error {
	for _, r := range []rune{'\ufeff', '\ufffd'} {
		if strings.Contains(text, string(r)) {
			return fmt.Errorf("has the character %U, from a faulty conversion of the text: type it again", r)
		}
	}
	return nil
}
