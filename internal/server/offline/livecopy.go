package offline

import (
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/disk"
)

// A live copy is a copy of a running member's directory, as "cp -r" makes it. Each file is from another moment, so the
// log may end too early, have a gap, or start after the store ends. It still has a consistent state if a base is
// intact: the store, a full snapshot, or the empty state before entry 1. That state is the base with the entries that
// follow it without a gap. Unlike Salvage, nothing here skips an entry, reads a part of a base, or merges two bases.

// ReadLiveCopy returns the newest consistent state in a live copy. Its losses are only the entries after that state.
// temp is an empty directory, which the caller removes after it has closed the state.
//
// It takes no lock, so the member may be running. A file that changes meanwhile fails its checksums.
//
// An invalid frame before the end of the WAL may be a write that the copy has missed, or corruption that hides most of
// the data. Only with stopAtCorruption does the state end there.
func ReadLiveCopy(dataDir, temp string, stopAtCorruption bool) (*Salvaged, error) {
	d, err := find(dataDir, temp)
	if err != nil {
		return nil, err
	}
	if err := d.checkOwnFiles(); err != nil {
		return nil, err
	}
	log, err := d.readCopiedLog()
	if err != nil {
		return nil, err
	}
	defer log.close()
	s, isOutdated, err := d.newestBase()
	if err != nil {
		return nil, err
	}
	err = d.replay(s, log, true)
	if err == nil {
		err = s.checkReplay(log, isOutdated)
	}
	if err == nil && !log.intact && len(s.Losses.Entries) > 0 && !stopAtCorruption {
		err = fmt.Errorf("the WAL is corrupt before its end, and --skip-hash-check would restore only %d of %d log "+
			"entries", s.last.Index, log.last)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// checkOwnFiles rejects a directory whose faults cannot come from the order of copying.
func (d *Dir) checkOwnFiles() error {
	state, err := datadir.Inspect(readOnly, d.path)
	if err != nil {
		return err
	}
	isOwn := func(segment string) bool { return headerID(segment) == state.Incarnation }
	switch {
	case state.Incarnation == 0:
		return errors.New("the member's identity is unreadable")
	case state.HasForeignStore():
		return errors.New("the store is another member's")
	case !slices.ContainsFunc(d.glob(datadir.LiveSegments), isOwn): // the store alone may lack hours of writes
		return errors.New("the member's WAL is missing")
	case !d.isServer():
		return errors.New("it has no readable keys of a server")
	}
	return d.checkNotApplying()
}

func (d *Dir) readCopiedLog() (*serverLog, error) {
	log, err := d.readLog()
	if err != nil {
		return nil, err
	}
	if log.repairing || len(log.wals) > 1 {
		return nil, errors.Join(errors.New("a repair of the WAL is incomplete"), log.close())
	}
	for _, m := range d.snapshotNames() {
		log.last = max(log.last, m.Index)
	}
	if log.intact {
		return log, nil
	}
	// A summary that is newer than the segments would hide the entries that were compacted in between.
	segments, err := wal.Read(readOnly, d.join(datadir.WALDir), wal.Options{ID: d.incarnation()})
	switch {
	case err == nil:
		log.wals = nil
		log.add(walReader{wal.Summary{Recovered: segments.Group(serverGroup)}, segments.Entries})
		log.intact = true
		log.close = segments.Close
	case !errors.Is(err, wal.ErrCorrupt):
		return nil, err
	case !log.summarized: // nothing would tell which entries a later leader has overwritten
		return nil, errors.New("neither the WAL nor its summary is intact")
	}
	return log, nil
}

// newestBase returns the intact base with the highest index. An older one would reach the same gap in the log, or an
// earlier one. isOutdated means that it stands in for a newer base, which is unreadable.
func (d *Dir) newestBase() (_ *Salvaged, isOutdated bool, _ error) {
	snapshots, err := d.snapshots()
	if err != nil {
		return nil, false, err
	}
	store, isOutdated, err := d.fromCopiedStore()
	if err != nil {
		return nil, false, err
	}
	for _, m := range slices.Backward(snapshots.List(serverGroup)) {
		isNewer := store == nil || m.Index > store.last.Index
		if !isNewer || m.Small || snapshots.Verify(m) != nil {
			continue
		}
		if store != nil {
			store.Close()
		}
		s, err := d.fromSnapshot(m)
		return s, !d.isOnlyCurrentBase(m), err
	}
	if store != nil {
		return store, isOutdated, nil
	}
	empty, err := storeOn(disk.Open(d.diskOptions()))
	return &Salvaged{Store: empty, Source: "an empty store"}, true, err
}

// isOnlyCurrentBase reports whether m is the newest snapshot of a member that has no store, as with the memory
// store of 0.8 and earlier.
func (d *Dir) isOnlyCurrentBase(m snapshot.Meta) bool {
	isNewer := func(other snapshot.Meta) bool { return other.Index > m.Index }
	return len(d.glob(datadir.Stores)) == 0 && !slices.ContainsFunc(d.snapshotNames(), isNewer)
}

// checkReplay rejects a state that is inconsistent, or that may be much older than the copy.
func (s *Salvaged) checkReplay(log *serverLog, isOutdated bool) error {
	lacksEntries := len(s.Losses.Entries) > 0
	switch {
	case s.Losses.OtherLog:
		return errors.New("the WAL is of another history than the store")
	case s.found.Inexact:
		return fmt.Errorf("only %s is left", s.Source)
	case s.last.Index == 0, isOutdated && lacksEntries && s.replayed == 0:
		return errors.New("files of the store or a snapshot are missing or corrupt, and the WAL cannot replace them")
	case log.sealed && lacksEntries:
		return errors.New("the member had stopped, so it has lost entries by corruption")
	}
	return nil
}
