package etcddata

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// logWriter writes a file of etcd's WAL.
type logWriter struct {
	b   []byte
	sum uint32
}

func newLogWriter() *logWriter {
	w := &logWriter{}
	w.record(recordSum, nil)
	return w
}

func number(b []byte, n protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), v)
}

func (w *logWriter) record(kind uint64, data []byte) {
	w.sum = crc32.Update(w.sum, castagnoli, data)
	b := number(number(nil, 1, kind), 2, uint64(w.sum))
	if data != nil {
		b = protowire.AppendBytes(protowire.AppendTag(b, 3, protowire.BytesType), data)
	}
	padding := -len(b) & 7
	frame := uint64(len(b))
	if padding > 0 {
		frame |= uint64(0x80|padding) << 56
	}
	w.b = append(append(binary.LittleEndian.AppendUint64(w.b, frame), b...), make([]byte, padding)...)
}

func (w *logWriter) entry(index uint64, data string) {
	b := number(number(nil, 2, 1), 3, index)
	w.record(recordEntry, protowire.AppendBytes(protowire.AppendTag(b, 4, protowire.BytesType), []byte(data)))
}

// readLog returns the data of the entries after an index.
func readLog(b []byte, after uint64, last bool) (string, error) {
	log := etcdLog{after: after}
	err := log.read(bytes.NewReader(b), int64(len(b)), last)
	var all []string
	for _, e := range log.entries {
		all = append(all, string(e.Data))
	}
	return strings.Join(all, " "), err
}

func TestEtcdLog(t *testing.T) {
	w := newLogWriter()
	for i, data := range []string{"one", "two", "three", "four"} {
		w.entry(uint64(i+1), data)
	}
	w.entry(3, "another") // a new leader's
	whole := bytes.Clone(w.b)
	last := len(w.b)
	w.entry(4, strings.Repeat("torn", 400))
	for _, c := range []struct {
		name  string
		b     []byte
		after uint64
		want  string
	}{
		{"whole", whole, 0, "one two another"},
		{"after 2", whole, 2, "another"},
		{"after all", whole, 3, ""},
		{"zeros at the end", append(bytes.Clone(whole), make([]byte, 4096)...), 0, "one two another"},
		{"a length in part", w.b[:last+3], 0, "one two another"},
		{"a record in part", w.b[:last+100], 0, "one two another"},
		{"a sector not written", append(bytes.Clone(w.b[:1024]), make([]byte, 1200)...), 0, "one two another"},
	} {
		if got, err := readLog(c.b, c.after, true); got != c.want || err != nil {
			t.Errorf("%s: %q, %v, want %q", c.name, got, err, c.want)
		}
	}
	if _, err := readLog(w.b[:last+100], 0, false); err == nil {
		t.Error("a torn record is accepted in a file that is not the last")
	}
	for at := int64(0); at < int64(last); { // corruption must not be mistaken for a torn write
		length := int64(binary.LittleEndian.Uint64(whole[at:]) & 0xffff)
		for i := range length {
			if i == 1 {
				continue // etcd's checksum does not cover a record's type
			}
			b := bytes.Clone(whole)
			b[at+frameBytes+i] ^= 1
			if got, err := readLog(b, 0, true); err == nil && got != "one two another" {
				t.Errorf("byte %d is changed, and read as %q", at+frameBytes+i, got)
			}
		}
		at += frameBytes + (length+7)&^7
	}
	gap := newLogWriter()
	gap.entry(5, "five")
	if _, err := readLog(gap.b, 3, true); err == nil {
		t.Error("a missing entry is not noticed")
	}
}

// TestEtcdLogFiles: the log starts in the file that has the first entry, and none may be missing.
func TestOversizedRecord(t *testing.T) {
	b := binary.LittleEndian.AppendUint64(newLogWriter().b, RecordBytesMax+1)
	err := new(etcdLog).read(bytes.NewReader(b), 1<<40, true)
	if err == nil || !strings.Contains(err.Error(), "more than 128 MiB") {
		t.Error(err)
	}
}

func TestEtcdLogFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd[1]") // as a pattern it would not match itself
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"0000000000000000-0000000000000000.wal", "0000000000000001-0000000000000010.wal",
		"0000000000000002-0000000000000020.wal", "0.tmp"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for after, want := range map[uint64]int{0: 3, 0x0e: 3, 0x0f: 2, 0x1e: 2, 0x1f: 1, 99: 1} {
		if files, err := etcdLogFiles(dir, after); len(files) != want || err != nil {
			t.Errorf("after %d: %q, %v, want %d files", after, files, err, want)
		}
	}
	if err := os.Remove(filepath.Join(dir, "0000000000000001-0000000000000010.wal")); err != nil {
		t.Fatal(err)
	}
	if files, err := etcdLogFiles(dir, 0); err == nil {
		t.Errorf("a missing file is not noticed: %q", files)
	}
	if _, err := etcdLogFiles(t.TempDir(), 0); err == nil {
		t.Error("a missing log is not noticed")
	}
}

func FuzzEtcdLog(f *testing.F) {
	w := newLogWriter()
	w.entry(1, "one")
	w.record(recordState, number(nil, 3, 1))
	w.record(recordSnapshot, number(nil, 1, 1))
	f.Add(w.b, uint64(0), true)
	f.Fuzz(func(t *testing.T, b []byte, after uint64, last bool) { _, _ = readLog(b, after, last) })
}

func FuzzLayout(f *testing.F) {
	f.Add(appendRevision(nil, 7, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		revision, sub, tombstone, err := parseRevision(b)
		if err == nil && !tombstone && !bytes.Equal(appendRevision(nil, revision, sub), b) {
			t.Errorf("%q is read as %d, %d", b, revision, sub)
		}
		_, _ = parseLease(b)
		isV2Request(b)
	})
}
