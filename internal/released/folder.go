package released

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"testing"
)

// Folder unpacks a folder that the release has left, and returns its path.
func (r Release) Folder(t testing.TB, name string) string {
	t.Helper()
	packed, err := files.ReadFile(path.Join("testdata", r.Name, name+".tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	return Unpack(t, packed)
}

// Unpack unpacks a tar archive that gzip has compressed, and returns its folder.
func Unpack(t testing.TB, packed []byte) string {
	t.Helper()
	dir := t.TempDir()
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = unpack(z, dir)
	}
	if err != nil {
		t.Fatalf("unpack: %v", err)
	}
	return dir
}

// unpack writes the files and folders of a tar archive into dir.
func unpack(archive io.Reader, dir string) error {
	for files := tar.NewReader(archive); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := filepath.Join(dir, filepath.FromSlash(h.Name))
		switch h.Typeflag {
		case tar.TypeDir:
			err = os.MkdirAll(name, 0o700)
		case tar.TypeReg:
			err = unpackFile(files, name, h.FileInfo().Mode().Perm())
		}
		if err != nil {
			return err
		}
	}
}

func unpackFile(r io.Reader, name string, mode os.FileMode) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Close())
}

// RecordFolder packs a folder that the release leaves.
func RecordFolder(t testing.TB, name, dir string) {
	t.Helper()
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // it fails only for a level that does not exist
	w := tar.NewWriter(z)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	Record(t, name+".tar.gz", packed.String())
}
