package kv

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
)

var (
	_ balsa.OnDiskStateMachine  = (*Store)(nil)
	_ balsa.OnDemandSnapshotter = (*Store)(nil)
	_ balsa.RestorerAt          = (*Store)(nil)
	_ io.Closer                 = (*Store)(nil)
)

// Open opens the store on a disk, and takes ownership of the disk unless it fails. As in etcd, an empty store is at
// revision 1. The store caches the metadata of recently used keys, and values that were read, up to cacheBytes.
func Open(disk Disk, cacheBytes int64) (*Store, error) {
	stored, err := openState(disk, cacheBytes)
	if err != nil {
		return nil, fmt.Errorf("kv: open the store: %w", err)
	}
	s := &Store{state: stored}
	s.makeVisible()
	s.gauges.update(&s.state)
	return s, nil
}

// openState loads the state from a disk.
func openState(disk Disk, cacheBytes int64) (state, error) {
	stored := disk.State()
	s := newState()
	s.current, s.compacted, s.keyCount, s.bytes = stored.Current, stored.Compacted, int(stored.Keys), stored.Bytes
	s.backend = newBackend(disk, cacheBytes)
	if err := s.readNotes(disk); err != nil {
		return state{}, err
	}
	if s.backend.unfinished {
		for id := range s.leases.byID {
			s.leases.markChanged(id, s.current+1)
		}
	}
	return s, nil
}

// Applied implements balsa.OnDiskStateMachine. It first writes all applied commands to the disk.
func (s *Store) Applied() (balsa.Index, balsa.Term, error) {
	_ = s.backend.writeBacklog() // the store records the error; the disk is consistent without the backlog
	stored := s.backend.disk.State()
	return balsa.Index(stored.Index), balsa.Term(stored.Term), nil
}

// Sync implements balsa.OnDiskStateMachine.
func (s *Store) Sync() error {
	s.mu.RLock()
	d := s.backend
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
func (s *Store) KeepsAlone() (stateBytes int64, yes bool) { return s.Size(), true }

// Close syncs the store, so that the next start need not reapply commands, and closes the disk once all reads have
// finished. Hashes and Revisions.Each in progress fail at once. Nothing may use the store afterwards.
func (s *Store) Close() error {
	s.backend.closing.Store(true)
	if !s.backend.disk.Untouched() && s.backend.failed() == nil { // a rejected start changes no file
		_ = s.Sync() // the store records the error
	}
	s.backend.release()
	<-s.backend.done
	return s.backend.failed()
}
