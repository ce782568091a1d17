package kv

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
)

// DurableStore is a Store that keeps its state on disk, and only a part of it in memory. After a restart it resumes
// from the applied index on the disk.
type DurableStore struct{ *Store }

var (
	_ balsa.StateMachine[Command, Response] = DurableStore{}
	_ balsa.OnDiskStateMachine              = DurableStore{}
	_ balsa.OnDemandSnapshotter             = DurableStore{}
	_ balsa.RestorerAt                      = DurableStore{}
	_ io.Closer                             = DurableStore{}
)

// Open opens the store on a disk, and takes ownership of the disk. The store caches the metadata of recently used keys,
// and values that were read, up to cacheBytes.
func Open(disk Disk, cacheBytes int64) (DurableStore, error) {
	s, err := openState(disk, cacheBytes)
	if err != nil {
		return DurableStore{}, fmt.Errorf("kv: open the store: %w", err)
	}
	return DurableStore{newStore(s)}, nil
}

// openState loads the state from a disk.
func openState(disk Disk, cacheBytes int64) (state, error) {
	stored := disk.State()
	s := newState()
	s.current, s.compacted, s.keys.present, s.bytes = stored.Current, stored.Compacted, int(stored.Keys), stored.Bytes
	s.disk = newOnDisk(disk, cacheBytes)
	if err := s.readNotes(disk); err != nil {
		return state{}, err
	}
	if s.disk.unfinished {
		for id := range s.leases.byID {
			s.leases.markChanged(id, s.current+1)
		}
	}
	return s, nil
}

// Applied implements balsa.OnDiskStateMachine. It first writes all applied commands to the disk.
func (s DurableStore) Applied() (balsa.Index, balsa.Term, error) {
	_ = s.disk.writeBacklog() // the store records the error; the disk is consistent without the backlog
	stored := s.disk.disk.State()
	return balsa.Index(stored.Index), balsa.Term(stored.Term), nil
}

// RestoreAt implements balsa.RestorerAt.
func (s DurableStore) RestoreAt(r io.Reader, i balsa.Index, t balsa.Term) error {
	return s.restoreOnDisk(r, i, t)
}

// Sync implements balsa.OnDiskStateMachine.
func (s DurableStore) Sync() error {
	s.mu.RLock()
	d := s.disk
	open := d.acquire()
	s.mu.RUnlock()
	if !open {
		return errClosed
	}
	defer d.release()
	//mutant:skip kv-backlog-not-synced
	//mutant:later kv-backlog-written-after-the-sync
	if err := d.writeBacklog(); err != nil {
		return err
	}
	//mutant:skip kv-store-not-synced
	if err := d.disk.Sync(); err != nil {
		return d.fail(fmt.Errorf("kv: sync the store: %w", err))
	}
	return nil
}

// KeepsAlone implements balsa.OnDemandSnapshotter: log compaction needs no full snapshot.
func (s DurableStore) KeepsAlone() (stateBytes int64, yes bool) { return s.Size(), true }

// Close syncs the store, so that the next start need not reapply commands, and closes the disk once all reads have
// finished. Hashes and Revisions.Each in progress fail at once. Nothing may use the store afterwards.
func (s DurableStore) Close() error {
	s.disk.closing.Store(true)
	if !s.disk.disk.Untouched() && s.disk.failed() == nil { // a rejected start changes no file
		_ = s.Sync() // the store records the error
	}
	s.disk.release()
	<-s.disk.done
	return s.disk.failed()
}
