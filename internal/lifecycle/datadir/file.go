package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// File describes a checksummed metadata file. Its content is
//
//	magic 8 bytes | body | crc32c u32 of all before it
//
// with numbers in little-endian. A file is replaced atomically.
type File struct {
	Name      string // in the data directory
	Noun      string // with its article, for errors
	Magic     string
	BodyBytes int
	Varies    bool // BodyBytes is the maximum size of the body, not the exact one
	// Mirror is the directory of its copy, relative to its own directory; empty: no copy. The table sets it.
	Mirror string

	copySuffix string // follows Name in the name of the copy
}

// Encode returns the content of the file with the given body.
func (f *File) Encode(body []byte) []byte {
	b := append([]byte(f.Magic), body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// decode returns the body of the file's content.
func (f *File) decode(content []byte) (body []byte, err error) {
	bodyBytes := len(content) - len(f.Magic) - 4
	hasValidSize := bodyBytes >= 0 && (bodyBytes == f.BodyBytes || f.Varies)
	if !hasValidSize || !f.hasMagic(content) {
		return nil, errorf("it is not %s file of this version, %w", f.Noun, errFormat)
	}
	content, sum := content[:len(content)-4], binary.LittleEndian.Uint32(content[len(content)-4:])
	//mutant:false marker-checksum-ignored
	if crc32.Checksum(content, castagnoli) != sum {
		return nil, ErrChecksum
	}
	return content[len(f.Magic):], nil
}

var (
	// ErrChecksum is wrapped by the error for a file whose checksum does not match.
	ErrChecksum = errors.New("checksum mismatch: the file is corrupt")
	errFormat   = errors.New("or it is corrupt")
)

func (f *File) hasMagic(content []byte) bool {
	return len(content) >= len(f.Magic) && string(content[:len(f.Magic)]) == f.Magic
}

// Read returns the body of the file in dir. The error wraps fs.ErrNotExist if there is no such file.
func (f *File) Read(fsys vfs.FS, dir string) (body []byte, err error) {
	content, err := f.ReadContent(fsys, dir)
	if err == nil {
		body, err = f.decode(content)
	}
	if err != nil {
		return nil, f.WrapError(dir, err)
	}
	return body, nil
}

// WrapError adds the file's path to err, and advice if the file is corrupt.
func (f *File) WrapError(dir string, err error) error {
	if errors.Is(err, ErrChecksum) || errors.Is(err, errFormat) {
		err = AdviseOnCorrupt(err)
	}
	return errorf("balsa: %s: %w", fspath.Join(dir, f.Name), err)
}

// readIn reads the file in dir. If the file is too long it reads one extra byte, so that decode rejects it.
// A bad sector reads as zeros, so the file counts as corrupt, and its copy replaces it.
func (f *File) readIn(fsys vfs.FS, dir string) ([]byte, error) {
	if checked, ok := fsys.(*checkedFS); ok { // it would take the bad sector for a failure of the whole operation
		content, err := f.readIn(checked.FS, dir)
		return content, checked.note(err)
	}
	file, err := badsector.Zeroed(fsys, nil).Open(fspath.Join(dir, f.Name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	bytesMax := len(f.Magic) + f.BodyBytes + 4
	content := make([]byte, min(size, int64(bytesMax)+1))
	if _, err := file.ReadAt(content, 0); err != nil {
		return nil, err
	}
	return content, nil
}

// Write durably replaces the file in dir.
func (f *File) Write(fsys vfs.FS, dir string, body []byte) error {
	//mutant:later 2 mirror-dropped-after-the-write
	if err := f.Unmirror(fsys, dir); err != nil {
		return err
	}
	content := bytes.NewReader(f.Encode(body))
	if err := WriteFile(fsys, fspath.Join(dir, f.Name), content); err != nil || f.Mirror == "" {
		return err
	}
	return f.writeCopy(fsys, dir, f.Encode(body))
}

// WriteFile creates or replaces a file atomically: write to a temporary file, fsync, rename, fsync the directory.
func WriteFile(fsys vfs.FS, name string, content io.Reader) error {
	return writeFile(fsys, name, func(string) io.Reader { return content })
}

// writeFile is WriteFile for content that depends on the temporary file.
func writeFile(fsys vfs.FS, name string, content func(temp string) io.Reader) error {
	temp := name + ".new"
	if err := fsys.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsys.Create(temp)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), content(temp))
	if err == nil {
		//mutant:skip marker-file-not-synced
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return err
	}
	//mutant:earlier 3 file-renamed-before-its-sync
	if err := fsys.Rename(temp, name); err != nil {
		return err
	}
	//mutant:nil marker-name-not-synced
	return fsys.SyncDir(fspath.Dir(name))
}
