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
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// CheckFiles verifies the checksums of all files in use in the directory of a closed disk, and calls visit with each
// file and its error, if any. It only reads. After ErrUnsupportedPebble, other files may be left out.
func CheckFiles(dir string, visit func(name string, err error)) {
	if err := linkedPebble().Salvage; err != nil {
		visit(dir, err)
		return
	}
	stores, _ := fs.Glob(os.DirFS(dir), storePrefix+"*")
	name := filepath.Join(dir, currentFile)
	b, err := bounded.ReadFile(name, bounded.NoteBytesMax)
	hasTables := func(store string) bool {
		return len(fileNumbers(filepath.Join(dir, store), pebblefmt.TableSuffix)) > 0
	}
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
	c, errCatalog := pebblefmt.ReadCatalog(content)
	if errCatalog != nil { // or the files that it lists would count as verified
		err = errCatalog
	}
	// A torn last record is normal after a crash, unless a single bit corrects it.
	if err == nil && (scan.Corrupt || scan.Records == 0 || c.WasCorrected) {
		err = fmt.Errorf("no valid record at offset %d", scan.End)
	}
	visit(manifest, err)
	for _, name := range c.Files() {
		name = filepath.Join(dir, name)
		f, err := os.Open(name)
		if err != nil {
			visit(name, fmt.Errorf("it is listed in %s: %w", filepath.Base(manifest), errors.Unwrap(err)))
			continue
		}
		info, err := f.Stat()
		if err == nil {
			err = decoder().Verify(info.Name(), pebblefmt.File{ReaderAt: f, Size: info.Size()})
		}
		f.Close()
		visit(name, err)
	}
}
