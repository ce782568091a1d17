package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func orFatal(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// repairingOptions are for a store in dir, which is on fs unless that is nil.
func repairingOptions(fs *memfs.FS, dir string) Options {
	o := Options{Dir: dir + "/d", EvidenceDir: dir + "/evidence", CacheBytes: 1 << 20, MemtableBytes: 8 << 20,
		Logger: slog.New(slog.DiscardHandler), UnsafeNoFsync: true}
	if fs != nil {
		o.FS, o.Dir, o.EvidenceDir = fs, "d", "evidence"
	}
	return o
}

func openRepairing(t testing.TB, fs *memfs.FS, dir string) *store {
	t.Helper()
	d, err := Open(repairingOptions(fs, dir))
	orFatal(t, err)
	t.Cleanup(func() { d.Close() })
	return d.(*store)
}

// filledStore has one table and one blob file, with a key for each revision.
func filledStore(t testing.TB, keys int, compacted int64) (s *store, dir string) {
	dir = t.TempDir()
	s = openRepairing(t, nil, dir)
	b := kv.DiskBatch{Notes: []kv.DiskNote{{Name: "note", Value: []byte("value")}},
		State: kv.DiskState{Index: uint64(keys), Term: 1, Current: int64(keys) + 1, Compacted: compacted,
			Keys: int64(keys)}}
	r := rand.NewChaCha8([32]byte{})
	for i := range int64(keys) {
		v := kv.Version{CreateRevision: i + 2, ModRevision: i + 2, Version: 1, Value: make([]byte, 100+i%2*100)}
		r.Read(v.Value)
		b.Changes = append(b.Changes, kv.DiskChange{Key: fmt.Sprintf("%05d", i), Now: kv.Stored{Version: v}})
	}
	orFatal(t, errors.Join(s.Commit(&b), s.Sync()))
	return s, dir
}

// corruptMatching corrupts the store's file that matches a pattern, at a percentage of its size.
func corruptMatching(t testing.TB, dir, pattern, how string, percent int) (name string) {
	names, _ := filepath.Glob(path.Join(dir, "d/store-1", pattern))
	name = names[0]
	b, err := os.ReadFile(name)
	orFatal(t, err)
	switch at := len(b) * percent / 100; how {
	case "flip":
		b[at] ^= 1
		err = os.WriteFile(name, b, 0o600)
	case "truncate":
		err = os.Truncate(name, int64(at))
	case "delete":
		err = os.Remove(name)
	}
	orFatal(t, err)
	return name
}

func dumpVersions(s *store) (all string, err error) {
	r, err := s.Read()
	if err != nil {
		return "", err
	}
	defer r.Close()
	var b []byte
	err = r.Versions(0, "", 0, 0, true, func(key []byte, v *kv.Stored) bool {
		b = append(appendVersion(b, key, v), v.Value...)
		return true
	})
	return string(b), err
}

func scrubOnce(s *store) error {
	return s.scrub(context.Background(), time.Nanosecond, &scrubProgress{})
}

func TestCorruptStoreIsReplaced(t *testing.T) {
	finders := map[string]func(*store) error{
		"read":  func(s *store) error { _, err := dumpVersions(s); return err },
		"scrub": func(s *store) error { s.Scrub(t.Context(), time.Millisecond); _, err := s.Corruption(); return err },
		"check": func(s *store) error { err := s.checkFiles(); s.report(err); return err },
		"send":  func(s *store) error { _, err := s.Checkpoint(); return err },
	}
	for _, c := range []string{
		"*.blob flip read", "*.blob truncate read", "*.blob delete read", "*.sst flip read", "*.sst flip scrub",
		"*.blob flip scrub", "MANIFEST-* flip scrub", "*.sst delete check", "*.blob truncate check",
		"MANIFEST-* delete check", "MANIFEST-* truncate send", "marker.manifest* delete check",
		"marker.format* delete check",
	} {
		f := strings.Fields(c)
		s, dir := filledStore(t, 1000, -1)
		if f[2] == "read" { // which must not come from a cache
			orFatal(t, s.Close())
			s = openRepairing(t, nil, dir)
		}
		name := corruptMatching(t, dir, f[0], f[1], 40)
		err := finders[f[2]](s)
		if n, _ := s.Corruption(); !errors.Is(err, balsa.ErrCorrupt) || n != 1 ||
			pebblefmt.IsTable(name) && !strings.Contains(err.Error(), name) {
			t.Fatalf("%s: found %d: %v", c, n, err)
		}
		orFatal(t, s.Close())
		before, _ := filepath.Glob(dir + "/d/store-1/*")
		if s = openRepairing(t, nil, dir); s.State().Index != 0 {
			t.Fatalf("%s: the corrupt store is used again", c)
		}
		if !s.isPlaceholder() { // a torn MANIFEST leaves a store that is behind
			continue
		}
		next, err := s.Successor()
		orFatal(t, errors.Join(err, s.Sync(), next.Commit(&kv.DiskBatch{State: kv.DiskState{Index: 7}}), next.Sync()))
		if after, _ := filepath.Glob(dir + "/d/store-1/*"); !slices.Equal(before, after) {
			t.Fatalf("%s: before its replacement the store has %v of %v", c, after, before)
		}
		orFatal(t, errors.Join(next.Succeed(), s.Close(), next.Close()))
		s = openRepairing(t, nil, dir)
		stores, _ := filepath.Glob(dir + "/d/store-*")
		evidence, _ := filepath.Glob(dir + "/evidence/*")
		if _, err := s.Corruption(); err != nil || s.State().Index != 7 || len(stores) != 1 || len(evidence) > 3 ||
			f[1] != "delete" && !slices.Contains(evidence, dir+"/evidence/"+path.Base(name)) {
			t.Errorf("%s: %v, %+v, %v, %v", c, err, s.State(), stores, evidence)
		}
	}
}

func TestPlaceholder(t *testing.T) {
	s, dir := filledStore(t, 1000, -1)
	for _, intact := range []bool{false, true, false} { // the second flip undoes the first
		corruptMatching(t, dir, "*.blob", "flip", 40)
		s.report(scrubOnce(s))
		orFatal(t, s.Close())
		if s = openRepairing(t, nil, dir); s.isPlaceholder() == intact {
			t.Fatalf("intact: %v, and the state is %+v", intact, s.State())
		}
	}
	orFatal(t, errors.Join(s.Commit(&kv.DiskBatch{State: kv.DiskState{Index: 1}}), s.Sync(), s.Close()))
	if s = openRepairing(t, nil, dir); s.State().Index != 1 {
		t.Errorf("after a replay the state is %+v", s.State())
	}
}

func TestCurrentIsKeptTwice(t *testing.T) {
	s, dir := filledStore(t, 10, -1)
	for _, how := range []string{"flip", "truncate", "delete"} {
		corruptMatching(t, dir, "../"+currentCopy, how, 40)
		orFatal(t, errors.Join(s.checkFiles(), s.Close()))
		corruptMatching(t, dir, "../"+currentFile, how, 40)
		if s = openRepairing(t, nil, dir); s.State().Index != 10 {
			t.Fatalf("%s: %+v", how, s.State())
		}
		orFatal(t, s.Sync())
	}
}

func TestScrubResumes(t *testing.T) {
	s, _ := filledStore(t, 1000, -1)
	live, err := s.liveFiles()
	orFatal(t, err)
	names := slices.Sorted(maps.Keys(live))
	p := scrubProgress{started: time.Now().UnixMilli(), store: s.number, file: pebblefmt.FileNumber(names[0])}
	start := time.Now()
	for range 2 { // the second is not due
		orFatal(t, s.scrub(t.Context(), time.Hour, &p))
		b, err := readFile(s.dataDir.files, path.Join(s.dataDir.Dir, scrubFile), 256)
		orFatal(t, err)
		p = parseScrubProgress(b, time.Now())
	}
	read, completed := s.ScrubStatus()
	if read < live[names[1]] || read > live[names[1]]*3/2 || completed.UnixMilli() != p.started {
		t.Errorf("read %d of %v, completed at %v: %+v", read, live, completed, p)
	}
	if took := time.Since(start); float64(read)/took.Seconds() > 2*scrubBytesPerSecondMin {
		t.Errorf("read %d bytes in %v", read, took)
	}
	if rate := scrubRate(map[string]int64{"": 1 << 50}, time.Hour); rate != scrubBytesPerSecondMax {
		t.Errorf("the rate is %v", rate)
	}
}

// corrupted returns the placeholder of a corrupt filledStore.
func corrupted(t testing.TB, keys int, compacted int64, fault string) (s *store, dir, versions string) {
	s, dir = filledStore(t, keys, compacted)
	versions, err := dumpVersions(s)
	orFatal(t, err)
	var pattern, how string
	var percent int
	fmt.Sscan(fault, &pattern, &how, &percent)
	corruptMatching(t, dir, pattern, how, percent)
	s.report(scrubOnce(s))
	orFatal(t, s.Close())
	return openRepairing(t, nil, dir), dir, versions
}

func TestRebuild(t *testing.T) {
	long.Sweep(t)
	const keys = 2 * pageVersionsMax
	for _, c := range []struct {
		own, other string
		keys       int
		compacted  int64
		want       string
	}{
		{"*.blob flip 20", "*.blob flip 60", keys - 100, 5, ""},
		{"*.sst flip 20", "*.sst flip 60", keys + 100, -1, ""},
		{"*.blob delete", "*.sst flip 85", keys, -1, ""},
		{"*.blob flip 20", "*.blob flip 20", keys, -1, "no member can read the value"},
		{"*.sst flip 20", "*.sst flip 20", keys, -1, "no member can read the keys"},
		{"*.sst flip 20", "*.sst flip 60", keys - 1, -1, "does not have all of these revisions"},
		{"*.sst flip 20", "*.sst flip 60", keys, 5, "does not have all of these revisions"},
		{"*.sst delete", "*.sst flip 60", keys, -1, "is missing"},
	} {
		s, dir, want := corrupted(t, keys, -1, c.own)
		other, _, _ := corrupted(t, c.keys, c.compacted, c.other)
		err := s.Rebuild(t.Context(), []rebuildSource{other.ReadCorrupt})
		orFatal(t, s.Close())
		s = openRepairing(t, nil, dir)
		got, _ := dumpVersions(s)
		if c.want == "" && (err != nil || got != want || s.State().Index != keys) ||
			c.want != "" && (!strings.Contains(fmt.Sprint(err), c.want) || !s.isPlaceholder()) {
			t.Errorf("%+v: %v, and then %+v", c, err, s.State())
		}
	}
}

// markedClone returns the placeholder for a copy of the test's store.
func (p *modelTest) markedClone() (*store, *memfs.FS) {
	for range 40 {
		if p.batch(); p.r.IntN(10) == 0 {
			p.trim(20)
		}
	}
	p.must(p.d.Sync())
	fs := p.fs.KillClone()
	p.must(errors.Join(p.d.Close(), writeFile(fs, "d/store-1/"+corruptFile,
		(&corruptionError{wholeStore, "test"}).mark())))
	return openRepairing(p.t, fs, ""), fs
}

// TestRebuildKeepsHistory compares a rebuilt store with the model: tombstones, events, leases and counts.
func TestRebuildKeepsHistory(t *testing.T) {
	for seed := range uint64(20) {
		p := newModelTest(t, seed)
		s, fs := p.markedClone()
		p.must(errors.Join(s.Rebuild(t.Context(), nil), s.Close()))
		p.m.trim(max(p.m.Compacted, 0))
		p.m.Bytes, p.m.trimmed, p.more, p.fs = p.m.Bytes-p.m.trimmed, 0, false, fs
		p.open()
		for range 10 {
			p.check()
			p.batch()
		}
		p.must(p.d.Close())
	}
}

// TestRebuildAfterRestore: the rebuilt store is older than a snapshot that has arrived meanwhile.
func TestRebuildAfterRestore(t *testing.T) {
	s, dir, _ := corrupted(t, 500, -1, "*.blob flip 20")
	other, _, _ := corrupted(t, 500, -1, "*.blob flip 80")
	err := s.Rebuild(t.Context(), []rebuildSource{func(request []byte) ([]byte, error) {
		next, err := s.Successor()
		orFatal(t, errors.Join(err, next.Commit(&kv.DiskBatch{State: kv.DiskState{Index: 900}}), next.Succeed(),
			next.Close()))
		return other.ReadCorrupt(request)
	}})
	orFatal(t, s.Close())
	if s = openRepairing(t, nil, dir); !errors.Is(err, errReplaced) || s.State().Index != 900 {
		t.Errorf("%v, and then %+v", err, s.State())
	}
}

func FuzzRepair(f *testing.F) {
	s, _, _ := corrupted(f, 200, -1, "*.blob flip 20")
	v := kv.DiskChange{Key: "00001", Now: kv.Stored{Length: 200,
		Version: kv.Version{CreateRevision: 3, ModRevision: 3, Version: 1}}}
	f.Add(appendListed([]byte{requestValues}, &v))
	f.Add(append([]byte{requestVersions}, make([]byte, 30)...))
	f.Add(fmt.Appendf(nil, scrubFormat, 2, 1, 1, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = s.ReadCorrupt(b)
		_, _ = s.ReadCorrupt(seal(bytes.Clone(b)))
		parseValues(b, []*kv.DiskChange{{Now: kv.Stored{Length: 3}}})
		parseScrubProgress(b, time.Now())
	})
}
