package bounded

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

const limit = 8 << 10

var readers = map[string]func(io.Reader) (string, error){
	"NewReader": func(r io.Reader) (string, error) {
		b, err := io.ReadAll(NewReader(r, "it", limit))
		return string(b), err
	},
	"ReadAll": func(r io.Reader) (string, error) {
		b, err := ReadAll(r, "it", 0, limit)
		return string(b), err
	},
	"ReadAll with a wrong size": func(r io.Reader) (string, error) {
		b, err := ReadAll(r, "it", 100, limit)
		return string(b), err
	},
	"ReadLine": func(r io.Reader) (string, error) { return ReadLine(bufio.NewReader(r), "it", limit) },
}

func TestLimit(t *testing.T) {
	for name, read := range readers {
		for _, size := range []int{1, 511, 512, 513, limit - 1, limit, limit + 1, 100 * limit} {
			text := strings.Repeat("abcdefg", size)[:size-1] + "\n"
			source := strings.NewReader(text)
			got, err := read(iotest.DataErrReader(source))
			switch {
			case size <= limit && (err != nil || got != text):
				t.Errorf("%s: got %d of %d bytes: %v", name, len(got), size, err)
			case size > limit && (!errors.Is(err, ErrTooLarge) || err.Error() != "it has more than 8 KiB"):
				t.Errorf("%s: %d bytes: %v", name, size, err)
			case size-source.Len() > 2*limit:
				t.Errorf("%s has read %d bytes", name, size-source.Len())
			}
		}
	}
}

// TestTruncatedInput: the error of a truncated download must not pass for the end of the input.
func TestTruncatedInput(t *testing.T) {
	for name, read := range readers {
		got, err := read(io.MultiReader(strings.NewReader("part"), iotest.ErrReader(io.ErrUnexpectedEOF)))
		if got != "part" || err != io.ErrUnexpectedEOF {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestKnownSizeIsRejectedUnread(t *testing.T) {
	if _, err := ReadAll(iotest.ErrReader(io.ErrClosedPipe), "it", limit+1, limit); !errors.Is(err, ErrTooLarge) {
		t.Error(err)
	}
}

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, limit), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := ReadFile(path, limit); len(b) != limit || err != nil {
		t.Errorf("%d bytes: %v", len(b), err)
	}
	if _, err := ReadFile(path, limit-1); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), path) {
		t.Error(err)
	}
}
