package sim

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"maps"
	"sync"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/vfs"
)

// logbook is a ledger that appends its commands to a file, with chained checksums. After a restore, the file starts
// with the whole state. Each planted bug breaks one of these rules.
type logbook struct {
	*ledger
	// mu guards what follows: Sync is called while commands are applied, and while a snapshot is restored.
	mu   sync.Mutex
	disk vfs.FS
	file vfs.File
	end  int64
	crc  uint32

	plantedLogbook
}

type plantedLogbook struct {
	ignoresFull     bool // it ignores ENOSPC from a page write
	ignoresFullSync bool // it ignores ENOSPC from Sync
	keepsPartial    bool // it ignores ENOSPC, and appends after the partially written page
	panics          bool // it panics on ENOSPC
	hidesCause      bool // it reports ENOSPC without wrapping it
	skipsChecksum   bool // it does not verify checksums
	ignoresSyncErr  bool // it ignores any other error from Sync
}

// page is one record of the file.
type page struct {
	Order       order
	Index, Term uint64
	All         *ledger `json:",omitempty"` // the whole state, instead of a command
}

const logbookHead = 8 // length u32 | crc32 u32

func openLogbook(disk vfs.FS, planted plantedLogbook) (balsa.StateMachine[order, string], error) {
	d := &logbook{ledger: newLedger(), disk: disk, plantedLogbook: planted}
	f, err := disk.Open("logbook")
	if errors.Is(err, fs.ErrNotExist) {
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	d.file = f
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && err != io.EOF {
		return nil, err
	}
	for d.readPage(b[d.end:]) {
	}
	return d, f.Truncate(d.end)
}

// readPage reads the page at the start of b, if there is one.
func (d *logbook) readPage(b []byte) bool {
	if len(b) < logbookHead {
		return false
	}
	n := binary.LittleEndian.Uint32(b)
	if n == 0 || uint64(n) > uint64(len(b)-logbookHead) {
		return false
	}
	text := b[logbookHead : logbookHead+n]
	crc := crc32.Update(d.crc, crc32.IEEETable, text)
	if crc != binary.LittleEndian.Uint32(b[4:]) && !d.skipsChecksum {
		return false
	}
	var p page
	if json.Unmarshal(text, &p) != nil {
		return false
	}
	if p.All != nil {
		*d.ledger = *p.All
	} else {
		d.applyOne(balsa.NewEntry[order, string](balsa.Index(p.Index), balsa.Term(p.Term), p.Order, nil))
	}
	d.end, d.crc = d.end+logbookHead+int64(n), crc
	return true
}

// add appends pages with one write.
func (d *logbook) add(pages ...page) (err error) {
	if d.file == nil {
		if d.file, err = d.disk.Create("logbook"); err != nil {
			return d.diskError(err)
		}
	}
	var b []byte
	crc := d.crc
	for _, p := range pages {
		text, err := json.Marshal(p)
		if err != nil {
			return err
		}
		crc = crc32.Update(crc, crc32.IEEETable, text)
		b = binary.LittleEndian.AppendUint32(b, uint32(len(text)))
		b = append(binary.LittleEndian.AppendUint32(b, crc), text...)
	}
	n, err := d.file.WriteAt(b, d.end)
	if errors.Is(err, syscall.ENOSPC) && d.keepsPartial {
		d.end += int64(n)
		return nil
	}
	if err != nil {
		return d.diskError(err)
	}
	d.end, d.crc = d.end+int64(len(b)), crc
	return nil
}

// diskError handles an error from the disk, according to the planted bug.
func (d *logbook) diskError(err error) error {
	switch {
	case !errors.Is(err, syscall.ENOSPC):
	case d.panics:
		panic(err)
	case d.ignoresFull:
		return nil
	case d.hidesCause:
		return fmt.Errorf("the logbook is full: %v", err)
	}
	return fmt.Errorf("the logbook: %w", err)
}

func (d *logbook) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var pages []page
	for e := range batch {
		e.Reply(d.applyOne(e))
		pages = append(pages, page{Order: e.Command, Index: uint64(e.Index), Term: uint64(e.Term)})
	}
	return d.add(pages...)
}

func (d *logbook) Restore(r io.Reader) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.ledger.Restore(r); err != nil {
		return err
	}
	if err := d.disk.Remove("logbook.new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := d.disk.Create("logbook.new")
	if err != nil {
		return err
	}
	d.file, d.end, d.crc = f, 0, 0
	if err := d.add(page{All: d.ledger}); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return d.disk.Rename("logbook.new", "logbook")
}

func (d *logbook) Applied() (balsa.Index, balsa.Term, error) { return d.Index, d.Term, nil }

func (d *logbook) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.file == nil {
		return nil
	}
	err := errors.Join(d.file.Sync(), d.disk.SyncDir("."))
	if full := errors.Is(err, syscall.ENOSPC); d.ignoresFullSync && full || d.ignoresSyncErr && !full {
		return nil
	}
	return err
}

func logbooks(planted plantedLogbook) Machine[order, string] {
	return Machine[order, string]{Command: randomOrder, Model: modelLedger, FindsRot: true,
		State: func(m balsa.StateMachine[order, string]) any {
			l := *m.(*logbook).ledger
			l.Values = maps.Clone(l.Values)
			return l
		},
		Disk: Memory(func(disk vfs.FS) (balsa.StateMachine[order, string], error) {
			return openLogbook(disk, planted)
		}),
	}
}

// TestDiskOfMachine: a state machine that reports disk errors passes, and its disk has been both full and corrupt.
func TestDiskOfMachine(t *testing.T) {
	long.Test(t)
	balsatest.Durable(t, logbooks(plantedLogbook{}).Disk, randomOrder, balsatest.Options[order, string]{Commands: 50})
	for name, m := range map[string]Machine[order, string]{
		"logbook": logbooks(plantedLogbook{}),
		"ledger":  fileLedgers(func(k *fileLedger) { k.checks = true }),
	} {
		m.FindsRot = true
		pass(t, m, Options{})
		var all record.Report
		for seed := uint64(1); seed <= 6; seed++ {
			r, err := m.run(t, Options{Seed: seed, Faults: FaultFull | FaultRot | FaultPower})
			if err != nil {
				t.Fatal(err)
			}
			all.LackedSpace += r.LackedSpace
			all.NoticedRot += r.NoticedRot
			all.Rots += r.Rots
		}
		if all.LackedSpace == 0 || all.Rots == 0 || all.NoticedRot == 0 {
			t.Errorf("%s: %+v", name, all)
		}
	}
}

// TestDiskErrorsOfMachine: a state machine that reports errors passes, and one that hides those of a Sync does not.
func TestDiskErrorsOfMachine(t *testing.T) {
	long.Test(t)
	m := logbooks(plantedLogbook{})
	m.DiskErrors = true
	failed := 0
	for seed := uint64(1); seed <= 6; seed++ {
		r, err := m.run(t, Options{Seed: seed, Faults: FaultDiskError | FaultPower})
		if err != nil {
			t.Fatal(err)
		}
		failed += r.DiskErrorsOfMachines
	}
	if failed == 0 {
		t.Error("no disk has failed")
	}
	m = logbooks(plantedLogbook{ignoresSyncErr: true})
	m.DiskErrors = true
	expect(t, m, "Durable does not hold: ")
}

// TestPlantedOnDisks: each of these state machines mishandles a full or corrupt disk.
func TestPlantedOnDisks(t *testing.T) {
	long.Test(t)
	for _, test := range []struct {
		name, want string
		planted    plantedLogbook
		seed       uint64
	}{
		{"ENOSPC ignored in a write", " does not hold: ", plantedLogbook{ignoresFull: true}, 0},
		{"ENOSPC ignored in Sync", "Durable does not hold: ", plantedLogbook{ignoresFullSync: true}, 5000},
		{"a panic on ENOSPC", "No Panic does not hold: ", plantedLogbook{panics: true}, 0},
		{"pages after a partial page", " does not hold: ", plantedLogbook{keepsPartial: true}, 0},
		{"an error without its cause", "No Error does not hold: ", plantedLogbook{hidesCause: true}, 0},
		{"checksums not verified", " does not hold: ", plantedLogbook{skipsChecksum: true}, 4000},
	} {
		t.Run(test.name, func(t *testing.T) { expectFrom(t, logbooks(test.planted), test.seed, test.want) })
	}
	t.Run("no checksum", func(t *testing.T) {
		m := fileLedgers(func(*fileLedger) {})
		m.FindsRot = true
		expect(t, m, " does not hold: ")
	})
}
