package offline

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// moments are atomic copies of a running member. Its log has 10 more entries in each, and the store lacks the last 5.
// The log of copy 3 is compacted up to its store, and copy 4 is that member after a clean stop.
type moments struct {
	dirs []string
	keys map[raft.Index]map[string]kv.KeyValue
}

func runMember(t *testing.T, term raft.Term) moments {
	dir, _ := fixture(t, true)
	check(os.WriteFile(filepath.Join(dir, "epoch"), nil, 0o600)) // it has run
	o := (&Dir{path: dir}).walOptions()
	o.SegmentBytes = 256 << 10
	log := must(wal.Open(nosyncfs.OS(), filepath.Join(dir, "wal"), o))
	store := must(storeOn(disk.Open(disk.Options{
		Dir: filepath.Join(dir, "store"), Deterministic: true, UnsafeNoFsync: true,
	})))
	m := moments{keys: map[raft.Index]map[string]kv.KeyValue{}}
	copyAll := func() {
		m.dirs = append(m.dirs, t.TempDir())
		check(os.CopyFS(m.dirs[len(m.dirs)-1], os.DirFS(dir)))
	}
	random := rand.New(rand.NewPCG(3, uint64(term)))
	for n := raft.Index(1); n <= 40; n++ {
		c := randomCommand(random, synced+n, store)
		e := raft.Entry{Term: term, Index: synced + n, Type: raft.EntryCommand}
		e.Data = must(c.AppendBinary(bytes.Repeat([]byte{1}, host.HeaderBytes)))
		save := wal.Save{Group: serverGroup, HardState: raft.HardState{CurrentTerm: term}, Entries: []raft.Entry{e}}
		if n == 40 {
			save.First, save.BaseTerm = synced+36, term
		}
		check(log.Append([]wal.Save{save}))
		check(store.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{
			balsa.NewEntry[kv.Command, kv.Response](e.Index, term, c, nil),
		})))
		m.keys[n] = keysOf(store)
		switch n % 10 {
		case 5:
			check(store.Sync())
		case 0:
			copyAll()
		}
	}
	check(errors.Join(log.Close(), store.Close()))
	copyAll()
	return m
}

// mix returns a directory whose parts are from different moments.
func (m moments) mix(t *testing.T, store, segments, rest int) *Dir {
	d := &Dir{path: t.TempDir(), temp: t.TempDir()}
	check(os.CopyFS(d.path, os.DirFS(m.dirs[rest])))
	replaceDir(d, "store", m.dirs[store])
	replaceDir(d, "wal", m.dirs[segments])
	return d
}

func replaceDir(d *Dir, name, from string) {
	check(os.RemoveAll(d.join(name)))
	check(os.CopyFS(d.join(name), os.DirFS(filepath.Join(from, name))))
}

// read returns the number of entries in the copy's state, which must be the member's after those, or the error.
func (m moments) read(t *testing.T, d *Dir) string {
	before := checksums(d.path)
	s, err := ReadLiveCopy(d.path, t.TempDir(), true)
	if err != nil {
		return err.Error()
	}
	keys := keysOf(s.Store)
	s.Close()
	if !reflect.DeepEqual(keys, m.keys[s.last.Index-synced]) || !maps.Equal(before, checksums(d.path)) {
		t.Errorf("the keys are not those after entry %d, or the copy has changed", s.last.Index)
	}
	return fmt.Sprint(uint64(s.last.Index - synced))
}

func TestLiveCopyInAnyOrder(t *testing.T) {
	t.Parallel()
	m := runMember(t, 2)
	for _, store := range []int{0, 1, 3} {
		for _, segments := range []int{0, 1, 3} {
			want := max(10*store+5, 10*segments+10)
			if segments == 3 && store < 3 {
				want = 10*store + 5
			}
			for _, rest := range []int{0, 1, 3} {
				if got := m.read(t, m.mix(t, store, segments, rest)); got != fmt.Sprint(want) {
					t.Errorf("store %d, segments %d, rest %d: got %s, want %d", store, segments, rest, got, want)
				}
			}
		}
	}
}

func TestLiveCopyWithFaults(t *testing.T) {
	t.Parallel()
	m := runMember(t, 2)
	remove := func(pattern string) func(*Dir) {
		return func(d *Dir) {
			for _, path := range d.glob(pattern) {
				check(os.Remove(path))
			}
		}
	}
	laterManifest := func(d *Dir) {
		for _, path := range d.glob("store/*/MANIFEST-*") {
			check(copyFile(strings.Replace(path, d.path, m.dirs[2], 1), path))
		}
	}
	// tear clears the third frame from the end.
	tear := func(d *Dir) {
		b := must(os.ReadFile(d.join("wal/wal-0000000000000002")))
		at := len(b)
		for range 3 {
			at = bytes.LastIndex(b[:at], []byte("bFrm"))
		}
		clear(b[at : at+4096])
		check(os.WriteFile(d.join("wal/wal-0000000000000002"), b, 0o600))
	}
	for name, c := range map[string]struct {
		store, rest int
		fault       func(*Dir)
		want        string
	}{
		"newer MANIFEST":            {0, 2, laterManifest, "30"},
		"newer MANIFEST, and a gap": {0, 3, laterManifest, "the WAL cannot replace them"},
		"no tables":                 {1, 1, remove("store/*/*.sst"), "the WAL cannot replace them"},
		"no WAL":                    {1, 1, remove("wal/*"), "WAL is missing"},
		"torn segment":              {1, 1, tear, "17"},
		"torn, without a summary":   {1, 1, func(d *Dir) { tear(d); remove("wal-summary")(d) }, "nor its summary"},
		"corrupt after a stop":      {3, 4, tear, "had stopped"},
	} {
		d := m.mix(t, c.store, c.rest, c.rest)
		c.fault(d)
		if got := m.read(t, d); !strings.HasSuffix(got, c.want) && !strings.Contains(got, " "+c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
	d := m.mix(t, 1, 1, 1)
	tear(d)
	if _, err := ReadLiveCopy(d.path, t.TempDir(), false); !strings.Contains(fmt.Sprint(err), "before its end") {
		t.Errorf("corruption passes for the end of the log: %v", err)
	}
}

// A new leader has overwritten the log after it was copied, and before the store was.
func TestLiveCopyWithOverwrittenLog(t *testing.T) {
	t.Parallel()
	m := runMember(t, 2)
	d := m.mix(t, 1, 1, 1)
	replaceDir(d, "store", runMember(t, 3).dirs[0])
	if got := m.read(t, d); !strings.Contains(got, "another history") {
		t.Errorf("ReadLiveCopy: %s", got)
	}
	store := must(d.openStore())
	defer store.Close()
	if _, err := balsa.LoadDataDir(balsa.Config{Dir: d.path}, store); !errors.Is(err, balsa.ErrCorrupt) {
		t.Errorf("LoadDataDir: %v", err)
	}
}
