package archive

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

type testMarker struct {
	isSet, peerKnows bool
	announced        int
}

func (m *testMarker) IsSet() bool { return m.isSet }
func (m *testMarker) Set()        { m.isSet = true }

func (m *testMarker) AskPeers(context.Context) {
	if m.isSet {
		m.announced++
	}
	m.isSet = m.isSet || m.peerKnows
}

func (f *fixture) markedMember(id uint64, term raft.Term, marker *testMarker) *testMember {
	m := f.member(id, term)
	m.u.options.Marker = marker
	return m
}

// empty removes all objects. The function that it returns puts them back.
func (f *fixture) empty() (putBack func()) {
	ctx, objects := f.t.Context(), map[string][]byte{}
	dirs := []string{fullDir, recordDir}
	for _, h := range f.catalog().all {
		dirs = append(dirs, logDir(h.id), dataDir(h.id))
	}
	for _, dir := range dirs {
		names, err := f.list(ctx, dir, "")
		f.check(err)
		for _, name := range names {
			o, err := f.Store.Get(ctx, name)
			f.check(errors.Join(err, f.delete(ctx, name)))
			objects[name] = o.Data
		}
	}
	return func() {
		for name, data := range objects {
			f.check(f.Store.Put(ctx, name, data))
		}
	}
}

// forbidUploads fails the test at each upload, until the function that it returns is called.
func (m *testMember) forbidUploads() (allow func()) {
	was := m.before
	m.before = func(op, name string) error {
		if op == "put" {
			m.t.Errorf("%s was uploaded", name)
		}
		return nil
	}
	return func() { m.before = was }
}

func (m *testMember) expectVanished(want bool) {
	m.t.Helper()
	for range 2 * followRounds {
		m.apply()
		m.step()
	}
	s := m.u.Status()
	if strings.Contains(s.Error, errVanished.Error()) != want || s.Newest.IsZero() != want || !want && s.Error != "" {
		m.t.Fatalf("the status is %+v", s)
	}
}

// TestVanishedArchive: no member writes to an emptied store, until its objects are back, or a backup is requested.
func TestVanishedArchive(t *testing.T) {
	f, marker := newFixture(t), &testMarker{}
	m := f.markedMember(1, 1, marker)
	m.expectVanished(false)
	if !marker.isSet || marker.announced != 1 {
		t.Fatalf("after the first backup, the marker is %+v", marker)
	}
	putBack, allow := f.empty(), m.forbidUploads()
	m.expectVanished(true)
	for _, other := range []*testMember{
		f.markedMember(2, 2, &testMarker{isSet: true}), f.markedMember(3, 2, &testMarker{peerKnows: true}),
		f.markedMember(4, 0, &testMarker{isSet: true}),
	} {
		other.forbidUploads()
		other.expectVanished(true)
	}
	putBack()
	allow()
	m.expectVanished(false)

	f.empty()
	m.expectVanished(true)
	request := m.u.requestFull()
	m.step()
	if done, err := m.u.outcome(request); !done || err != nil {
		t.Fatalf("the requested backup: %v, %v", done, err)
	}
	m.expectVanished(false)
	f.empty()
	m.forbidUploads()
	m.expectVanished(true)
}

// TestVanishedBeforeAPoll: neither a clean stop nor a scheduled backup writes to a store that was just emptied.
func TestVanishedBeforeAPoll(t *testing.T) {
	f := newFixture(t)
	m := f.markedMember(1, 1, &testMarker{})
	m.expectVanished(false)
	f.empty()
	m.forbidUploads()
	m.apply()
	if err := m.u.Finish(t.Context()); !errors.Is(err, errVanished) {
		t.Errorf("Finish returned %v", err)
	}
	m.now = m.now.Add(2 * time.Hour)
	m.u.StepFull(t.Context())
	m.expectVanished(true)
}

// TestVanishedDuringAFullBackup: it gets no manifest.
func TestVanishedDuringAFullBackup(t *testing.T) {
	f := newFixture(t)
	m := f.markedMember(1, 1, &testMarker{})
	m.expectVanished(false)
	m.now = m.now.Add(2 * time.Hour)
	m.before = func(op, name string) error {
		if op == "put" && strings.HasPrefix(name, partsDir) {
			f.empty()
			m.forbidUploads()
			m.u.StepLog(t.Context())
		}
		return nil
	}
	m.u.StepFull(t.Context())
	m.expectVanished(true)
}

// TestOnlyAnotherClustersHistory: such an archive has vanished too, but only for a cluster that has had a backup.
func TestOnlyAnotherClustersHistory(t *testing.T) {
	f := newFixture(t)
	other := f.member(1, 1)
	other.u.options.Cluster = 7
	other.step()
	m := f.markedMember(2, 1, &testMarker{isSet: true})
	m.u.options.Cluster = 8
	allow := m.forbidUploads()
	m.expectVanished(true)
	allow()
	m.u.options.Marker = &testMarker{}
	if m.step(); m.u.Status().LastFull.IsZero() {
		t.Errorf("a new cluster has taken no backup: %+v", m.u.Status())
	}
}

// TestWhatIsATraceOfTheArchive: the marker is set, and the member of cluster 8 has found no history of its own. An
// archive with a trace has not vanished, and a full backup repairs it.
func TestWhatIsATraceOfTheArchive(t *testing.T) {
	of := func(cluster uint64) []*backupHistory {
		return []*backupHistory{{id: "a", fulls: []object{{header: header{Cluster: cluster}}}}}
	}
	withoutManifest, retired := []*backupHistory{{id: "a"}}, header{Others: []claimEntry{{History: "a"}}}
	for name, test := range map[string]struct {
		catalog              catalog
		isRequested          bool
		atLeader, atFollower bool // whether it has vanished
	}{
		"nothing":              {catalog{}, false, true, true},
		"a requested backup":   {catalog{}, true, false, true},
		"its own claim":        {catalog{claimed: []string{"held"}}, false, false, false},
		"another claim":        {catalog{claimed: []string{"b"}}, false, true, true},
		"a log":                {catalog{all: withoutManifest}, false, false, false},
		"a retired log":        {catalog{all: withoutManifest, claim: retired}, false, true, true},
		"another cluster":      {catalog{all: of(7)}, false, true, true},
		"an unknown directory": {catalog{all: of(8)}, false, true, false},
	} {
		l := newFixture(t).markedMember(1, 1, &testMarker{isSet: true}).u.locator
		l.options.Cluster, l.owner.holds = 8, "held"
		l.isFullRequested = func() bool { return test.isRequested }
		for term, want := range map[raft.Term]bool{1: test.atLeader, 0: test.atFollower} {
			if err := l.checkVanished(t.Context(), &test.catalog, term); errors.Is(err, errVanished) != want {
				t.Errorf("%s, in term %d: got %v", name, term, err)
			}
		}
	}
}

// TestMarkerFromAPeer: the listing may predate the peer's backup, so the member lists again before it decides.
func TestMarkerFromAPeer(t *testing.T) {
	for peerKnows, want := range map[bool]error{true: errNewlyMarked, false: nil} {
		l := newFixture(t).markedMember(1, 1, &testMarker{peerKnows: peerKnows}).u.locator
		if err := l.checkVanished(t.Context(), &catalog{}, 1); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
