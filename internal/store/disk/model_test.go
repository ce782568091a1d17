package disk

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// modelVersion is a version in the model.
type modelVersion struct {
	key string
	kv.Stored
}

func (m *modelVersion) position() position { return position{m.ModRevision, m.Sub} }

func (m modelVersion) String() string {
	return fmt.Sprintf("%q %d.%d created %d number %d lease %d %d bytes %.20q", m.key, m.ModRevision, m.Sub,
		m.CreateRevision, m.Version.Version, m.Lease, m.Length, m.Value)
}

func (m *modelVersion) equal(n *modelVersion) bool {
	return m.key == n.key && same(&m.Stored, &n.Stored) && bytes.Equal(m.Value, n.Value)
}

// model is a naive reference implementation of the disk: a list of all versions, in revision order.
type model struct {
	kv.DiskState
	all     []modelVersion
	notes   map[string]string
	trimmed int64
}

func (m *model) clone() *model {
	c := *m
	c.all, c.notes = slices.Clone(m.all), maps.Clone(m.notes)
	return &c
}

// find returns the newest version of a key that is not newer than the revision, nil if there is none.
func (m *model) find(key string, revision int64) *modelVersion {
	for i := len(m.all) - 1; i >= 0; i-- {
		if v := &m.all[i]; v.key == key && v.ModRevision <= revision {
			return v
		}
	}
	return nil
}

// trim removes all that no read at the floor or later sees.
func (m *model) trim(floor int64) {
	m.all = slices.DeleteFunc(slices.Clone(m.all), func(v modelVersion) bool {
		newest := m.find(v.key, floor)
		gone := newest != nil && (v.position().before(newest.position()) ||
			v.position() == newest.position() && v.Version.Version == 0 && v.ModRevision < floor)
		if gone {
			m.trimmed += v.Bytes(len(v.key))
		}
		return gone
	})
}

// modelTest makes random changes to a disk and to the model, and compares them.
type modelTest struct {
	t      *testing.T
	r      *rand.Rand
	fs     *memfs.FS
	d      kv.Disk
	m      *model
	states []*model // after each batch and trim: a crash leaves one of them
	synced int      // which of them is durable
	floor  int64    // of the last trim; there may be more to trim
	more   bool

	background bool // the disk runs background work
}

var modelKeys = func() (keys []string) {
	for _, c := range "abcdefgh" {
		keys = append(keys, string(c), string(c)+"\x00", string(c)+"\x00b", string(c)+"\x01")
	}
	return append(keys, "\xff", "\xff\xff")
}()

func newModelTest(t *testing.T, seed uint64) *modelTest {
	p := &modelTest{t: t, r: rand.New(rand.NewPCG(seed, 1)), fs: memfs.New()}
	p.m = &model{DiskState: kv.DiskState{Current: 1, Compacted: -1}, notes: map[string]string{}}
	p.states = []*model{p.m}
	p.open()
	return p
}

func (p *modelTest) must(err error) {
	if err != nil {
		p.t.Helper()
		p.t.Fatal(err)
	}
}

func (p *modelTest) open() {
	d, err := Open(Options{
		Dir: "d", FS: p.fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: !p.background,
		blockKeys: 1 + p.r.Int64N(3), recentBytesMax: 1 + p.r.Int64N(1000),
		bulkBytes: 1 + p.r.Int64N(5000),
	})
	p.must(err)
	p.d = d
}

func (p *modelTest) value(revision int64) []byte {
	return fmt.Appendf(nil, "%d%s", revision, bytes.Repeat([]byte("x"), p.r.IntN(300)))
}

// change makes the next change of a key, and adds it to the model.
func (p *modelTest) change(key string, mod int64, sub int32) kv.DiskChange {
	c := kv.DiskChange{Key: key, Now: kv.Stored{Version: kv.Version{ModRevision: mod}, Sub: sub}}
	if before := p.m.find(key, mod); before != nil {
		c.Before = before.Stored
		c.Before.Value = nil
	}
	if there := c.Before.Version.Version > 0; p.r.IntN(3) > 0 || !there {
		now := &c.Now
		now.Value, now.Lease = p.value(mod), p.r.Int64N(3)
		now.CreateRevision, now.Version.Version = mod, 1
		if there {
			now.CreateRevision, now.Version.Version = c.Before.CreateRevision, c.Before.Version.Version+1
		} else {
			p.m.Keys++
		}
		now.Length = len(now.Value)
	} else {
		p.m.Keys--
	}
	p.m.Bytes += c.Now.Bytes(len(key))
	p.m.all = append(p.m.all, modelVersion{key, c.Now})
	return c
}

// batch commits some commands.
func (p *modelTest) batch() {
	p.m = p.m.clone()
	b := &kv.DiskBatch{}
	for range p.r.IntN(4) {
		p.m.Current++
		for sub := range int32(1 + p.r.IntN(4)) {
			b.Changes = append(b.Changes, p.change(modelKeys[p.r.IntN(len(modelKeys))], p.m.Current, sub))
		}
	}
	if p.r.IntN(4) == 0 {
		name, value := fmt.Sprint("note\x00", p.r.IntN(3)), fmt.Sprint(p.r.IntN(10))
		if p.m.notes[name] != "" && p.r.IntN(2) == 0 {
			value = ""
			delete(p.m.notes, name)
		} else {
			p.m.notes[name] = value
		}
		b.Notes = append(b.Notes, kv.DiskNote{Name: name, Value: []byte(value)})
	}
	if compact := p.m.Compacted + p.r.Int64N(p.m.Current-p.m.Compacted+1); p.r.IntN(8) == 0 && compact > 0 {
		p.m.Compacted = compact
	}
	p.m.Index, p.m.Term = p.m.Index+1, 1
	b.State = p.m.DiskState
	p.commit(b)
	p.states = append(p.states, p.m)
}

// commit commits a copy of a batch and then overwrites it, to check that the disk does not retain it.
func (p *modelTest) commit(b *kv.DiskBatch) {
	lent := kv.DiskBatch{Changes: slices.Clone(b.Changes), Notes: slices.Clone(b.Notes), State: b.State}
	var values []*[]byte
	for i := range lent.Changes {
		values = append(values, &lent.Changes[i].Now.Value)
	}
	for i := range lent.Notes {
		values = append(values, &lent.Notes[i].Value)
	}
	for _, v := range values {
		*v = bytes.Clone(*v)
	}
	p.must(p.d.Commit(&lent))
	for _, v := range values {
		clear(*v)
	}
	clear(lent.Changes)
	clear(lent.Notes)
}

// trim trims up to the last compaction.
func (p *modelTest) trim(n int) {
	p.floor = max(p.m.Compacted, 0)
	more, err := p.d.Trim(p.floor, n)
	p.must(err)
	if p.more = more; !more {
		p.m = p.m.clone()
		p.m.trim(p.floor)
		p.states = append(p.states, p.m)
	}
}

func (p *modelTest) check() {
	if got := p.d.State(); got != p.m.DiskState {
		p.t.Fatalf("the state is %+v, want %+v", got, p.m.DiskState)
	}
	notes := map[string]string{}
	p.must(p.d.Notes(func(name string, value []byte) error { notes[name] = string(value); return nil }))
	if !maps.Equal(notes, p.m.notes) {
		p.t.Fatalf("the notes are %q, want %q", notes, p.m.notes)
	}
	d, err := p.d.Read()
	p.must(err)
	least := max(p.m.Compacted, 1)
	p.checkAt(d, least+p.r.Int64N(p.m.Current-least+1))
	p.checkHistory(d)
	p.checkLeases(d)
	p.must(d.Close())
}

func (p *modelTest) key() string {
	if p.r.IntN(4) == 0 {
		return ""
	}
	return modelKeys[p.r.IntN(len(modelKeys))]
}

// checkAt compares what a read at a revision sees.
func (p *modelTest) checkAt(d kv.DiskReader, revision int64) {
	value := p.r.IntN(2) == 0
	var want []modelVersion
	from, end := p.key(), p.key()
	for _, key := range modelKeys {
		w := p.m.find(key, revision)
		v, ok, err := d.Find(key, revision, value)
		p.must(err)
		got := modelVersion{key, v}
		if w != nil && !value {
			w = &modelVersion{key, w.Stored}
			w.Value = nil
		}
		// A tombstone before the last compaction may be trimmed, and then there is no version.
		if w != nil && w.Version.Version == 0 && w.ModRevision < p.m.Compacted && !ok {
			continue
		}
		if ok != (w != nil) || ok && !got.equal(w) {
			p.t.Fatalf("%q at %d is %v, %v, want %v", key, revision, got, ok, w)
		}
		if ok && w.Version.Version > 0 && key >= from && (end == "" || key < end) {
			want = append(want, *w)
		}
	}
	slices.SortFunc(want, func(a, b modelVersion) int { return cmp.Compare(a.key, b.key) })
	var got []modelVersion
	p.must(d.Scan(from, end, revision, value, collect(&got, 1000)))
	p.same(got, want, "in [%q, %q) at %d", from, end, revision)
	n, err := d.Count(from, end, revision)
	p.must(err)
	if n != int64(len(want)) {
		p.t.Fatalf("in [%q, %q) at %d are %d keys, want %d", from, end, revision, n, len(want))
	}
}

// collect returns a visitor that collects at most n versions.
func collect(all *[]modelVersion, n int) func(key []byte, v *kv.Stored) bool {
	return func(key []byte, v *kv.Stored) bool {
		c := *v
		c.Value = bytes.Clone(v.Value)
		*all = append(*all, modelVersion{string(key), c})
		n--
		return n > 0
	}
}

func (p *modelTest) same(got, want []modelVersion, format string, args ...any) {
	if !slices.EqualFunc(got, want, func(a, b modelVersion) bool { return a.equal(&b) }) {
		p.t.Helper()
		p.t.Fatalf("%s: got\n%v\nwant\n%v", fmt.Sprintf(format, args...), got, want)
	}
}

// checkHistory compares all versions, in key order and in revision order. A trim in progress may have removed only
// some.
func (p *modelTest) checkHistory(d kv.DiskReader) {
	kept := *p.m
	kept.trim(p.floor)
	needed := func(v modelVersion) bool {
		return slices.ContainsFunc(kept.all, func(k modelVersion) bool { return k.position() == v.position() })
	}
	from, to := p.r.Int64N(p.m.Current+1), p.r.Int64N(p.m.Current+2)
	var got, want []modelVersion
	p.must(d.Changes(from, to, true, collect(&got, 1000)))
	for _, v := range p.m.all {
		if v.ModRevision >= from && v.ModRevision <= to {
			want = append(want, v)
		}
	}
	if p.more {
		got = slices.DeleteFunc(got, func(v modelVersion) bool { return !needed(v) })
		want = slices.DeleteFunc(want, func(v modelVersion) bool { return !needed(v) })
	}
	p.same(got, want, "changes from %d to %d", from, to)

	got, want = nil, slices.Clone(p.m.all)
	slices.SortStableFunc(want, func(a, b modelVersion) int { return cmp.Compare(a.key, b.key) })
	// Read in pages, each of which resumes at the next version.
	for at := (modelVersion{}); ; {
		var part []modelVersion
		n := 1 + p.r.IntN(20)
		p.must(d.Versions(0, at.key, at.ModRevision, at.Sub, true, collect(&part, n)))
		got = append(got, part...)
		if len(part) < n {
			break
		}
		at = part[n-1]
		at.Sub++
	}
	if p.more {
		got = slices.DeleteFunc(got, func(v modelVersion) bool { return !needed(v) })
		want = slices.DeleteFunc(want, func(v modelVersion) bool { return !needed(v) })
	}
	p.same(got, want, "all versions")
	if !p.more && p.d.Trimmed() != p.m.trimmed {
		p.t.Fatalf("%d bytes are trimmed, want %d", p.d.Trimmed(), p.m.trimmed)
	}
}

func (p *modelTest) checkLeases(d kv.DiskReader) {
	lease, from := 1+p.r.Int64N(2), p.key()
	var got, want []string
	p.must(d.Leased(lease, from, func(key []byte) bool { got = append(got, string(key)); return true }))
	for _, key := range modelKeys {
		if v := p.m.find(key, p.m.Current); v != nil && v.Lease == lease && key >= from {
			want = append(want, key)
		}
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		p.t.Fatalf("lease %d has from %q on %q, want %q", lease, from, got, want)
	}
}

// crash cuts the power, now or at some operation of a Sync, and checks that the disk has the state after some whole
// batch.
func (p *modelTest) crash() {
	var fs *memfs.FS
	committed, synced := 0, 0
	r := rand.New(rand.NewPCG(p.r.Uint64(), 0))
	crash := func() {
		fs = p.fs.CrashClone(memfs.CrashConfig{Probability: r.Float64(), Tear: r.Float64(), Rand: r})
		committed, synced = len(p.states), p.synced
	}
	if left := p.r.IntN(60); left == 0 {
		crash()
	} else {
		p.fs.SetHook(func(memfs.Op, string) error {
			if left--; left == 0 {
				crash()
			}
			return nil
		})
		for fs == nil {
			p.batch()
			p.must(p.d.Sync())
			p.synced = len(p.states) - 1
		}
	}
	p.must(p.d.Close())
	p.fs = fs
	p.open()
	is := p.d.State()
	i := slices.IndexFunc(p.states, func(m *model) bool { return m.DiskState == is })
	if i < 0 {
		p.t.Fatalf("after a crash the state is %+v", is)
	}
	for i+1 < len(p.states) && p.states[i+1].DiskState == is { // it is unknown which of these trims survived
		i++
	}
	if i < synced || i >= committed {
		p.t.Fatalf("after a crash the state is %+v, number %d of %d, and %d was synced", is, i, committed, synced)
	}
	p.m, p.states = p.states[i], p.states[:i+1]
	p.synced = i
	p.trim(1 << 30)
}

// succeed fills a successor in snapshot order: by key, and then oldest first. The successor then takes over, or is
// abandoned.
func (p *modelTest) succeed() {
	if p.more {
		p.trim(1 << 30)
	}
	next, err := p.d.Successor()
	p.must(err)
	m := p.m.clone()
	m.trimmed = 0
	b := &kv.DiskBatch{State: m.DiskState}
	for _, name := range slices.Sorted(maps.Keys(m.notes)) {
		b.Notes = append(b.Notes, kv.DiskNote{Name: name, Value: []byte(m.notes[name])})
	}
	sorted := slices.Clone(m.all)
	slices.SortStableFunc(sorted, func(a, b modelVersion) int { return cmp.Compare(a.key, b.key) })
	for i, v := range sorted {
		c := kv.DiskChange{Key: v.key, Now: v.Stored}
		if i > 0 && sorted[i-1].key == v.key {
			c.Before = sorted[i-1].Stored
		}
		if b.Changes = append(b.Changes, c); p.r.IntN(20) == 0 {
			p.must(next.Commit(b))
			b = &kv.DiskBatch{State: m.DiskState}
		}
	}
	p.must(next.Commit(b))
	if p.r.IntN(3) == 0 {
		p.must(next.Close())
		return
	}
	p.must(next.Succeed())
	p.check() // the old one can still be read
	p.must(p.d.Close())
	p.d, p.m, p.states, p.synced = next, m, []*model{m}, 0
}

func TestModel(t *testing.T) {
	long.Test(t)
	for seed := range uint64(40) {
		p := newModelTest(t, seed)
		for range 100 {
			switch p.r.IntN(12) {
			case 0:
				p.trim(1 + p.r.IntN(5))
			case 1:
				p.trim(1 << 30)
			case 2:
				p.must(p.d.Sync())
				p.synced = len(p.states) - 1
			case 3:
				switch p.r.IntN(6) {
				case 0, 1:
					p.crash()
				case 2:
					p.succeed()
				case 3:
					p.transfer()
				}
			default:
				p.batch()
			}
			if seed%2 == 0 || p.r.IntN(10) == 0 {
				p.check()
			}
		}
		p.check()
		p.must(p.d.Close())
	}
}

// TestModelInBackground: keys are overwritten, deleted, leased and trimmed while Pebble works in the background.
func TestModelInBackground(t *testing.T) {
	for seed := range uint64(10) {
		p := newModelTest(t, seed)
		p.must(p.d.Close())
		p.background = true
		p.open()
		for range 8 {
			for range p.r.IntN(30) {
				if p.batch(); p.more {
					p.trim(1)
				}
			}
			if p.r.IntN(2) == 0 {
				p.trim(1)
			} else {
				p.check()
			}
		}
		for p.trim(1 << 30); p.more; {
			p.trim(1 << 30)
		}
		p.check()
		p.must(p.d.Close())
	}
}
