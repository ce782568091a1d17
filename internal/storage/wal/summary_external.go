package wal

import (
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// With Options.OwnDisk, Options.Summary is on another disk, where even a write to the page cache can block. So the log
// keeps two summaries:
//
//   - The local one is in the log's directory, and gets a record after each batch. It covers the loss of segments.
//   - The external one is Options.Summary. It covers the loss of the log's disk, so a change of a term, a vote or a
//     configuration still waits for it. SyncSummary brings the ends of the logs up to date.
//
// The external summary may be several segments behind. Its records therefore name no last segment, and without the
// local one Salvage treats the ends of the logs as unknown.

const (
	// localSummaryName is a temporary name, so an Open that would leave the file stale removes it, in every release.
	localSummaryName = segmentPrefix + "summary" + tempSuffix
	// unknownSegment is above all segments, so in every release Salvage takes none for the last one.
	unknownSegment = math.MaxUint64
	// externalLagMax bounds the frames that the external summary lacks. Otherwise a Successor could reuse positions.
	externalLagMax = positionLeap / 2
)

// externalSummary writes the external summary. It does nothing without a name.
type externalSummary struct {
	position atomic.Uint64 // of the last record

	mu sync.Mutex // guards the following fields; held during I/O
	summaryFile
	groups map[raft.GroupID]externalGroup
	err    error // after a failed fsync, groups has votes that may not be durable
}

// externalGroup identifies a group's last record in the external summary.
type externalGroup struct {
	summarized
	last raft.Index
}

// SyncSummary brings Options.Summary up to date. With Options.OwnDisk, call it every few seconds, from a goroutine that
// may wait for that file's disk. A failure stops the log.
func (l *Log) SyncSummary() error {
	if l.external.lag() == 0 {
		return nil
	}
	return l.external.sync()
}

// lag returns the number of frames that the file lacks.
func (x *externalSummary) lag() uint64 {
	position := x.position.Load() // first, or it could exceed the log's
	return x.log.Position() - position
}

// sync makes the current state of all groups durable.
func (x *externalSummary) sync() error { return x.do(x.update) }

// do runs write under the lock. A failure is final, and stops the log.
func (x *externalSummary) do(write func() error) error {
	if x.name == "" {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.err == nil {
		x.err = write()
	}
	if x.err != nil {
		return x.log.fail(x.err)
	}
	return nil
}

func (x *externalSummary) update() error {
	if x.file == nil {
		return x.rewrite()
	}
	position := x.encodeChanges()
	if x.isFull() {
		return x.rewrite()
	}
	defer x.position.Store(position)
	return x.writeRecord(true)
}

func (x *externalSummary) rewrite() error {
	//mutant:later wal-external-rewrite-omits-groups
	x.groups = map[raft.GroupID]externalGroup{}
	position := x.encodeChanges()
	defer x.position.Store(position)
	return x.replace(summaryOf(x.log.id, x.buf))
}

// encodeChanges builds a record of the groups that have changed since the last one, and returns its position.
func (x *externalSummary) encodeChanges() (position uint64) {
	l := x.log
	l.mu.RLock()
	defer l.mu.RUnlock()
	//mutant:replace l.Position() x.position.Load() wal-external-position-one-record-behind
	x.buf = beginSummaryRecord(x.buf[:0], l.Position(), unknownSegment, false)
	for _, g := range l.order {
		//mutant:replace g.last g.first wal-external-summary-misses-appends
		now := externalGroup{g.summarizedAt(0), g.last}
		if x.groups[g.id] != now {
			x.buf, x.groups[g.id] = appendSummary(x.buf, g.state(), true), now
		}
	}
	if len(x.groups) > len(l.order) {
		x.encodeRemovals()
	}
	return l.Position()
}

func (x *externalSummary) encodeRemovals() {
	for _, id := range slices.Sorted(maps.Keys(x.groups)) {
		if x.log.groups[id] == nil {
			x.buf = appendSummary(x.buf, newGroup(id).state(), true)
			delete(x.groups, id)
		}
	}
}

// repair rewrites the file if it is missing or, with read, corrupt.
func (x *externalSummary) repair(read bool) error {
	var errRead error // does not stop the log
	err := x.do(func() error {
		var replace bool
		//mutant:replace x.position.Load() x.log.Position() wal-lagging-summary-taken-for-corrupt
		replace, errRead = x.scrub(read, x.position.Load())
		if !replace {
			return nil
		}
		return x.rewrite()
	})
	return errors.Join(errRead, err)
}

// shutdown updates and closes the file. It also updates it after a failure of the log's disk, which may have lost
// acknowledged frames.
func (x *externalSummary) shutdown(seal bool) (err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	writable := x.file != nil && x.err == nil
	//mutant:later wal-external-summary-sealed-before-the-update
	if writable && x.lag() > 0 {
		err = x.update()
	}
	if writable && seal && err == nil {
		err = x.seal()
	}
	x.err = ErrClosed
	return errors.Join(err, x.close())
}

// readSummaries reads o.Summary. If that is an external summary, the local one in dir completes it.
func readSummaries(fsys vfs.FS, dir string, o Options) (summary, error) {
	s, err := readSummary(fsys, o.Summary, o.ID)
	if err != nil || s.segment != unknownSegment {
		return s, err
	}
	local, err := readSummary(fsys, fspath.Join(dir, localSummaryName), o.ID)
	if local.position > s.position {
		//mutant:replace local.position s.position wal-local-position-ignored
		s.groups, s.position = local.groups, local.position
	}
	//mutant:replace local.intact s.intact wal-corrupt-local-summary-trusted
	if local.intact {
		s.segment = local.segment
	}
	return s, err
}
