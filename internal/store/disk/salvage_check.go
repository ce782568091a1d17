package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// CheckFiles verifies the checksums of all files in use in the directory of a closed disk, and calls visit with each
// file and its error, if any. It only reads.
func CheckFiles(dir string, visit func(name string, err error)) {
	stores, _ := fs.Glob(os.DirFS(dir), storePrefix+"*")
	name := filepath.Join(dir, currentFile)
	b, err := bounded.ReadFile(name, bounded.NoteBytesMax)
	hasTables := func(store string) bool { return len(fileNumbers(filepath.Join(dir, store), tableSuffix)) > 0 }
	if errors.Is(err, fs.ErrNotExist) && !slices.ContainsFunc(stores, hasTables) {
		return
	}
	if err == nil {
		var number uint64
		if number, err = parseCurrent(b); err == nil {
			stores = []string{storePrefix + strconv.FormatUint(number, 10)}
		}
	}
	visit(name, err)
	for _, store := range stores {
		checkStoreFiles(filepath.Join(dir, store), visit)
	}
}

// inspectedFS skips the sync of a file that is open only for reading, which Windows would reject.
type inspectedFS struct{ pebblevfs.FS }

func (i inspectedFS) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	f, err := i.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func checkStoreFiles(dir string, visit func(name string, err error)) {
	manifest, scan, err := readManifest(inspectedFS{pebblevfs.Default}, dir)
	if d := (*corruptionError)(nil); errors.As(err, &d) {
		manifest, err = d.where, errors.New(d.what)
	}
	content, errRead := newestManifest(dir)
	if err == nil {
		err = errRead
	}
	original := slices.Clone(content)
	c := readCatalog(content)
	// A torn last record is normal after a crash, unless a single bit corrects it.
	if err == nil && (scan.corrupt || scan.records == 0 || !slices.Equal(content, original)) {
		err = fmt.Errorf("no valid record at offset %d", scan.end)
	}
	visit(manifest, err)
	var names []string
	for number := range c.tables {
		if !c.obsolete[number] {
			names = append(names, numberedFile(dir, number, tableSuffix))
		}
	}
	for _, number := range c.blobs {
		names = append(names, numberedFile(dir, number, blobSuffix))
	}
	slices.Sort(names)
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			visit(name, fmt.Errorf("it is listed in %s: %w", filepath.Base(manifest), errors.Unwrap(err)))
			continue
		}
		info, err := f.Stat()
		if err == nil {
			err = new(store).VerifyFile(checkpoint.File{Name: info.Name(), Size: info.Size()}, f)
		}
		f.Close()
		visit(name, err)
	}
}
