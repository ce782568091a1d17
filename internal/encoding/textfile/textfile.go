// Package textfile reads text that a person has saved, such as settings, passwords and keys. Editors and PowerShell add
// a byte order mark, or write UTF-16. Callers get the UTF-8 of a clean file.
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// fileBytesMax is the size above which a file is rejected. A wrong path could be that of a database, or of /dev/zero.
const fileBytesMax = 64 << 20

const byteOrderMark = "\ufeff"

// Read returns the text of a file.
func Read(path string) ([]byte, error) {
	b, err := ReadRaw(path, fileBytesMax)
	if b = Decode(b); bytes.IndexByte(b, 0) >= 0 {
		return nil, fmt.Errorf("%s has NUL bytes, as UTF-16 without a byte order mark does: save it as UTF-8", path)
	}
	return b, err
}

// ReadRaw returns the bytes of a file that may also be binary, such as a CRL in DER.
func ReadRaw(path string, bytesMax int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(bytesMax)+1))
	if err != nil {
		return nil, err
	}
	if len(b) > bytesMax {
		return nil, fmt.Errorf("%s has more than %d MiB: check the path", path, bytesMax>>20)
	}
	return b, nil
}

// Decode removes a byte order mark, and converts UTF-16 that has one. It keeps other invalid UTF-8, which is harmless
// in a comment: see CheckUTF8.
func Decode(b []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(b) >= 2 && order.Uint16(b) == 0xfeff {
			units := make([]uint16, len(b)/2)
			for i := range units {
				units[i] = order.Uint16(b[2*i:])
			}
			b = []byte(string(utf16.Decode(units)))
			break
		}
	}
	return bytes.TrimLeft(b, byteOrderMark) // a file that was converted twice has two
}

// CheckUTF8 rejects text in an encoding that cannot be detected, such as Windows-1252.
func CheckUTF8(text []byte) error {
	n := 0
	for line := range bytes.Lines(text) {
		if n++; !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return fmt.Errorf("line %d is not valid UTF-8: save the file as UTF-8", n)
		}
	}
	return nil
}

// NewReader is Decode for standard input, which may be a file or a terminal. Only UTF-16 is read to its end first.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r)} }

type reader struct {
	in   *bufio.Reader
	text io.Reader // nil before the first Read, which may follow a prompt
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		if err := r.detect(); err != nil {
			return 0, err
		}
	}
	return r.text.Read(p)
}

// detect waits for no more than the first character.
func (r *reader) detect() error {
	first, err := r.in.Peek(1)
	if err != nil {
		return err
	}
	if first[0] >= 0xfe {
		b, err := io.ReadAll(io.LimitReader(r.in, fileBytesMax+1))
		if len(b) > fileBytesMax {
			return fmt.Errorf("the input is not UTF-8, and has more than %d MiB: convert it", fileBytesMax>>20)
		}
		r.text = bytes.NewReader(Decode(b))
		return err
	}
	r.text = r.in
	if c, _, err := r.in.ReadRune(); err != nil || string(c) == byteOrderMark {
		return err
	}
	return r.in.UnreadRune()
}
