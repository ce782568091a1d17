// Package textfile reads text that a person has saved, such as settings, passwords and keys. Editors and PowerShell add
// a byte order mark, or write UTF-16 with one. Callers get the UTF-8 of a clean file.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/balsa-raft/balsa/internal/storage/osfile"
)

// fileBytesMax is the size above which Read rejects a file.
const fileBytesMax = 64 << 20

// decoder leaves text without a byte order mark as it is. A UTF-8 decoder would replace each invalid byte, and so
// change a password or a path.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Read returns the text of a file. It does not validate the text, whose comments may be in any encoding: see Check.
func Read(path string) ([]byte, error) { return ReadLimited(path, fileBytesMax) }

// ReadLimited is Read with another limit on the size of the file.
func ReadLimited(path string, bytesMax int) ([]byte, error) {
	b, err := osfile.ReadLimited(path, bytesMax)
	if err != nil {
		return nil, err
	}
	text, _, err := transform.Bytes(decoder(), b)
	return text, err
}

// NewReader is Read for a stream. It waits for the first three bytes, so it must not read from a terminal.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// Check is CheckLine for each line of a text.
func Check(text []byte) error {
	for i, line := range strings.Split(string(text), "\n") {
		if err := CheckLine(line); err != nil {
			return fmt.Errorf("line %d %w", i+1, err)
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
