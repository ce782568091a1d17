package kv

import (
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
)

// DurableStore is a Store that has its state on a disk, and only a part of it in memory. At a start it goes on from
// there, with the commands that came later.
type DurableStore struct{ *Store }

var (
	_ balsa.StateMachine[Command, Response] = DurableStore{}
	_ balsa.Durable                         = DurableStore{}
	_ balsa.SoleKeeper                      = DurableStore{}
	_ balsa.RestorerAt                      = DurableStore{}
)

// Open opens the store on a disk, which belongs to the store from then on. The metadata of recently used keys, and
// the values that were read, are kept in memory, up to cacheBytes.
func Open(disk Disk, cacheBytes int64) (DurableStore, error) {
	s, err := openState(disk, cacheBytes)
	if err != nil {
		return DurableStore{}, fmt.Errorf("kv: open the store: %w", err)
	}
	return DurableStore{newStore(s)}, nil
}

// openState returns the state that a disk has.
func openState(disk Disk, cacheBytes int64) (state, error) {
	on := disk.State()
	s := newState()
	s.current, s.compacted, s.keys.present, s.bytes = on.Current, on.Compacted, int(on.Keys), on.Bytes
	s.disk = newOnDisk(disk, cacheBytes)
	if err := s.readNotes(disk); err != nil {
		return state{}, err
	}
	if s.disk.unfinished {
		for id := range s.leases.byID {
			s.leases.moved(id, s.current+1)
		}
	}
	return s, nil
}

// Applied implements balsa.Durable. When it returns, the disk has all commands that were applied.
func (s DurableStore) Applied() (balsa.Index, balsa.Term, error) {
	_ = s.disk.writeBacklog() // the store keeps the error, and the disk's state is right without the backlog
	on := s.disk.disk.State()
	return balsa.Index(on.Index), balsa.Term(on.Term), nil
}

// RestoreAt implements balsa.RestorerAt.
func (s DurableStore) RestoreAt(r io.Reader, i balsa.Index, t balsa.Term) error {
	return s.restoreOnDisk(r, i, t)
}

// Sync implements balsa.Durable.
func (s DurableStore) Sync() error {
	s.mu.RLock()
	d := s.disk
	open := d.hold()
	s.mu.RUnlock()
	if !open {
		return errClosed
	}
	defer d.release()
	//mutant:skip kv-backlog-not-synced
	if err := d.writeBacklog(); err != nil {
		return err
	}
	//mutant:skip kv-store-not-synced
	if err := d.disk.Sync(); err != nil {
		return d.fail(fmt.Errorf("kv: sync the store: %w", err))
	}
	return nil
}

// KeepsAlone implements balsa.SoleKeeper. As long as members may go back to a release that has its keys in memory, they
// need whole snapshots.
func (s DurableStore) KeepsAlone() (stateBytes int64, yes bool) { return s.Size(), s.Level() > 1 }

// Close closes the disk once all reads have ended. Hashes and Revisions.Each fail at once. Nothing may use the store
// after that. It is synced before, so that the next start need not apply commands again.
func (s DurableStore) Close() error {
	s.disk.closing.Store(true)
	d, ok := s.disk.disk.(interface{ Untouched() bool })
	if untouched := ok && d.Untouched(); !untouched && s.disk.failed() == nil { // a rejected start changes no file
		_ = s.Sync() // the error is kept
	}
	s.disk.release()
	<-s.disk.done
	return s.disk.failed()
}
