package textfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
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
	return Read(path, 1<<20)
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

func TestDoubtfulTextIsRejected(t *testing.T) {
	for content, want := range map[string]string{
		"a\x00b\x00":                      "line 1 is not valid UTF-8", // UTF-16 without a mark
		"\xff\xfe\x00\x00a\x00\x00\x00":   "line 1 is not valid UTF-8", // UTF-32
		"a\nb\xe4":                        "line 2 is not valid UTF-8",
		"\ufeffa\nb\xe4":                  "line 2 is not valid UTF-8",
		"\ufeff\ufeffa":                   "line 1 has the character U+FEFF",
		"\ufeffa\n\ufeffb":                "line 2 has the character U+FEFF",
		"\xff\xfea\x00\n\x00b":            "line 2 has the character U+FFFD",
		"\xff\xfea\x00\x3d\xd8b\x00c\x00": "line 1 has the character U+FFFD",
	} {
		text, err := readSaved(t, content)
		if err == nil {
			err = Check(text)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v", content, text, err)
		}
	}
}

func TestTextWithoutAMarkIsUnchanged(t *testing.T) {
	for _, content := range []string{"", "a", "\n", "a\xe4", "\xff", "\xef\xbb", strings.Repeat(clean, 1000)} {
		if got, err := readSaved(t, content); err != nil || string(got) != content {
			t.Errorf("%.20q: got %.20q, %v", content, got, err)
		}
	}
}
