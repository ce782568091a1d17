package diskfs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/record"
	pebble "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, files pebble.FS, name, text string) {
	t.Helper()
	f, err := files.Create(name, pebble.WriteCategoryUnspecified)
	ok(t, err)
	for _, part := range []string{text[:1], text[1:]} {
		_, err := f.Write([]byte(part))
		ok(t, err)
	}
	ok(t, f.Sync())
	ok(t, f.Close())
}

func TestFiles(t *testing.T) {
	for name, files := range map[string]pebble.FS{"New": New(memfs.New()), "NewSteady": NewSteady(memfs.New())} {
		t.Run(name, func(t *testing.T) {
			ok(t, files.MkdirAll("a/b", 0o755))
			write(t, files, "a/b/1", "longer than what replaces it")
			write(t, files, "a/b/1", "text")
			f, err := files.Open("a/b/1")
			ok(t, err)
			if b, err := io.ReadAll(f); err != nil || string(b) != "text" {
				t.Errorf("the file has %q, %v", b, err)
			}
			ok(t, f.Close())
			if is, err := files.Stat("a/b/1"); err != nil || is.Size() != 4 || is.IsDir() || is.Name() != "1" {
				t.Errorf("the file is %+v, %v", is, err)
			}
			if is, err := files.Stat("a/b"); err != nil || !is.IsDir() {
				t.Errorf("the directory is %+v, %v", is, err)
			}
			if _, err := files.Stat("a/c"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a missing file returns %v", err)
			}
			ok(t, pebble.Copy(files, "a/b/1", "a/b/2"))
			ok(t, pebble.LinkOrCopy(files, "a/b/1", "a/b/3"))
			dir, err := files.OpenDir("a/b")
			ok(t, err)
			ok(t, dir.Sync())
			ok(t, dir.Close())
			ok(t, files.RemoveAll("a"))
			if names, err := files.List("a/b"); err != nil || len(names) > 0 {
				t.Errorf("there are %v, %v", names, err)
			}
		})
	}
}

// TestTimesAreFixed: a MANIFEST is read back as it was written, except for its timestamps.
func TestTimesAreFixed(t *testing.T) {
	files := NewSteady(memfs.New())
	f, err := files.Create("MANIFEST-000001", pebble.WriteCategoryUnspecified)
	ok(t, err)
	w := record.NewWriter(f)
	text := bytes.Repeat([]byte("x"), 20_000) // some records cross a block boundary
	written := binary.AppendUvarint(append([]byte(nil), text...), uint64(time.Now().Unix()))
	for range 5 {
		_, err := w.WriteRecord(append(written, "end"...))
		ok(t, err)
	}
	ok(t, w.Close())
	ok(t, f.Close())
	f, err = files.Open("MANIFEST-000001")
	ok(t, err)
	r := record.NewReader(f, 0)
	want := append(binary.AppendUvarint(text, pebblefmt.FixedTime), "end"...)
	for i := range 5 {
		next, err := r.Next()
		ok(t, err)
		if got, err := io.ReadAll(next); err != nil || !bytes.Equal(got, want) {
			t.Errorf("record %d ends with %x, %v, want %x", i, got[len(got)-8:], err, want[len(want)-8:])
		}
	}
}
