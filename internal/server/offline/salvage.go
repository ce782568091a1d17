package offline

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// Salvaged is a server's state, as far as it is readable.
type Salvaged struct {
	Store  *kv.Store
	Source string // describes the state that the log was replayed onto
	Losses Losses

	base      raft.Index // the entry after which the replay started
	replayed  int        // entries
	last      recovery.Position
	members   raft.Configuration
	published []kv.MemberAttributes
	corrupt   bool
	found     disk.Salvaged
}

// Close closes the store. It ignores errors, because the store is temporary.
func (s *Salvaged) Close() { _ = s.Store.Close() }

// Keys counts the keys.
func (s *Salvaged) Keys() (int64, error) {
	all, err := s.Store.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	return all.Count, err
}

// Salvage replays the readable log onto each source of state in turn: the store, the snapshots, an empty store, and the
// readable parts of corrupt files. It returns the first result without losses, or else the union of all. With stopAtGap
// it applies no entry after an unreadable one.
func (d *Dir) Salvage(stopAtGap bool) (best *Salvaged, err error) {
	checked, err := d.checkFiles()
	if err != nil {
		return nil, err
	}
	if !checked.Server {
		return nil, fmt.Errorf("%s has no readable keys of a server. If it belongs to an application that embeds "+
			"Balsa, only that application can read it: see balsa.LoadDataDir", d.path)
	}
	log, err := d.readLog()
	if err != nil {
		return nil, err
	}
	defer log.close()
	for _, m := range d.snapshotNames() {
		log.last = max(log.last, m.Index)
	}
	var all []*Salvaged
	defer func() {
		for _, s := range all {
			if s != best || err != nil {
				s.Close()
			}
		}
	}()
	for _, source := range d.sources(checked) {
		s, err := source()
		if errors.Is(err, errUnusable) {
			continue
		}
		if err == nil {
			all, s.corrupt = append(all, s), len(checked.Problems) > 0
			err = d.replay(s, log, stopAtGap)
		}
		if err != nil { // such as a full disk; a worse source must not hide that
			return nil, err
		}
		if s.isFinal(log) {
			return s, nil
		}
	}
	last := slices.MaxFunc(all, func(a, b *Salvaged) int { return cmp.Compare(a.last.Index, b.last.Index) }).last.Index
	for _, s := range all {
		if s.last.Index < last && len(s.Losses.Entries) == 0 && !s.Losses.OpenEnd {
			(&replayer{Salvaged: s}).skip(s.last.Index+1, last)
		}
		if best == nil || len(best.Losses.Summary()) > 0 && s.isBetter(best) {
			best = s
		}
	}
	for _, other := range all {
		if other != best {
			if err := best.merge(other); err != nil {
				return nil, err
			}
		}
	}
	return best, nil
}

// isFinal reports whether no later source can improve on s.
func (s *Salvaged) isFinal(log *serverLog) bool {
	unreadable := s.Losses
	unreadable.OtherLog = false
	switch {
	case len(unreadable.Summary()) > 0:
		return false
	case s.Losses.OtherLog: // a later source might match the log, and then hide that the store has other writes
		return true
	}
	// Without its summary the log may have lost its end unnoticed, and a corrupt store may be ahead of it.
	return log.summarized || !s.corrupt
}

// isBetter prefers fewer lost entries and keys, then more keys, then fewer uncertain ones.
func (s *Salvaged) isBetter(o *Salvaged) bool {
	cost := func(of *Salvaged) []int64 {
		l := of.Losses
		keys, _ := of.Keys()
		lost := int64(len(l.Keys)) + of.found.Missing
		for _, r := range l.Entries {
			lost += int64(r[1]-r[0]) + 1
		}
		if s.missesStart() != o.missesStart() { // the other has the users and revisions, and can get the keys
			return []int64{-min(int64(of.base), 1), -keys, -int64(of.base)}
		}
		return []int64{lost, -keys, int64(len(l.Ranges)), int64(len(l.Uncertain)), int64(len(l.Summary()))}
	}
	if s.Losses.OpenEnd && s.last.Index != o.last.Index { // the log does not show what the earlier one is missing
		return s.last.Index > o.last.Index
	}
	return len(s.Losses.Summary()) == 0 || slices.Compare(cost(s), cost(o)) < 0
}

func (s *Salvaged) missesStart() bool {
	return len(s.Losses.Entries) > 0 && s.Losses.Entries[0][0] == 1
}

// errUnusable marks the error of a source that is too corrupt to start from.
var errUnusable = errors.New("unusable")

// unusable classifies an error as corruption, unless the temporary directory is full.
func unusable(err error) error {
	if oserr.Is(err, syscall.ENOSPC) || errors.Is(err, disk.ErrUnsupportedPebble) {
		return err
	}
	return errUnusable
}

func (d *Dir) sources(checked Checked) (all []func() (*Salvaged, error)) {
	add := func(source func() (*Salvaged, error)) { all = append(all, source) }
	state, _ := datadir.Inspect(readOnly, d.path)
	if len(checked.Problems) == 0 && !state.HasForeignStore() && len(d.glob(datadir.Checkpoints)) > 0 {
		add(d.fromCheckpoint)
	}
	inStore := func(p Problem) bool {
		return strings.HasPrefix(p.Path, d.join(datadir.StoreDir)+string(filepath.Separator))
	}
	if !slices.ContainsFunc(checked.Problems, inStore) && !state.HasForeignStore() {
		add(d.fromStore)
	}
	for _, m := range slices.Backward(d.snapshotNames()) {
		add(func() (*Salvaged, error) { return d.fromSnapshot(m) })
	}
	add(func() (*Salvaged, error) {
		s, err := storeOn(disk.Open(d.diskOptions()))
		return &Salvaged{Store: s, Source: "an empty store"}, err
	})
	for _, dir := range d.glob(datadir.Stores) {
		if state.HasForeignStore() {
			break
		}
		add(func() (*Salvaged, error) { return d.fromFiles(dir, false) })
		add(func() (*Salvaged, error) { return d.fromFiles(dir, true) })
	}
	return all
}

// fromCheckpoint reads a member that may have stopped before it had restored the files that it had received.
func (d *Dir) fromCheckpoint() (*Salvaged, error) {
	s, err := d.openStore()
	if err != nil {
		return nil, unusable(err)
	}
	f, err := node.LoadDataDir(node.Config{Dir: d.path, FS: readOnly}, storemachine.New(s))
	if err != nil {
		s.Close()
		return nil, unusable(err)
	}
	last := recovery.Position{Term: f.LastTerm, Index: f.LastIndex}
	return &Salvaged{Store: s, Source: "the store", last: last}, nil
}

func (d *Dir) fromStore() (*Salvaged, error) { return d.baseOf(d.openStore()) }

// baseOf takes the result of opening a copy of the store.
func (d *Dir) baseOf(s *kv.Store, err error) (*Salvaged, error) {
	if err != nil {
		return nil, unusable(err)
	}
	index, term, _ := s.Applied()
	if index == 0 {
		s.Close()
		return nil, errUnusable
	}
	return &Salvaged{Store: s, Source: "the store", base: index, last: d.positionOf(index, term)}, nil
}

// openState opens a snapshot at the state machine's part.
func openState(snapshots *snapshot.Store, m snapshot.Meta) (*snapshot.Reader, error) {
	r, err := snapshots.Read(m)
	if err == nil {
		if _, err = host.ReadSessionTable(r); err != nil {
			r.Close()
		}
	}
	return r, err
}

func (d *Dir) fromSnapshot(m snapshot.Meta) (*Salvaged, error) {
	snapshots, err := d.snapshots()
	if err != nil {
		return nil, errUnusable
	}
	r, err := openState(snapshots, m)
	if err != nil {
		return nil, errUnusable
	}
	defer r.Close()
	if r.Meta().Small {
		return nil, errUnusable
	}
	s := &Salvaged{Source: d.snapshotName(m), base: m.Index, last: recovery.Position{Term: m.Term, Index: m.Index}}
	d.Progress("reading "+s.Source, 0, r.Size())
	if snapshots.Verify(m) != nil {
		target, err := disk.Open(d.diskOptions())
		if err != nil {
			return nil, err
		}
		var from string
		if s.Store, from, err = kv.SalvageSnapshot(target, cacheBytes, r); err != nil {
			target.Close()
			return nil, unusable(err)
		}
		s.Source = "the readable part of " + s.Source
		s.found = disk.Salvaged{Ranges: [][2]string{{from}}, Metadata: true, Inexact: true, Missing: int64(m.Index)}
		return s, nil
	}
	store, err := storeOn(disk.Open(d.diskOptions()))
	if s.Store = store; err == nil {
		if err = store.RestoreAt(r, m.Index, m.Term); err != nil {
			s.Close()
		}
	}
	return s, err
}

func (d *Dir) fromFiles(dir string, unlisted bool) (*Salvaged, error) {
	target, err := disk.Open(d.diskOptions())
	if err != nil {
		return nil, err
	}
	found, err := disk.Salvage(disk.SalvageOptions{
		Source: dir, Temp: d.diskOptions().Dir, Target: target, Unlisted: unlisted,
		Progress: func(done, total int64) { d.Progress("reading "+dir, done, total) },
	})
	if err == nil && found.Metadata {
		err = dropBrokenUsers(target)
	}
	if err != nil {
		target.Close()
		return nil, err
	}
	store, err := storeOn(target, nil)
	if err != nil {
		return nil, err
	}
	index, term, _ := store.Applied()
	if all := d.snapshotNames(); found.Ahead && len(all) > 0 && all[0].Index > index {
		// The store was synced with each snapshot, unless a newer one was received. So any key may be outdated.
		index, term, found.Ranges = all[0].Index, all[0].Term, [][2]string{{}}
	}
	return &Salvaged{
		Store: store, Source: "the readable parts of store/" + filepath.Base(dir), found: found,
		base: index, last: d.positionOf(index, term),
	}, nil
}

// dropBrokenUsers turns authentication off if the readable users and roles are not a valid set.
func dropBrokenUsers(target kv.Disk) error {
	if _, err := kv.Open(target, 1); err == nil {
		return nil
	}
	batch := kv.DiskBatch{State: target.State()}
	err := target.Notes(func(name string, _ []byte) error {
		if name == "auth" || strings.HasPrefix(name, "user/") || strings.HasPrefix(name, "role/") {
			batch.Notes = append(batch.Notes, kv.DiskNote{Name: name})
		}
		return nil
	})
	return cmp.Or(err, target.Commit(&batch))
}

// positionOf returns the last entry that a store with the given applied index is known to reflect. A metadata-only
// snapshot may be later, if no command came in between.
func (d *Dir) positionOf(index raft.Index, term raft.Term) recovery.Position {
	p := recovery.Position{Term: term, Index: index}
	snapshots, err := d.snapshots()
	if err != nil {
		return p
	}
	for _, m := range snapshots.List(serverGroup) {
		if r, err := openState(snapshots, m); err == nil {
			var synced raft.Index
			err = binary.Read(r, binary.LittleEndian, &synced)
			r.Close()
			refersToStore := err == nil && m.Small && synced == index
			if refersToStore && m.Index > index {
				p = recovery.Position{Term: m.Term, Index: m.Index}
			}
		}
	}
	return p
}

func endOf(g wal.Summary) recovery.Position {
	term, _ := g.Term(g.LastIndex)
	return recovery.Position{Term: cmp.Or(term, g.BaseTerm), Index: g.LastIndex}
}
