package offline

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

var faults = flag.Int("faults", 0, "how many random faults TestSalvage adds")

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// The fixture's store or snapshot has the entries up to synced, and its WAL has the rest.
const synced, entries = 1500, 1530

// fixture writes a server's directory, the same each time, and returns it with its current keys.
func fixture(t *testing.T, onDisk bool) (string, map[string]kv.KeyValue) {
	dir, r, fsys := t.TempDir(), rand.New(rand.NewPCG(1, 2)), nosyncfs.OS()
	members := raft.Configuration{Members: []raft.Member{
		{ID: 1, Suffrage: raft.Voter, Target: raft.Voter}, {ID: 2, Suffrage: raft.Voter, Target: raft.Voter},
	}}
	initial := host.BootstrapData{Group: serverGroup, ID: 1, ClusterID: 7, Members: members, Index: synced, Rand: r}
	model, storeDir := replayer{Salvaged: &Salvaged{Store: memdisk.NewStore()}}, filepath.Join(t.TempDir(), "store")
	store := must(storeOn(disk.Open(disk.Options{Dir: storeDir, Deterministic: true, UnsafeNoFsync: true})))
	for i := raft.Index(1); i <= synced; i++ {
		c := randomCommand(r, i, model.Store)
		check(must(model.apply(c)).Err)
		check(store.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{
			balsa.NewEntry[kv.Command, kv.Response](i, 1, c, nil),
		})))
		for store.Trim() {
		}
		if i%750 == 0 {
			check(store.Sync())
		}
	}
	if check(store.Close()); onDisk {
		check(errors.Join(host.Adopt(fsys, dir, initial), os.Rename(storeDir, filepath.Join(dir, "store"))))
		check(errors.Join(os.RemoveAll(filepath.Join(dir, "wal")), os.RemoveAll(filepath.Join(dir, "wal-summary"))))
	} else {
		initial.State = must(model.Store.Snapshot())
		must(host.Bootstrap(fsys, dir, initial))
	}
	o := (&Dir{path: dir}).walOptions()
	o.SegmentBytes = 160 << 10
	log, state := must(wal.Open(fsys, filepath.Join(dir, "wal"), o)), raft.HardState{CurrentTerm: 1}
	check(log.Append([]wal.Save{{Group: serverGroup, HardState: state, First: synced + 1, BaseTerm: 1, Reset: true}}))
	for i := raft.Index(synced + 1); i <= entries; i++ {
		c := randomCommand(r, i, model.Store)
		must(model.apply(c))
		e := raft.Entry{Term: 1, Index: i, Type: raft.EntryCommand}
		e.Data = must(c.AppendBinary(bytes.Repeat([]byte{1}, host.HeaderBytes)))
		check(log.Append([]wal.Save{{Group: serverGroup, HardState: state, Entries: []raft.Entry{e}}}))
	}
	check(log.Close())
	return dir, keysOf(model.Store)
}

func randomCommand(r *rand.Rand, i raft.Index, s *kv.Store) (c kv.Command) {
	if s.Auth().Enabled() {
		c.Caller = &auth.Caller{User: "root", Revision: s.Auth().Revision()}
	}
	put := &kv.PutRequest{Key: fmt.Appendf(nil, "key-%03d", r.IntN(300)), Lease: int64(r.IntN(2))}
	for range 1 + r.IntN(32) { // the longer ones go to blob files
		put.Value = fmt.Appendf(put.Value, "%016x", r.Uint64())
	}
	switch n := r.IntN(10); {
	case i == 1:
		c.LeaseGrant = &kv.LeaseGrantRequest{ID: 1, TTL: 1000}
	case i <= 4:
		c.Auth = &[]auth.Change{
			{Op: auth.UserAdd, User: "root", NoPassword: true},
			{Op: auth.UserGrantRole, User: "root", Role: "root"}, {Op: auth.Enable},
		}[i-2]
	case i == 1000:
		c.Compact = &kv.CompactRequest{Revision: 600}
	case n == 0:
		c.DeleteRange = &kv.DeleteRangeRequest{Key: put.Key}
	case n < 4:
		compare := kv.Compare{Key: put.Key, Target: []kv.CompareTarget{kv.CompareMod, kv.CompareValue}[n%2]}
		for _, old := range must(s.Range(kv.RangeRequest{Key: put.Key})).KVs {
			compare.Number, compare.Value = old.ModRevision, old.Value
		}
		c.Txn = &kv.TxnRequest{Compare: []kv.Compare{compare}, Success: []kv.Op{{Put: put}}}
	default:
		c.Put = put
	}
	return c
}

func keysOf(s *kv.Store) map[string]kv.KeyValue {
	keys := map[string]kv.KeyValue{}
	for _, k := range must(s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})).KVs {
		keys[string(k.Key)] = k
	}
	return keys
}

func openCopy(t *testing.T, dir string) *Dir {
	path := t.TempDir()
	check(os.CopyFS(path, os.DirFS(dir)))
	d := must(Open(path, t.TempDir()))
	t.Cleanup(d.Close)
	return d
}

func checksums(dir string) map[string]uint32 {
	sums := map[string]uint32{}
	check(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		b, _ := os.ReadFile(path)
		sums[path] = crc32.ChecksumIEEE(b)
		return err
	}))
	return sums
}

func corrupt(path, how string, at float64) {
	b := must(os.ReadFile(path))
	i := int(at * float64(len(b)))
	switch how {
	case "flip":
		if strings.Contains(path, "/wal/") {
			i = i&^4095 + 50 // not the padding
		}
		b[i] ^= 4
	case "zero":
		clear(b[i:min(i+64, len(b))])
	case "cut":
		b = b[:i]
	case "delete":
		check(os.Remove(path))
		return
	}
	check(os.WriteFile(path, b, 0o600))
}

// salvage checks that each key in the backup is right or listed, and returns the percentage that is right.
func salvage(t *testing.T, d *Dir, want map[string]kv.KeyValue) (int, Losses) {
	before, file := checksums(d.path), filepath.Join(t.TempDir(), "backup")
	s := must(d.Salvage(false))
	check(WriteBackup(s.Store, file))
	s.Close()
	store, info, err := backup.Read(file, backup.Options{})
	if err != nil || !info.Verified || !maps.Equal(before, checksums(d.path)) {
		t.Fatalf("the backup is invalid (%v), or the directory has changed", err)
	}
	got, l, right := keysOf(store), s.Losses, 0
	for i := range 300 {
		key := fmt.Sprintf("key-%03d", i)
		switch {
		case bytes.Equal(got[key].Value, want[key].Value):
			right++
		case slices.Contains(l.Keys, key) && got[key].Key == nil, slices.Contains(l.Uncertain, key):
		case slices.ContainsFunc(l.Ranges, func(r [2]string) bool {
			return r[0] <= key && (r[1] == "" || key <= r[1])
		}):
		case l.Revision > 0 && got[key].ModRevision <= l.Revision:
		default:
			t.Fatalf("%s from %s is wrong, and not listed in %+v", key, s.Source, l)
		}
	}
	if !l.Metadata && (info.Leases != 1 || !store.Auth().Enabled()) {
		t.Errorf("leases or users are lost, and not listed in %+v", l)
	}
	t.Logf("%d%% from %s: %v", right/3, s.Source, l.Summary())
	return right / 3, l
}

func TestSalvage(t *testing.T) {
	dir, want := fixture(t, true)
	if c := must(openCopy(t, dir).Check()); len(c.Problems) > 0 {
		t.Fatal(c.Problems)
	}
	for _, c := range []struct {
		file, how string
		at        float64
		percent   int  // at least
		exact     bool // no ranges
	}{
		{"identity", "flip", 0.7, 100, true}, {"store/current", "delete", 0, 100, true},
		{"snapshots/snap-*", "flip", 0.1, 100, true}, {"store/*/MANIFEST-*", "flip", 0.5, 100, true},
		{"store/*/MANIFEST-*", "cut", 0.3, 95, false}, {"store/*/MANIFEST-*", "delete", 0, 95, false},
		{"store/*/*.sst", "flip", 0.3, 80, true}, {"store/*/*.sst", "cut", 0.999, 100, true},
		{"store/*/*.sst", "cut", 0.4, 40, false}, {"store/*/*.sst", "delete", 0, 5, false},
		{"store/*/*.blob", "flip", 0.5, 90, true}, {"store/*/*.blob", "cut", 0.5, 60, true},
		{"wal/wal-*1", "flip", 0.3, 95, true}, {"wal/wal-*1", "delete", 0, 85, true},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			d := openCopy(t, dir)
			path := slices.Max(d.glob(c.file))
			corrupt(path, c.how, c.at)
			check(os.RemoveAll(d.join("mirror")))
			problems := must(d.Check()).Problems
			if len(problems) == 0 || c.how == "flip" && problems[0].Path != path {
				t.Errorf("check: %v", problems)
			}
			right, l := salvage(t, d, want)
			if right < c.percent || c.exact && len(l.Ranges) > 0 || c.percent == 100 && len(l.Summary()) > 0 {
				t.Error("too much is lost")
			}
		})
	}
	for seed := range *faults {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d, r := openCopy(t, dir), rand.New(rand.NewPCG(uint64(seed), 0))
			files := d.glob("store/*/0*.[sb]*", "store/*/MANIFEST-*", "wal/wal-*1", "wal-summary", "snapshots/*")
			for _, i := range r.Perm(len(files))[:1+r.IntN(3)] {
				how, at := []string{"flip", "flip", "zero", "cut", "delete"}[r.IntN(5)], r.Float64()
				t.Log(filepath.Base(files[i]), how, at)
				corrupt(files[i], how, at)
			}
			salvage(t, d, want)
		})
	}
}

func TestSalvageSnapshot(t *testing.T) {
	dir, want := fixture(t, false)
	d := openCopy(t, dir)
	corrupt(d.join(d.snapshotName(snapshot.Meta{Group: 1, Index: synced, Term: 1})), "flip", 0.97)
	if right, _ := salvage(t, d, want); right < 30 {
		t.Error("too much is lost")
	}
}

func planFor(d *Dir, dead ...string) *recovery.Plan {
	o := recovery.Options{Dead: dead, Force: true, Bump: 5000}
	return must(recovery.NewPlan([]recovery.Report{must(d.Report())}, o))
}

// TestIncompleteRepair: the entries after the lost one are only in the previous WAL.
func TestIncompleteRepair(t *testing.T) {
	dir, want := fixture(t, true)
	d := openCopy(t, dir)
	corrupt(d.glob("wal/wal-*1")[0], "flip", 0.3)
	check(must(host.Open(host.Config{
		FS: writable, Dir: d.path, ID: 1, ClusterID: 7, Rand: rand.New(rand.NewPCG(1, 1)),
		Logger: slog.New(slog.DiscardHandler),
	})).Close())
	if got := must(d.Check()).Problems; len(got) != 1 || !strings.Contains(got[0].Error, "repair is incomplete") {
		t.Errorf("check: %v", got)
	}
	if _, l := salvage(t, d, want); len(l.Entries) != 1 || l.Entries[0][0] != l.Entries[0][1] {
		t.Errorf("lost entries: %v", l.Entries)
	}
	stopped := must(d.Salvage(true))
	if stopped.Close(); stopped.Losses.Entries[0][1] != entries {
		t.Errorf("lost entries with stopAtGap: %v", stopped.Losses.Entries)
	}
	must(d.Apply(t.Context(), planFor(d, "2"), ApplyOptions{}))
	if got := must(d.Check()).Problems; len(got) > 0 {
		t.Errorf("check of the new cluster: %v", got)
	}
}

func TestApplyToHost(t *testing.T) {
	config := balsa.Config{
		Dir: t.TempDir(), ID: 1, Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}},
		FS: writable, Logger: slog.New(slog.DiscardHandler),
	}
	put := func() (revision int64) {
		h := must(balsa.OpenHost(t.Context(), config))
		defer h.Close()
		group := balsa.GroupConfig{ID: 5, Members: []balsa.Member{{ID: 1}}}
		node := must(balsa.StartGroup(t.Context(), h, group, teststore.Volatile(memdisk.NewStore())))
		return must(node.Propose(t.Context(), kv.Command{Put: &kv.PutRequest{Key: []byte("k")}})).Value.Put.Revision
	}
	put()
	d := must(Open(config.Dir, t.TempDir()))
	defer d.Close()
	stale := planFor(d)
	put()
	if _, err := d.Apply(t.Context(), stale, ApplyOptions{}); !errors.Is(err, recovery.ErrStale) {
		t.Fatalf("stale plan: %v", err)
	}
	p := planFor(d)
	must(d.Apply(t.Context(), p, ApplyOptions{}))
	if revision := put(); revision != 4 || must(d.Report()).Cluster != p.NewCluster {
		t.Errorf("revision %d in %v", revision, must(d.Report()).Cluster)
	}
}

var errCrash = errors.New("crash")

// crashingFS fails every rename once its budget is used up. Renames of temporary files do not count.
type crashingFS struct {
	vfs.FS
	budget *int
}

func (c crashingFS) Rename(from, to string) error {
	counts := !strings.HasSuffix(from, ".new")
	if counts && *c.budget == 0 || *c.budget < 0 {
		*c.budget = -1
		return errCrash
	}
	err := c.FS.Rename(from, to)
	if counts && err == nil {
		*c.budget--
	}
	return err
}

// TestApplyInterrupted stops Apply before each rename. No member may start until the last one.
func TestApplyInterrupted(t *testing.T) {
	long.Sweep(t)
	dir, want := fixture(t, true)
	d := openCopy(t, dir)
	p := planFor(d, "2")
	config := balsa.Config{Dir: d.path, ID: 1, Join: 7, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	original, budget := writable, 0
	defer func() { writable = original }()
	writable.FS = crashingFS{original, &budget}
	apply := func() error {
		_, err := d.Apply(t.Context(), p, ApplyOptions{})
		return err
	}
	for config.FS = original; errors.Is(apply(), errCrash); budget = 1 {
		if state := must(datadir.Inspect(original, d.path)); state.ClusterID == uint64(p.NewCluster) {
			break
		}
		_, err := balsa.Open(t.Context(), config, teststore.Volatile(memdisk.NewStore()))
		if !errors.Is(err, balsa.ErrFenced) {
			t.Fatalf("start after a crash: %v", err)
		}
	}
	writable = original
	check(apply())
	store := memdisk.NewStore()
	node := must(balsa.Open(t.Context(), config, teststore.Volatile(store)))
	defer node.Close()
	must(node.Read(t.Context(), balsa.Linearizable))
	if current, compacted := store.Revision(); current < 6000 || compacted != p.Revision {
		t.Errorf("revision %d, compacted at %d", current, compacted)
	}
	if node.Status().Cluster != uint64(p.NewCluster) || fmt.Sprint(keysOf(store)) != fmt.Sprint(want) {
		t.Error("the new cluster has another ID or other keys")
	}
	if right, _ := salvage(t, openCopy(t, d.join(OldFiles(p))), want); right != 100 {
		t.Error("the old files are incomplete")
	}
}

// TestChosenSurvivorOfATakeover: it serves alone, and lists the other for a promotion.
func TestChosenSurvivorOfATakeover(t *testing.T) {
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	p := planFor(d, "2")
	p.Reports, p.Voters = append(p.Reports, recovery.Report{Member: 2}), []recovery.ID{1, 2}
	must(d.Apply(t.Context(), p, ApplyOptions{}))
	node := must(balsa.Open(t.Context(), balsa.Config{
		Dir: d.path, FS: writable, ID: 1, Join: 7, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}, teststore.Volatile(memdisk.NewStore())))
	defer node.Close()
	must(node.Read(t.Context(), balsa.Linearizable))
	if members := node.Status().Members; len(members) != 2 || !members[1].Promoting {
		t.Errorf("the members are %+v", members)
	}
}

// TestLateSurvivor: one that the new cluster has fenced needs no confirmation that the old one is stopped. With TLS
// there can be none, because the new cluster listens at the same addresses.
func TestLateSurvivor(t *testing.T) {
	dir, _ := fixture(t, true)
	errRunning := errors.New("a member is running")
	for _, test := range []struct {
		survivor      recovery.ID
		isFencedByNew bool
		want          error
	}{{2, true, nil}, {2, false, errRunning}, {1, true, errRunning}} {
		d := openCopy(t, dir)
		p := planFor(d, "2")
		p.Reports = append(p.Reports, p.Chosen())
		p.Reports[1].Member, p.Survivor, p.Voters = 2, test.survivor, []recovery.ID{1, 2}
		successor := uint64(p.NewCluster)
		if !test.isFencedByNew {
			successor++
		}
		check(host.Fence(writable, d.path, successor))
		options := ApplyOptions{Confirm: func(recovery.ID) error { return errRunning }}
		if _, err := d.Apply(t.Context(), p, options); !errors.Is(err, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// TestRejoinInterrupted is TestApplyInterrupted for a survivor of a takeover that is not the chosen one.
func TestRejoinInterrupted(t *testing.T) {
	long.Sweep(t)
	dir, want := fixture(t, true)
	d := openCopy(t, dir)
	p := planFor(d, "2")
	p.Reports = append(p.Reports, p.Chosen())
	p.Reports[1].Member, p.Survivor, p.Voters = 2, 2, []recovery.ID{1, 2}
	original, budget := writable, 0
	defer func() { writable = original }()
	writable.FS = crashingFS{original, &budget}
	apply := func() error {
		_, err := d.Apply(t.Context(), p, ApplyOptions{})
		return err
	}
	for ; errors.Is(apply(), errCrash); budget = 1 {
		s := must(datadir.Inspect(original, d.path))
		isComplete := s.ClusterID == uint64(p.NewCluster) && s.Replacing && s.Origin.Kind == datadir.Recovered
		if !isComplete && s.Kind != datadir.Fenced && s.Kind != datadir.Recovering {
			t.Fatalf("after a crash: %+v", s)
		}
	}
	writable = original
	check(apply())
	node := must(balsa.Open(t.Context(), balsa.Config{
		Dir: d.path, FS: original, ID: 1, Join: 7, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}, teststore.Volatile(memdisk.NewStore())))
	defer node.Close()
	if s := node.Status(); s.Cluster != uint64(p.NewCluster) || s.LastIndex != 0 {
		t.Errorf("the member has the status %+v", s)
	}
	if right, _ := salvage(t, openCopy(t, d.join(OldFiles(p))), want); right != 100 {
		t.Error("the old files are incomplete")
	}
}

// TestSalvageAfterAStart: a member without a usable snapshot sets its log aside, and waits for peers that are gone.
func TestSalvageAfterAStart(t *testing.T) {
	dir, want := fixture(t, true)
	check(os.Truncate(must(filepath.Glob(filepath.Join(dir, "snapshots", "snap-*")))[0], 10))
	r := rand.New(rand.NewPCG(1, 1))
	h := must(host.Open(host.Config{FS: nosyncfs.OS(), Dir: dir, ID: 1, ClusterID: 7, Rand: r}))
	must(h.Join(serverGroup, raft.Config{}, unusedMachine{}))
	check(h.Close())
	d := openCopy(t, dir)
	s := must(d.Salvage(false))
	defer s.Close()
	if !reflect.DeepEqual(keysOf(s.Store), want) || len(d.snapshotNames()) != 1 {
		t.Errorf("lost: %s; snapshots: %v", s.Losses.Summary(), d.snapshotNames())
	}
}

// TestSalvageIsTheUnion: each source is missing a value that the other has.
func TestSalvageIsTheUnion(t *testing.T) {
	source := func(l Losses, pairs ...string) *Salvaged {
		r := replayer{Salvaged: &Salvaged{Store: memdisk.NewStore(), Losses: l}}
		for _, pair := range pairs {
			must(r.apply(kv.Command{Put: &kv.PutRequest{Key: []byte(pair[:1]), Value: []byte(pair)}}))
		}
		return r.Salvaged
	}
	files := source(Losses{Keys: []string{"b", "c"}, Uncertain: []string{"e"}}, "a", "e-outdated")
	log := source(Losses{Entries: [][2]raft.Index{{1, 9}}, Revision: 2}, "c-before-the-gap", "b", "d-deleted", "e")
	check(files.merge(log))
	var got []string
	for _, key := range slices.Sorted(maps.Keys(keysOf(files.Store))) {
		got = append(got, string(keysOf(files.Store)[key].Value))
	}
	if l := files.Losses; fmt.Sprint(got, l.Keys, l.Uncertain) != "[a b c-before-the-gap e] [] [c]" {
		t.Errorf("got %q, with %+v", got, l)
	}
}

// TestSalvageWithLogOfAnotherHistory: a file backup was extracted over a directory that had continued differently.
func TestSalvageWithLogOfAnotherHistory(t *testing.T) {
	dir, _ := fixture(t, true)
	check(errors.Join(os.RemoveAll(filepath.Join(dir, "wal")), os.RemoveAll(filepath.Join(dir, "wal-summary"))))
	o := (&Dir{path: dir}).walOptions()
	log, state := must(wal.Open(nosyncfs.OS(), filepath.Join(dir, "wal"), o)), raft.HardState{CurrentTerm: 2}
	save := wal.Save{Group: serverGroup, HardState: state, First: synced, BaseTerm: 1, Reset: true}
	for i := raft.Index(synced); i <= entries; i++ {
		c := kv.Command{Put: &kv.PutRequest{Key: []byte("other")}}
		data := must(c.AppendBinary(bytes.Repeat([]byte{1}, host.HeaderBytes)))
		save.Entries = append(save.Entries, raft.Entry{Term: 2, Index: i, Type: raft.EntryCommand, Data: data})
	}
	check(errors.Join(log.Append([]wal.Save{save}), log.Close()))
	for _, hasSnapshot := range []bool{true, false} { // a snapshot replaces a conflicting log, as at a start
		d := openCopy(t, dir)
		if !hasSnapshot {
			check(os.Remove(d.join(d.snapshotName(d.snapshotNames()[0]))))
		}
		s := must(d.Salvage(false))
		if s.last != (recovery.Position{Term: 1, Index: synced}) || (len(s.Losses.Summary()) == 0) != hasSnapshot {
			t.Errorf("snapshot %v: %s up to %v, losses %q", hasSnapshot, s.Source, s.last, s.Losses.Summary())
		}
		s.Close()
	}
}

// unusedMachine is the state machine of a group that applies nothing.
type unusedMachine struct{ host.Machine }

func (unusedMachine) Features() host.Features { return host.Features{} }
