package disk

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/pagecache"
)

const (
	// The probes after a slow read outlast the pauses between bursts.
	readProbes, readProbeInterval = 15, 200 * time.Millisecond
)

// probeReads keeps measuring the disk after a slow read here or at a peer, until ctx is done. A member that forwards
// its requests hardly reads, so it would otherwise seem to have recovered, and take its clients back.
func (f *dataDir) probeReads(ctx context.Context) {
	for {
		select {
		case <-f.delays.wantsProbes:
		case <-ctx.Done():
			return
		}
		f.probeRead() // at once: until a peer has this figure, its reads count as slow
		for i := 0; i < readProbes && wakeup.Sleep(ctx, readProbeInterval); i++ {
			f.probeRead()
		}
	}
}

// probeRead leaves errors to checkFiles.
func (f *dataDir) probeRead() {
	defer f.delays.reads.start().end()
	file, err := f.files.Open(fspath.Join(f.Dir, currentFile))
	if err != nil {
		return
	}
	defer file.Close()
	pagecache.Drop(file, 0, 0)
	_, _ = file.ReadAt(make([]byte, 1), 0)
}
