package kv

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// hookedDisk calls a function after each commit. The store's lock is not held then, so the function can read.
type hookedDisk struct {
	Disk
	committed func(*DiskBatch)
}

func (d *hookedDisk) Commit(b *DiskBatch) error {
	err := d.Disk.Commit(b)
	if d.committed != nil {
		d.committed(b)
	}
	return err
}

func (d *hookedDisk) CommitNow(b *DiskBatch) error { return d.Commit(b) }

// Bulk makes each Apply commit.
func (d *hookedDisk) Bulk() (bytes int, background bool) { return 0, false }

func openHooked(t *testing.T, disk testDisk, cacheBytes int64) (*Store, *hookedDisk) {
	t.Helper()
	opened, err := disk.open()
	if err != nil {
		t.Fatal(err)
	}
	hooked := &hookedDisk{Disk: opened}
	s, err := Open(hooked, cacheBytes)
	if err != nil {
		t.Fatal(err)
	}
	return s, hooked
}

func hasNote(b *DiskBatch, name string) bool {
	return slices.ContainsFunc(b.Notes, func(n DiskNote) bool { return n.Name == name && len(n.Value) > 0 })
}

// observed returns everything that readers can observe of a store.
func observed(t *testing.T, s *Store) string {
	current, compacted := s.Revision()
	count, err := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	backup := s.Revisions()
	backup.Close()
	var text strings.Builder
	fmt.Fprintln(&text, current, compacted, count.Count, err, dump(t, s, 0), s.Counts().Keys, s.Counts().Leases)
	fmt.Fprintln(&text, s.Hash(), s.LeasesAfter(0, 99), backup.Leases(), s.Keeper(), s.Alarms(), s.Members())
	for id := int64(-3); id < 0; id++ {
		lease, ok := s.Lease(id)
		fmt.Fprintf(&text, "%v %v %q\n", lease, ok, s.LeaseKeys(id))
	}
	for _, key := range []string{"a", "ab", "b", "c", "ca", "d", "e"} {
		got, err := s.Range(RangeRequest{Key: b(key)})
		fmt.Fprintln(&text, kvsString(got.KVs), err)
	}
	for _, from := range []int64{max(compacted, 0), current} { // from the disk, and from the tail
		err := s.EventsIn("", "", from, current+9, nil, func(e *Event) bool { fmt.Fprintln(&text, *e); return true })
		fmt.Fprintln(&text, err)
	}
	fmt.Fprintf(&text, "%+v%x", revisionsOf(t, s), snapshotOf(t, s))
	return text.String()
}

func applyLog(t *testing.T, s *Store, log []Command) {
	t.Helper()
	applied, _, _ := s.Applied()
	var batch []logEntry
	for i := int(applied); i < len(log); i++ {
		batch = append(batch, balsa.NewEntry[Command, Response](balsa.Index(i+1), 1, log[i], nil))
	}
	if err := s.Apply(slices.Values(batch)); err != nil {
		t.Fatal(err)
	}
}

// TestParts: after each commit, in the middle of a batch or of a command, readers see the state after some whole
// command. So does a member that crashes there, and it converges with the others, whether its log has the command or
// not.
func TestParts(t *testing.T) {
	long.Sweep(t)
	eachDisk(t, parts)
}

func parts(t *testing.T, newDisk func() testDisk) {
	t.Parallel()
	crashes := 0
	for seed := range int64(12) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		disk, reference := newDisk(), newStore()
		s, hooked := openHooked(t, disk, seed%3*1000)
		s.backend.partBytes = 1 + int(seed%4/3)*2*200
		log, states := []Command{}, []string{observed(t, reference)}
		hooked.committed = func(b *DiskBatch) {
			if got := observed(t, s); !slices.Contains(states[:b.State.Index+1], got) {
				t.Errorf("seed %d: after entry %d readers see an invalid state:\n%s", seed, b.State.Index, got)
			}
			if hasNote(b, noteUnfinished) && !t.Failed() {
				if err := hooked.Sync(); err != nil {
					t.Error(err)
				}
				crashes++
				recoverFromPart(t, disk.fork(), log, states, crashes%3)
			}
		}
		for len(log) < 50 && !t.Failed() {
			for range 1 + g.Intn(6) {
				g.current, _ = reference.Revision()
				c := g.commandOrPublish()
				if p := c.Put; p != nil && !p.IgnoreLease { // so that revoked leases have keys
					p.Lease = g.lease()
				}
				if len(log) == 0 && seed%2 == 0 { // the first command with a caller also changes the users
					c = asUser("ann", txn(TxnRequest{Success: []Op{putOp("a", "1"), putOp("b", "2")}}))
				}
				if c.Check(Limits{}) == nil {
					applyOne(reference, c)
					log, states = append(log, c), append(states, observed(t, reference))
				}
			}
			applyLog(t, s, log)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	if crashes < 50 {
		t.Errorf("only %d crashes", crashes)
	}
}

// recoverFromPart opens a disk with an unfinished revision, and continues in one of three ways.
func recoverFromPart(t *testing.T, disk testDisk, log []Command, states []string, way int) {
	s, hooked := openHooked(t, disk, 1000)
	hooked.committed = func(*DiskBatch) { t.Error("reads have changed the disk") }
	applied, _, _ := s.Applied()
	if got := observed(t, s); got != states[applied] {
		t.Errorf("after a crash in entry %d the state is\n%s, want\n%s", applied+1, got, states[applied])
	}
	hooked.committed = nil
	want := newStore()
	if way > 0 { // the log has lost the entry
		log = log[:applied:applied]
	}
	if way == 1 {
		log = append(log, put("a", "another"), del("b", "d"))
	}
	for _, c := range log {
		applyOne(want, c)
	}
	applyLog(t, s, log)
	if way == 2 { // as a restore from the directory does
		if s.Raise(5) != nil || want.Raise(5) != nil {
			t.Error("the revision cannot be raised")
		}
	}
	if got, want := observed(t, s), observed(t, want); got != want {
		t.Errorf("after a crash in entry %d and way %d the state is\n%s, want\n%s", applied+1, way, got, want)
	}
	err := hooked.Notes(func(name string, _ []byte) error {
		if name == noteUnfinished {
			t.Error("the note stays, so 0.2.0 cannot open the store")
		}
		return nil
	})
	if err != nil || s.Close() != nil {
		t.Error("the store fails", err)
	}
}

// TestLargeCommands: no batch is much larger than a part, whatever makes a command large.
func TestLargeCommands(t *testing.T) {
	t.Parallel()
	const keys, bytes, part = 18, 64 << 10, 256 << 10
	key := func(i int) string { return fmt.Sprint(i, strings.Repeat("k", bytes)) }
	var keep TxnRequest
	for i := range keys {
		keep.Success = append(keep.Success, Op{Put: &PutRequest{Key: b(key(i)), IgnoreValue: true, IgnoreLease: true}})
	}
	for name, c := range map[string]Command{"delete": del("\x00", "\x00"), "revoke": revoke(7), "keep": txn(keep)} {
		s, hooked := openHooked(t, simpleDisk(), 0)
		s.backend.partBytes = part
		mustApply(s, grant(7, 60))
		for i := range keys {
			mustApply(s, Command{Put: &PutRequest{Key: b(key(i)), Value: make([]byte, bytes), Lease: 7}})
		}
		changes := 0
		hooked.committed = func(b *DiskBatch) {
			changes += len(b.Changes)
			if leased := len(s.LeaseKeys(7)); len(b.Changes) > part/bytes || leased != keys {
				t.Errorf("%s: a batch has %d changes, and the lease %d keys meanwhile", name, len(b.Changes), leased)
			}
		}
		if mustApply(s, c); changes != keys || s.Close() != nil {
			t.Errorf("%s: %d changes", name, changes)
		}
	}
}
