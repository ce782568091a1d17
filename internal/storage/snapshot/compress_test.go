package snapshot

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

func compressed(m Meta) Meta {
	m.Compressed = true
	return m
}

// A receiver that does not know about the compression resumes the transfer and reads the content, even after a restart.
func TestCompressedTransfer(t *testing.T) {
	for _, n := range []int{0, 1, 12 * blockBytes} {
		content := make([]byte, n)
		rand.NewChaCha8([32]byte{}).Read(content[:n/4])
		file := fileOf(t, compressed(at(5)), content)
		if file[8] != 3 || len(file) > n/3+200 {
			t.Fatalf("%d bytes of content: version %d, %d bytes", n, file[8], len(file))
		}
		d := memfs.New()
		s := mustOpen(t, d)
		r := mustReceive(t, s, at(5), len(file))
		ok(t, send(r, file, len(file)/2, 1000))
		ok(t, r.Close())
		r = mustReceive(t, s, at(5), len(file))
		if n > blockBytes && r.Offset() < blockBytes {
			t.Errorf("resumed at %d", r.Offset())
		}
		ok(t, send(r, file, len(file), 1000))
		ok(t, r.Commit())
		expect(t, s, at(5), content)
		expect(t, mustOpen(t, d), at(5), content)
	}
}

func TestCompressedScrub(t *testing.T) {
	file := fileOf(t, compressed(at(5)), []byte("content"))
	for i := range file {
		d, bad := memfs.New(), bytes.Clone(file)
		bad[i] ^= 2
		plant(t, d, filePath(at(5)), bad)
		r, err := mustOpen(t, d).Scrub(at(5))
		if err == nil {
			_, err = io.ReadAll(r)
		}
		is(t, err, ErrCorrupt)
	}
}

// Blocks with valid checksums hold either a valid gzip stream, or a snapshot that is recorded as corrupt.
func FuzzCompressed(f *testing.F) {
	var valid bytes.Buffer
	z := gzip.NewWriter(&valid)
	z.Write([]byte("content"))
	z.Close()
	for n := range valid.Len() + 2 {
		f.Add([]byte(valid.String() + "x")[:n])
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		s := mustOpen(t, memfs.New())
		w, err := s.Create(compressed(at(5)))
		ok(t, err)
		w.gzip = nil
		w.Write(stream)
		ok(t, w.Commit())
		z, invalid := gzip.NewReader(bytes.NewReader(stream))
		if invalid == nil {
			_, invalid = io.Copy(io.Discard, z)
		}
		err = s.Verify(at(5))
		_, _, recorded := s.Latest(1)
		if (err != nil) != (invalid != nil) || errors.Is(recorded, ErrCorrupt) != (invalid != nil) {
			t.Errorf("gzip: %v; Verify: %v; Latest: %v", invalid, err, recorded)
		}
	})
}
