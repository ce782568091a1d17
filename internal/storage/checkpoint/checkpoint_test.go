package checkpoint

import (
	"bytes"
	"encoding/hex"
	"io"
	"path"
	"reflect"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

func testHeader() *Header {
	return &Header{
		Format: 1, Cluster: 2, Entry: Entry{3, 9, 5}, Applied: 8, AppliedTerm: 4, Sender: 6, Epoch: 7,
		Configuration: []byte("c"), Sessions: []byte("s"), Files: []File{{"a", 2}, {"b", 0}, {"c", 3}},
	}
}

const goldenHeader = "424c5363" + "01" + "82000000" +
	"0100000000000000" + "0200000000000000" + "0300000000000000" + "0900000000000000" + "0500000000000000" +
	"0800000000000000" + "0400000000000000" + "0600000000000000" + "0700000000000000" + "0100000063" + "0100000073" +
	"02000000000000000100000061" + "00000000000000000100000062" + "03000000000000000100000063"

func TestGoldenHeader(t *testing.T) {
	b := testHeader().encode()
	if got := hex.EncodeToString(b); got != goldenHeader {
		t.Errorf("the header is %s", got)
	}
	if h, err := decodeHeader(b); err != nil || !reflect.DeepEqual(h, testHeader()) {
		t.Errorf("decoded %+v, %v", h, err)
	}
}

func TestInvalidHeaders(t *testing.T) {
	for _, files := range [][]File{
		{{"../a", 1}}, {{"a/b", 1}}, {{"/a", 1}}, {{`a\b`, 1}}, {{"..", 1}}, {{"", 1}}, {{"a\x00b", 1}}, {{"c:a", 1}},
		{{strings.Repeat("a", nameBytesMax+1), 1}}, {{"a", -1}}, {{"a", fileBytesMax + 1}}, {{"a", 1}, {"a", 1}},
	} {
		h := testHeader()
		h.Files = files
		if _, err := decodeHeader(h.encode()); err == nil {
			t.Errorf("accepted %+v", files)
		}
	}
	if _, err := headerLength([]byte(magic + "\x01\x01\x00\x00\x10")); err == nil {
		t.Error("accepted a header above headerBytesMax")
	}
}

// anyFiles is a Store that accepts all files.
type anyFiles struct{ Store }

func (anyFiles) CheckpointFormat() uint64           { return 1 }
func (anyFiles) VerifyFile(File, io.ReaderAt) error { return nil }
func (anyFiles) CheckSpace(int64) error             { return nil }

// FuzzReceiver: whatever the header and the chunks are, a complete checkpoint has exactly the stream's bytes, under
// names that stay in their directory.
func FuzzReceiver(f *testing.F) {
	f.Add(testHeader().encode(), []byte("hello"), uint8(3))
	f.Add(testHeader().encode()[:40], []byte("hello"), uint8(200))
	f.Fuzz(func(t *testing.T, header, content []byte, chunk uint8) {
		d, key := Dir{memfs.New(), "d"}, Key{testHeader().Entry, idOf(header)}
		stream := append(bytes.Clone(header), content...)
		if err := d.FS.MkdirAll(d.Path); err != nil {
			t.Fatal(err)
		}
		r, err := d.Receive(key, int64(len(stream)), anyFiles{}, func(*Header) error { return nil })
		for at := 0; err == nil && at < len(stream); at += int(chunk) + 1 {
			from := max(at-1, 0) // chunks may overlap
			err = r.Write(int64(from), stream[from:min(at+int(chunk)+1, len(stream))])
		}
		files, errOpen := d.Open(key.Entry)
		if complete := err == nil && r.Complete() != nil; errOpen != nil || complete != (files != nil) {
			t.Fatalf("complete: %v, opened: %v, %v", complete, files, errOpen)
		}
		if files == nil {
			if bytes.Equal(header, testHeader().encode()) && len(content) == 5 {
				t.Fatalf("rejected a valid stream: %v", err)
			}
			return
		}
		got := bytes.NewBuffer(files.encode())
		for i, file := range files.Files {
			c, err := files.Open(i)
			if err != nil || path.Dir(path.Join("d", file.Name)) != "d" {
				t.Fatalf("%q: %v", file.Name, err)
			}
			got.ReadFrom(io.NewSectionReader(c, 0, file.Size+1))
		}
		if !bytes.Equal(got.Bytes(), stream) {
			t.Fatalf("received %x", got)
		}
	})
}
