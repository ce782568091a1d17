package host

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"

	"github.com/balsa-raft/balsa/vfs"
)

// smallFile describes one of the small files in the data folder: identity, epoch, promise, founders. All are
//
//	magic 8 bytes | body | crc32c u32 of all before it
//
// with numbers in little-endian. A file is replaced whole or not at all.
type smallFile struct {
	name      string // in the data folder
	noun      string // with its article, for errors
	magic     string
	bodyBytes int
	varies    bool // bodyBytes is the most that a body has, and not what each has
}

// encode returns the file's content.
func (f *smallFile) encode(body []byte) []byte {
	b := append([]byte(f.magic), body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// decode returns the body of the file's content.
func (f *smallFile) decode(content []byte) (body []byte, err error) {
	bodyBytes := len(content) - len(f.magic) - 4
	if bodyBytes < 0 || bodyBytes != f.bodyBytes && !f.varies || !f.hasMagic(content) {
		return nil, fmt.Errorf("it is not %s file of this version, %w", f.noun, errFormat)
	}
	content, sum := content[:len(content)-4], binary.LittleEndian.Uint32(content[len(content)-4:])
	if crc32.Checksum(content, castagnoli) != sum {
		return nil, errChecksum
	}
	return content[len(f.magic):], nil
}

var (
	errChecksum = errors.New("its checksum is wrong: the file is damaged")
	errFormat   = errors.New("or it is damaged")
)

func (f *smallFile) hasMagic(content []byte) bool {
	return len(content) >= len(f.magic) && string(content[:len(f.magic)]) == f.magic
}

// read returns the body of the file in the data folder dir. The error wraps fs.ErrNotExist if there is no such
// file.
func (f *smallFile) read(fsys vfs.FS, dir string) (body []byte, err error) {
	content, err := f.readContent(fsys, dir)
	if err == nil {
		body, err = f.decode(content)
	}
	if err != nil {
		return nil, f.wrong(dir, err)
	}
	return body, nil
}

// wrong returns the error that says which file is wrong.
func (f *smallFile) wrong(dir string, err error) error {
	return fmt.Errorf("balsa: %s: %w", path.Join(dir, f.name), adviseOn(err))
}

// readContent reads the file. If it is too long, readContent reads one byte too many, so that decode notices.
func (f *smallFile) readContent(fsys vfs.FS, dir string) ([]byte, error) {
	file, err := fsys.Open(path.Join(dir, f.name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	bytesMax := len(f.magic) + f.bodyBytes + 4
	content := make([]byte, min(size, int64(bytesMax)+1))
	if _, err := file.ReadAt(content, 0); err != nil {
		return nil, err
	}
	return content, nil
}

func (f *smallFile) write(fsys vfs.FS, dir string, body []byte) error {
	return writeFile(fsys, dir, f.name, f.encode(body))
}

// writeFile makes or replaces a file, whole or not at all: it is written under another name, synced, and renamed,
// and then its folder is synced.
func writeFile(fsys vfs.FS, dir, file string, content []byte) error {
	name, temp := path.Join(dir, file), path.Join(dir, file+".new")
	if err := fsys.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsys.Create(temp)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(temp, name); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
