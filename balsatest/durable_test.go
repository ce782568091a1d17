package balsatest

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// durableTable is a table that stores its state in a file, which it rewrites after each batch. Its flags select an
// injected bug.
type durableTable struct {
	*table
	index balsa.Index
	term  balsa.Term
	disk  vfs.FS

	planted bugs
}

type bugs struct {
	twoFiles          bool // state and applied index are in two files
	unsynced          bool // Sync does nothing
	indexFirst        bool // the index of a command is persisted before its effect
	restoreKeepsIndex bool // a Restore does not adopt the applied index
	restoreInSteps    bool // a Restore persists first the applied index, and then the state
	restoreWipes      bool // a Restore starts with an empty state at the old applied index
	lazy              bool // Sync does nothing if nothing was applied
	termless          bool // the applied index has no term
	torn              bool // a file is renamed before its contents are durable
	syncHidesErrors   bool // Sync ignores disk errors
	phantomIndex      bool // an empty disk reports an applied index
	appliedFails      bool // Applied fails
	closeRemoves      bool // it removes its file when it is closed

	dirty bool // for lazy: something was applied
}

// contentsAt is a table's contents with its applied index.
type contentsAt struct {
	contents
	Index balsa.Index
	Term  balsa.Term
}

func openTable(disk vfs.FS, plant func(*bugs)) (*durableTable, error) {
	k := &durableTable{table: newTable(), disk: disk}
	plant(&k.planted)
	if err := disk.MkdirAll("kept"); err != nil {
		return nil, err
	}
	var c contentsAt
	found, err := k.read("kept/state", &c)
	if found && k.planted.twoFiles {
		var at contentsAt
		if _, err = k.read("kept/place", &at); err == nil {
			c.Index, c.Term = at.Index, at.Term
		}
	}
	if found {
		k.values, k.count, k.index, k.term = c.Values, c.Count, c.Index, c.Term
	} else if k.planted.phantomIndex {
		k.index, k.term = 1, 1
	}
	return k, err
}

func (k *durableTable) read(name string, v any) (found bool, err error) {
	f, err := k.disk.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && err != io.EOF {
		return false, err
	}
	return true, json.Unmarshal(b, v)
}

func (k *durableTable) write(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := k.disk.Remove(name + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := k.disk.Create(name + ".new")
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil && !k.planted.torn {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return k.disk.Rename(name+".new", name)
}

func (k *durableTable) save() error {
	c := contentsAt{contents{k.values, k.count}, k.index, k.term}
	if k.planted.twoFiles {
		if err := k.write("kept/place", c); err != nil {
			return err
		}
	}
	return k.write("kept/state", c)
}

func (k *durableTable) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	if k.planted.indexFirst {
		for e := range batch {
			k.index, k.term = e.Index, e.Term
			if err := k.save(); err != nil {
				return err
			}
			e.Reply(k.applyCommand(e.Command))
		}
	} else {
		for e := range batch {
			e.Reply(k.applyCommand(e.Command))
			k.index, k.term = e.Index, e.Term
		}
	}
	if k.planted.lazy {
		k.planted.dirty = true
	}
	return k.save()
}

func (k *durableTable) Snapshot() (func(io.Writer) error, error) {
	c := contentsAt{contents{maps.Clone(k.values), k.count}, k.index, k.term}
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(c) }, nil
}

func (k *durableTable) Restore(r io.Reader) error {
	if k.planted.restoreWipes {
		k.values, k.count = map[string]int{}, 0
		if err := k.save(); err != nil {
			return err
		}
	}
	var c contentsAt
	if err := json.NewDecoder(r).Decode(&c); err != nil {
		return err
	}
	if !k.planted.restoreKeepsIndex {
		k.index, k.term = c.Index, c.Term
	}
	if k.planted.restoreInSteps {
		if err := k.save(); err != nil {
			return err
		}
	}
	k.values, k.count = c.Values, c.Count
	return k.save()
}

func (k *durableTable) Applied() (balsa.Index, balsa.Term, error) {
	switch {
	case k.planted.appliedFails:
		return 0, 0, errors.New("no idea")
	case k.planted.termless:
		return k.index, 0, nil
	}
	return k.index, k.term, nil
}

func (k *durableTable) Sync() error {
	p := &k.planted
	if p.unsynced || p.lazy && !p.dirty {
		return nil
	}
	err := k.disk.SyncDir("kept")
	if p.syncHidesErrors {
		return nil
	}
	if p.lazy {
		p.dirty = false
	}
	return err
}

func (k *durableTable) Close() error {
	if k.planted.closeRemoves && k.index > 0 {
		return k.disk.Remove("kept/state")
	}
	return nil
}

// inMemory returns an in-memory disk for Durable. A crash keeps an arbitrary part of the unsynced writes.
func inMemory[C, R any](open func(disk vfs.FS) (balsa.StateMachine[C, R], error)) func() Disk[C, R] {
	seed := uint64(0)
	return func() Disk[C, R] {
		disk := memfs.New()
		seed++
		r := rand.New(rand.NewPCG(seed, 0))
		return Disk[C, R]{
			Open:  func() (balsa.StateMachine[C, R], error) { return open(disk) },
			Crash: func() { disk = disk.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: r}) },
			FailAt: func(n int) func() bool {
				fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
				disk.SetHook(fault.Hook)
				return fault.Fired
			},
		}
	}
}

func durableTableDisk(plant func(*bugs)) func() Disk[order, string] {
	return inMemory(func(disk vfs.FS) (balsa.StateMachine[order, string], error) { return openTable(disk, plant) })
}

func TestDurableSound(t *testing.T) {
	sound := durableTableDisk(func(*bugs) {})
	o := Options[order, string]{Commands: 100, State: func(m balsa.StateMachine[order, string]) any {
		return m.(*durableTable).sum()
	}}
	Durable(t, sound, randomOrder, o)
	StateMachine(t, createOn(sound), randomOrder, o)
}

// TestLostEntriesReturn: entries that one crash has lost may be back after the next, as when a state machine truncates
// a torn tail without a sync.
func TestLostEntriesReturn(t *testing.T) {
	alternating := func() Disk[order, string] {
		current, other := memfs.New(), memfs.New()
		return Disk[order, string]{
			Open:  func() (balsa.StateMachine[order, string], error) { return openTable(current, func(*bugs) {}) },
			Crash: func() { current, other = other, current },
		}
	}
	crashTwice := check[order, string]{run: func(s *subject[order, string], _ uint64) {
		s.player("a state machine that never crashes").applyTo(s.length, one)
		k := s.durablePlayer(alternating, "a state machine that crashes twice")
		k.run(s.length).crash()
		k.run(1).crash()
		if k.applied != s.length {
			t.Errorf("%d commands are back, want %d", k.applied, s.length)
		}
	}}
	if err := runCheck(crashTwice, createOn(alternating), randomOrder, Options[order, string]{}); err != nil {
		t.Error(err)
	}
}

// indexedRestorer is a durable state machine whose snapshots do not have their log index.
type indexedRestorer struct{ *durableTable }

func (m indexedRestorer) Snapshot() (func(io.Writer) error, error) { return m.table.Snapshot() }

func (m indexedRestorer) Restore(io.Reader) error {
	return errors.New("Restore was called instead of RestoreAt")
}

func (m indexedRestorer) RestoreAt(r io.Reader, i balsa.Index, t balsa.Term) error {
	var c contents
	if err := json.NewDecoder(r).Decode(&c); err != nil {
		return err
	}
	m.values, m.count, m.index, m.term = c.Values, c.Count, i, t
	return m.save()
}

// TestRestorerAt: a state machine that needs a snapshot's index and term receives them, as in Balsa.
func TestRestorerAt(t *testing.T) {
	disk := inMemory(func(disk vfs.FS) (balsa.StateMachine[order, string], error) {
		k, err := openTable(disk, func(*bugs) {})
		return indexedRestorer{k}, err
	})
	o := Options[order, string]{Commands: 100}
	Durable(t, disk, randomOrder, o)
	StateMachine(t, createOn(disk), randomOrder, o)
}

// TestDurablePlanted: each check fails on a state machine with a planted bug.
func TestDurablePlanted(t *testing.T) {
	for _, test := range []struct {
		name, check, want string
		plant             func(p *bugs)
	}{
		{"state and index in two files", "crashes", "Members would diverge", func(p *bugs) { p.twoFiles = true }},
		{"state and index in two files", "operations", "Members would diverge",
			func(p *bugs) { p.twoFiles = true }},
		{"a Sync that does nothing", "crashes", "was synced after", func(p *bugs) { p.unsynced = true }},
		{"a Sync that does nothing", "syncs", "was synced after", func(p *bugs) { p.unsynced = true }},
		{"an applied index that is ahead", "crashes in a batch", "Members would diverge",
			func(p *bugs) { p.indexFirst = true }},
		{"a Restore without the applied index", "restored", "was synced, but reports",
			func(p *bugs) { p.restoreKeepsIndex = true }},
		{"a Restore in steps", "operations", "Members would diverge", func(p *bugs) { p.restoreInSteps = true }},
		{"a Sync that does not sync a Restore", "restored", "was synced, but reports",
			func(p *bugs) { p.lazy = true }},
		{"an index without a term", "crashes", "was never given that entry", func(p *bugs) { p.termless = true }},
		{"a file that is torn", "crashes", "cannot be opened", func(p *bugs) { p.torn = true }},
		{"a Sync that hides errors", "operations", "was synced after", func(p *bugs) { p.syncHidesErrors = true }},
		{"an index on an empty disk", "crashes", "was never given that entry", func(p *bugs) { p.phantomIndex = true }},
		{"a Close that loses something", "crashes", "was synced after", func(p *bugs) { p.closeRemoves = true }},
		{"a Restore that first wipes the state", "crashes in a restore", "Members would diverge",
			func(p *bugs) { p.restoreWipes = true }},
		{"Applied fails", "crashes", "Applied: no idea", func(p *bugs) { p.appliedFails = true }},
	} {
		t.Run(test.name+", "+test.check, func(t *testing.T) {
			expectDurableFailure(t, test.check, test.want, durableTableDisk(test.plant), Options[order, string]{})
		})
	}
}

// TestDurableMistaken: a state machine that does not implement balsa.OnDiskStateMachine fails the test, instead of
// being skipped.
func TestDurableMistaken(t *testing.T) {
	disk := inMemory(func(vfs.FS) (balsa.StateMachine[order, string], error) { return newTable(), nil })
	expectDurableFailure(t, "crashes", "does not implement balsa.OnDiskStateMachine", disk, Options[order, string]{})
	broken := inMemory(func(vfs.FS) (balsa.StateMachine[order, string], error) { return nil, errors.New("no disk") })
	expectDurableFailure(t, "crashes", "on an empty disk cannot be opened: no disk", broken, Options[order, string]{})
}

func expectDurableFailure(t *testing.T, name, want string, disk func() Disk[order, string], o Options[order, string]) {
	t.Helper()
	for _, c := range durableChecks(disk) {
		if c.name == name {
			if err := runCheck(c, createOn(disk), randomOrder, o); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s finds: %v\nwant: %s", name, err, want)
			}
			return
		}
	}
	t.Errorf("there is no check %q", name)
}
