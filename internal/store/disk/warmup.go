package disk

import (
	"os"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/parallel"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

const (
	warmUpFilesMin = 256
	// tableTailBytes usually covers a table's properties and footer.
	tableTailBytes = 4 << 10
)

// warmUp reads into the page cache, in parallel, what Open then reads one file at a time: the inodes, and the end of
// each table. Open reports any error.
func (f *dataDir) warmUp(dir string, names []string) {
	if f.FS != nil || len(names) < warmUpFilesMin {
		return
	}
	_ = parallel.Each(names, func(part []string) error {
		tail := make([]byte, tableTailBytes)
		for _, name := range part {
			warmUpFile(fspath.Join(dir, name), tail)
		}
		return nil
	})
}

func warmUpFile(name string, tail []byte) {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || !strings.HasSuffix(name, pebblefmt.TableSuffix) {
		return
	}
	if file, err := os.Open(name); err == nil {
		offset := max(0, info.Size()-tableTailBytes)
		if _, ok := readBlocking(file.Fd(), tail, offset); !ok {
			_, _ = file.ReadAt(tail, offset)
		}
		file.Close()
	}
}
