package textfile

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

// U+4E0A has the byte of a line feed in UTF-16, and the key is a surrogate pair.
const clean = "a\u4e0a\U0001f511\r\n"

var spellings = map[string]string{
	"UTF-8":             clean,
	"UTF-8 with a mark": "\xef\xbb\xbf" + clean,
	"UTF-16LE":          "\xff\xfea\x00\x0a\x4e\x3d\xd8\x11\xdd\r\x00\n\x00",
	"UTF-16BE":          "\xfe\xff\x00a\x4e\x0a\xd8\x3d\xdd\x11\x00\r\x00\n",
}

func readSaved(t *testing.T, content string) ([]byte, error) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Read(path)
}

func TestSpellings(t *testing.T) {
	for name, content := range spellings {
		if got, err := readSaved(t, content); err != nil || string(got) != clean {
			t.Errorf("%s: Read returns %q, %v", name, got, err)
		}
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
		if err != nil || string(got) != clean {
			t.Errorf("%s: NewReader returns %q, %v", name, got, err)
		}
	}
}

func TestUnknownEncodings(t *testing.T) {
	for _, content := range []string{"a\x00b\x00", "\xff\xfe\x00\x00a\x00\x00\x00", "a\nb\xe4"} {
		text, err := readSaved(t, content)
		if err == nil {
			err = CheckUTF8(text)
		}
		if err == nil || !strings.Contains(err.Error(), "as UTF-8") {
			t.Errorf("%q: got %q, %v", content, text, err)
		}
	}
}

// TestReaderDoesNotReadAhead: on a terminal, the next line comes only after the response to this one.
func TestReaderDoesNotReadAhead(t *testing.T) {
	got := make([]byte, 10)
	n, err := NewReader(io.MultiReader(strings.NewReader("\n"), readerFunc(func([]byte) (int, error) {
		t.Error("it waits for a second line")
		return 0, io.EOF
	}))).Read(got)
	if err != nil || string(got[:n]) != "\n" {
		t.Errorf("got %q, %v", got[:n], err)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func FuzzDecode(f *testing.F) {
	for _, content := range spellings {
		f.Add([]byte(content))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if utf8.Valid(b) && !bytes.HasPrefix(b, []byte(byteOrderMark)) && !bytes.Equal(Decode(b), b) {
			t.Errorf("clean text has changed to %q", Decode(b))
		}
	})
}
