package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/vfs"
)

// order is a command of the ledgers.
type order struct {
	Op    string
	Key   string
	Value int
}

func randomOrder(r *rand.Rand) order {
	ops := []string{"set", "add", "delete", "poorest", "sum"}
	return order{ops[r.IntN(len(ops))], string(rune('a' + r.IntN(6))), r.IntN(50)}
}

// ledger is a correct state machine. Each planted variant breaks one rule.
type ledger struct {
	Values map[string]int
	Count  int
	Index  balsa.Index
	Term   balsa.Term
}

func newLedger() *ledger { return &ledger{Values: map[string]int{}} }

func (l *ledger) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	for e := range batch {
		e.Reply(l.applyOne(e))
	}
	return nil
}

func (l *ledger) applyOne(e balsa.Entry[order, string]) string {
	l.Index, l.Term = e.Index, e.Term
	l.Count++
	o := e.Command
	switch o.Op {
	case "set":
		l.Values[o.Key] = o.Value
	case "add":
		l.Values[o.Key] += o.Value
	case "delete":
		delete(l.Values, o.Key)
	case "poorest": // halves the smallest value; the first key wins a tie
		if len(l.Values) > 0 {
			poorest := slices.MinFunc(slices.Sorted(maps.Keys(l.Values)),
				func(a, b string) int { return l.Values[a] - l.Values[b] })
			l.Values[poorest] /= 2
			return poorest
		}
	case "sum":
		sum := 0
		for _, v := range l.Values {
			sum += v
		}
		return fmt.Sprint(sum, " after ", l.Count)
	}
	return fmt.Sprint(l.Values[o.Key])
}

func (l *ledger) Snapshot() (func(io.Writer) error, error) {
	b, err := json.Marshal(l)
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}, err
}

func (l *ledger) Restore(r io.Reader) error {
	*l = ledger{}
	return json.NewDecoder(r).Decode(l)
}

// planted is a ledger with some methods replaced.
type planted struct {
	*ledger
	applyOne func(l *ledger, e balsa.Entry[order, string]) string
	apply    func(l *ledger, batch iter.Seq[balsa.Entry[order, string]]) error
	snapshot func(l *ledger) (func(io.Writer) error, error)
	restore  func(l *ledger, r io.Reader) error
}

func (p *planted) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	switch {
	case p.apply != nil:
		return p.apply(p.ledger, batch)
	case p.applyOne != nil:
		for e := range batch {
			e.Reply(p.applyOne(p.ledger, e))
		}
		return nil
	}
	return p.ledger.Apply(batch)
}

func (p *planted) Snapshot() (func(io.Writer) error, error) {
	if p.snapshot != nil {
		return p.snapshot(p.ledger)
	}
	return p.ledger.Snapshot()
}

func (p *planted) Restore(r io.Reader) error {
	if p.restore != nil {
		return p.restore(p.ledger, r)
	}
	return p.ledger.Restore(r)
}

func ledgers(plant func(p *planted)) Machine[order, string] {
	return Machine[order, string]{Command: randomOrder, New: func() balsa.StateMachine[order, string] {
		p := &planted{ledger: newLedger()}
		if plant != nil {
			plant(p)
		}
		return p
	}}
}

// modelLedger is a correct ledger too, so any difference from it is a bug in the state machine under test.
func modelLedger() func(balsa.Entry[order, string]) string { return newLedger().applyOne }

// pass runs some seeds, or as many as -sim.seeds says, none of which may fail.
func pass[C, R any](t *testing.T, m Machine[C, R], o Options) {
	t.Helper()
	if err := find(t, m, o, searchFlags{seeds: max(4, flags.seeds)}); err != nil {
		t.Fatal(err)
	}
}

// TestMachine: a correct state machine passes, with all checks enabled.
func TestMachine(t *testing.T) {
	long.Sweep(t)
	m := ledgers(nil)
	pass(t, m, Options{})
	m.Model, m.SameBytes = modelLedger, true
	m.State = func(m balsa.StateMachine[order, string]) any {
		l := *m.(*planted).ledger
		l.Values = maps.Clone(l.Values)
		return l
	}
	pass(t, m, Options{Seed: 1000})
}

// entryNumber matches the part of a failure's message that varies between seeds.
var entryNumber = regexp.MustCompile(`entry \d+`)

// expect runs seeds until one fails, and checks that it fails for this reason.
func expect[C, R any](t *testing.T, m Machine[C, R], wants ...string) {
	t.Helper()
	expectFrom(t, m, 0, wants...)
}

// expectFrom is expect, starting at a seed from which a rare failure is found sooner.
func expectFrom[C, R any](t *testing.T, m Machine[C, R], seed uint64, wants ...string) {
	t.Helper()
	start := time.Now()
	err := find(t, m, Options{Seed: seed}, searchFlags{seeds: seedsMax}) // a fixed count, even on a slow host
	if err == nil {
		t.Fatal("nothing was found")
	}
	t.Logf("within %v: %v", time.Since(start), err)
	v := (*record.Violation)(nil)
	if !errors.As(err, &v) {
		t.Fatalf("not a violation: %v", err)
	}
	text := v.Error() + v.Stack + err.Error() // the summary wraps lines
	for _, want := range append(wants, "again: go test -run '^"+strings.Split(t.Name(), "/")[0]) {
		if !strings.Contains(text, want) && !strings.Contains(entryNumber.ReplaceAllString(text, "entry N"), want) {
			t.Errorf("the error does not contain %q: %v", want, err)
		}
	}
	first := fmt.Sprintf("seed %d: %s does not hold, at ", v.Seed, v.Property)
	if !strings.HasPrefix(err.Error(), first) && !strings.HasPrefix(err.Error(), "sim: seed ") {
		t.Errorf("the error does not start with the summary: %v", err)
	}
}

// ofReference is the rest of the message for a failure of the reference state machine.
const ofReference = " does not hold: the state machine that applies all commands one by one: Apply of entry N, {Op:sum"

// TestPlanted: each of these breaks one rule.
func TestPlanted(t *testing.T) {
	long.Test(t)
	// Like map order, it differs between members and between runs of one seed. But the test is repeatable.
	mapOrder := rand.New(rand.NewPCG(1, 2))
	for _, test := range []struct {
		name, want string
		plant      func(p *planted)
	}{
		{"a map that Apply iterates", "Same Answers does not hold: ", func(p *planted) {
			p.applyOne = func(l *ledger, e balsa.Entry[order, string]) string {
				if e.Command.Op != "poorest" || len(l.Values) == 0 {
					return l.applyOne(e)
				}
				l.Index, l.Term = e.Index, e.Term
				l.Count++
				poorest, keys := "", slices.Sorted(maps.Keys(l.Values))
				for _, i := range mapOrder.Perm(len(keys)) {
					if k := keys[i]; poorest == "" || l.Values[k] < l.Values[poorest] {
						poorest = k
					}
				}
				l.Values[poorest] /= 2
				return poorest
			}
		}},
		{"a snapshot that shares memory", "Same Answers does not hold: ", func(p *planted) {
			p.snapshot = func(l *ledger) (func(io.Writer) error, error) {
				pinned := *l // shares the map
				return func(w io.Writer) error { return json.NewEncoder(w).Encode(pinned) }, nil
			}
		}},
		{"a Restore that does not clear", "Same Answers does not hold: ", func(p *planted) {
			// Unmarshal merges into the existing map.
			p.restore = func(l *ledger, r io.Reader) error { return json.NewDecoder(r).Decode(l) }
		}},
		{"a field that is not in the snapshot", "Same Answers does not hold: ", func(p *planted) {
			p.snapshot = func(l *ledger) (func(io.Writer) error, error) {
				pinned := *l
				pinned.Count = 0
				b, err := json.Marshal(pinned)
				return func(w io.Writer) error { _, err := w.Write(b); return err }, err
			}
		}},
		{"time.Now in Apply", "Same Answers does not hold: ", func(p *planted) {
			start := time.Time{}
			p.applyOne = func(l *ledger, e balsa.Entry[order, string]) string {
				if start.IsZero() {
					start = time.Now()
				}
				// Values expire by the member's own clock, in steps so large that the test's real running time does not
				// matter.
				if e.Command.Op == "set" && time.Now().Unix()%2 == 0 {
					return "too late"
				}
				return l.applyOne(e)
			}
		}},
		{"a reply that depends on the batch", "Same Answers does not hold: ", func(p *planted) {
			p.apply = func(l *ledger, batch iter.Seq[balsa.Entry[order, string]]) error {
				n := 0
				for e := range batch {
					n++
					e.Reply(fmt.Sprint(l.applyOne(e), n))
				}
				return nil
			}
		}},
		{"a panic", "No Panic" + ofReference, func(p *planted) {
			p.applyOne = func(l *ledger, e balsa.Entry[order, string]) string {
				if l.Count > 30 && e.Command.Op == "sum" {
					panic("no more")
				}
				return l.applyOne(e)
			}
		}},
		{"an error of Apply", "No Error" + ofReference, func(p *planted) {
			p.apply = func(l *ledger, batch iter.Seq[balsa.Entry[order, string]]) error {
				for e := range batch {
					if l.Count > 30 && e.Command.Op == "sum" {
						return errors.New("not that one")
					}
					e.Reply(l.applyOne(e))
				}
				return nil
			}
		}},
		{"a batch that is left", "Apply returned before the end", func(p *planted) {
			p.apply = func(l *ledger, batch iter.Seq[balsa.Entry[order, string]]) error {
				for e := range batch {
					e.Reply(l.applyOne(e))
					if l.Count%20 == 0 {
						return nil
					}
				}
				return nil
			}
		}},
		{"a batch that is not looked at", "it did not iterate over its batch", func(p *planted) {
			p.apply = func(l *ledger, batch iter.Seq[balsa.Entry[order, string]]) error {
				if l.Count > 30 {
					return nil
				}
				return l.Apply(batch)
			}
		}},
		{"an error of Snapshot", "Snapshot: not now", func(p *planted) {
			p.snapshot = func(l *ledger) (func(io.Writer) error, error) { return nil, errors.New("not now") }
		}},
		{"an error of a snapshot's function", "the function returned by Snapshot: not now", func(p *planted) {
			p.snapshot = func(l *ledger) (func(io.Writer) error, error) {
				return func(io.Writer) error { return errors.New("not now") }, nil
			}
		}},
		{"an error of Restore", "Restore: not now", func(p *planted) {
			p.restore = func(l *ledger, r io.Reader) error { return errors.New("not now") }
		}},
	} {
		t.Run(test.name, func(t *testing.T) { expect(t, ledgers(test.plant), test.want) })
	}
}

// fileLedger is a durable ledger that stores itself in a file, with optional planted bugs.
type fileLedger struct {
	*ledger
	disk vfs.FS

	indexApart bool // the applied index is in a separate file, which is synced immediately
	lazy       bool // Sync does nothing
	staleIndex bool // Restore leaves the applied index as it was
	ahead      bool // Applied reports more than it was given
	checks     bool // the file starts with a checksum, which is verified
}

func write(disk vfs.FS, name string, v any, sync bool) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := disk.Remove(name + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := disk.Create(name + ".new")
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(b, 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := disk.Rename(name+".new", name); err != nil || !sync {
		return err
	}
	return disk.SyncDir(".")
}

func read(disk vfs.FS, name string, v any) error {
	f, err := disk.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	return json.NewDecoder(io.NewSectionReader(f, 0, size)).Decode(v)
}

func (k *fileLedger) Apply(batch iter.Seq[balsa.Entry[order, string]]) error {
	for e := range batch {
		e.Reply(k.applyOne(e))
	}
	return k.save()
}

func (k *fileLedger) save() error {
	if k.indexApart {
		if err := write(k.disk, "place", [2]uint64{uint64(k.Index), uint64(k.Term)}, true); err != nil {
			return err
		}
	}
	return write(k.disk, "ledger", k.contents(), false)
}

// contents returns what is written to the file.
func (k *fileLedger) contents() any {
	if !k.checks {
		return k.ledger
	}
	b, _ := json.Marshal(k.ledger)
	return checksummed{crc32.ChecksumIEEE(b), b}
}

// checksummed is a ledger with its checksum.
type checksummed struct {
	Sum    uint32
	Ledger json.RawMessage
}

func (k *fileLedger) load() error {
	if !k.checks {
		return read(k.disk, "ledger", k.ledger)
	}
	var s checksummed
	if err := read(k.disk, "ledger", &s); err != nil || s.Ledger == nil {
		return err
	}
	if crc32.ChecksumIEEE(s.Ledger) != s.Sum {
		return errors.New("the ledger is corrupt")
	}
	return json.Unmarshal(s.Ledger, k.ledger)
}

func (k *fileLedger) Restore(r io.Reader) error {
	was := *k.ledger
	if err := k.ledger.Restore(r); err != nil {
		return err
	}
	if k.staleIndex {
		k.Index, k.Term = was.Index, was.Term
	}
	return k.save()
}

func (k *fileLedger) Applied() (balsa.Index, balsa.Term, error) {
	applied := [2]uint64{uint64(k.Index), uint64(k.Term)}
	if k.indexApart {
		if err := read(k.disk, "place", &applied); err != nil {
			return 0, 0, err
		}
	}
	if k.ahead && k.Index > 0 {
		applied[0] += 1000
	}
	return balsa.Index(applied[0]), balsa.Term(applied[1]), nil
}

func (k *fileLedger) Sync() error {
	if k.lazy {
		return nil
	}
	return k.disk.SyncDir(".")
}

func fileLedgers(plant func(k *fileLedger)) Machine[order, string] {
	open := func(disk vfs.FS) (balsa.StateMachine[order, string], error) {
		k := &fileLedger{ledger: newLedger(), disk: disk}
		plant(k)
		return k, k.load()
	}
	return Machine[order, string]{Command: randomOrder, Disk: Memory(open)}
}

// TestDurableMachine: a durable state machine passes, too.
func TestDurableMachine(t *testing.T) {
	long.Test(t)
	m := fileLedgers(func(*fileLedger) {})
	m.Model = modelLedger
	pass(t, m, Options{})

	crashes, disk := 0, m.Disk
	m.Disk = func() balsatest.Disk[order, string] {
		d := disk()
		crash := d.Crash
		d.Crash = func() { crashes++; crash() }
		return d
	}
	r, err := m.run(t, Options{Seed: 1, Faults: FaultPower | FaultKill})
	if err != nil || r.PowerCuts+r.Kills == 0 || crashes < r.PowerCuts+r.Kills {
		t.Errorf("%v: members have died %d times, and their disks have crashed %d times",
			err, r.PowerCuts+r.Kills, crashes)
	}
}

// TestPlantedDurable: each of these breaks one rule for durable state machines.
func TestPlantedDurable(t *testing.T) {
	long.Test(t)
	for _, test := range []struct {
		name, want string
		plant      func(k *fileLedger)
	}{
		{"an applied index that is durable before its state", "Same Answers does not hold: ",
			func(k *fileLedger) { k.indexApart = true }},
		{"a Sync that does nothing", "Durable does not hold: ", func(k *fileLedger) { k.lazy = true }},
		{"an index that Restore leaves", "Durable does not hold: ", func(k *fileLedger) { k.staleIndex = true }},
		{"an index that was never given", "but was only given entries", func(k *fileLedger) { k.ahead = true }},
	} {
		t.Run(test.name, func(t *testing.T) { expect(t, fileLedgers(test.plant), test.want) })
	}
}

// TestMachineDeterminism: the same seed gives the same run, or failures could not be reproduced.
func TestMachineDeterminism(t *testing.T) {
	long.Test(t)
	m := ledgers(nil)
	for seed := uint64(1); seed <= 3; seed++ {
		first, err := m.run(t, Options{Seed: seed})
		again, err2 := m.run(t, Options{Seed: seed, Story: io.Discard})
		if err != nil || err2 != nil || first.Trace != again.Trace || first.Steps != again.Steps {
			t.Fatalf("seed %d: %v, %v: trace %x after %d steps, then %x after %d",
				seed, err, err2, first.Trace, first.Steps, again.Trace, again.Steps)
		}
	}
}

// TestUnsortedSnapshots: snapshots of equal states may differ in content and size between members.
func TestUnsortedSnapshots(t *testing.T) {
	long.Test(t)
	r := rand.New(rand.NewPCG(1, 2))
	pass(t, ledgers(func(p *planted) {
		p.snapshot = func(l *ledger) (func(io.Writer) error, error) {
			b, err := json.Marshal(l)
			b = append(b, strings.Repeat(" ", r.IntN(200))...)
			return func(w io.Writer) error { _, err := w.Write(b); return err }, err
		}
	}), Options{})
}

// TestGoroutines: state machines may have goroutines, which Close ends. Those that it does not end are leaked.
func TestGoroutines(t *testing.T) {
	long.Test(t)
	for _, closes := range []bool{true, false} {
		open := 0
		m := Machine[order, string]{Command: randomOrder, New: func() balsa.StateMachine[order, string] {
			c := &closing{ledger: newLedger(), work: make(chan func()), open: &open}
			open++
			go func() {
				for f := range c.work {
					f()
				}
			}()
			if closes {
				return c
			}
			return hidden{c}
		}}
		pass(t, m, Options{})
		if closes && open != 0 {
			t.Errorf("%d machines are open", open)
		}
	}
}

// closing is a ledger with a goroutine that applies the commands.
type closing struct {
	*ledger
	work chan func()
	open *int
}

func (c *closing) Apply(batch iter.Seq[balsa.Entry[order, string]]) (err error) {
	done := make(chan struct{})
	c.work <- func() { err = c.ledger.Apply(batch); close(done) }
	<-done
	return err
}

func (c *closing) Close() error {
	close(c.work)
	*c.open--
	return nil
}

// hidden has no Close.
type hidden struct {
	balsa.StateMachine[order, string]
}

// TestPlantedOptions: the optional fields of Machine find bugs that replies do not or cannot reveal.
func TestPlantedOptions(t *testing.T) {
	long.Test(t)
	r := rand.New(rand.NewPCG(1, 2))
	table := func(m balsa.StateMachine[order, string]) any { return maps.Clone(m.(*planted).Values) }
	silent := func(p *planted) {
		p.applyOne = func(l *ledger, e balsa.Entry[order, string]) string { l.applyOne(e); return "done" }
	}
	for name, test := range map[string]struct {
		want  string
		plant func(p *planted)
		more  func(m *Machine[order, string])
	}{
		"State": {"Same State does not hold: ", func(p *planted) {
			silent(p)
			p.restore = func(l *ledger, r io.Reader) error { err := l.Restore(r); delete(l.Values, "a"); return err }
		}, func(m *Machine[order, string]) { m.State = table }},
		"SameBytes": {"Same Bytes does not hold: ", func(p *planted) {
			p.snapshot = func(l *ledger) (func(io.Writer) error, error) {
				b, err := json.Marshal(l)
				b = append(b, strings.Repeat(" ", r.IntN(200))...)
				return func(w io.Writer) error { _, err := w.Write(b); return err }, err
			}
		}, func(m *Machine[order, string]) { m.SameBytes = true }},
		"Model": {"Model does not hold: ", func(p *planted) {
			p.applyOne = func(l *ledger, e balsa.Entry[order, string]) string {
				if e.Command.Value == 49 { // the same on all members, and wrong
					e.Command.Value++
				}
				return l.applyOne(e)
			}
		}, func(m *Machine[order, string]) { m.Model = modelLedger }},
		"Equal": {"Same Answers does not hold: ", nil, func(m *Machine[order, string]) {
			m.Equal = func(a, b string) bool { return a == b && a != "0" }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := ledgers(test.plant)
			test.more(&m)
			expect(t, m, test.want)
		})
	}
}

// TestMachineRejected: an invalid Machine is rejected with a reason.
func TestMachineRejected(t *testing.T) {
	n := 0
	for want, spoil := range map[string]func(m *Machine[order, string]){
		"Machine.Command is nil":       func(m *Machine[order, string]) { m.Command = nil },
		"Machine.New and Machine.Disk": func(m *Machine[order, string]) { m.New = nil },
		"FindsRot needs":               func(m *Machine[order, string]) { m.FindsRot = true },
		"it must depend only on the generator": func(m *Machine[order, string]) {
			m.Command = func(r *rand.Rand) order { n++; return order{Value: n} }
		},
		"No Error does not hold": func(m *Machine[order, string]) { m.New, m.Disk = nil, fileLedgers(nil).Disk },
	} {
		m := ledgers(nil)
		spoil(&m)
		if want == "No Error does not hold" { // a state machine on a disk that is not durable
			m.Disk = func() balsatest.Disk[order, string] {
				return balsatest.Disk[order, string]{
					Open:  func() (balsa.StateMachine[order, string], error) { return newLedger(), nil },
					Crash: func() {},
				}
			}
		}
		if err := find(t, m, Options{}, searchFlags{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("not %q, but %v", want, err)
		}
	}
}

// TestShrunk: a state machine's failing run is shrunk, and the printed command reproduces it.
func TestShrunk(t *testing.T) {
	long.Sweep(t)
	m := ledgers(func(p *planted) {
		p.restore = func(l *ledger, r io.Reader) error { err := l.Restore(r); l.Count = 0; return err }
	})
	err := find(t, m, Options{}, searchFlags{shrink: 10 * time.Second})
	if err == nil || !strings.HasPrefix(err.Error(), "seed ") ||
		!strings.Contains(err.Error(), "That is a smaller run ") {
		t.Fatal(err)
	}
	t.Log(err)
}
