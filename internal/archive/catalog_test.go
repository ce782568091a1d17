package archive

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

func manifestObject(t *testing.T, m header) (name string, data []byte) {
	data, err := m.appendTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	return fullDir + m.History + "-" + backupID(m.Last.Point) + "-" + checksum(data), data
}

func (f *fixture) addManifest(m header) {
	name, data := manifestObject(f.t, m)
	f.bucket.Set(name, data)
}

func (f *fixture) addClaim(history string, generation uint64, others ...claimEntry) {
	r := record{kind: kindClaim, history: history, number: generation, micros: int64(len(f.bucket.Names("")))}
	f.check(f.putRecord(f.t.Context(), r, header{Others: others}))
}

// corruptAll overwrites the objects with a prefix.
func (f *fixture) corruptAll(prefix string) {
	for _, name := range f.bucket.Names("") {
		if strings.HasPrefix(name, prefix) {
			f.bucket.Set(name, []byte("garbage"))
		}
	}
}

// picked returns the history that a restore takes. Unlike Choose, it reads no revisions.
func (f *fixture) picked(id string) (string, error) {
	c, err := f.read(f.t.Context(), "")
	if err != nil {
		return "", err
	}
	h, err := c.pick(f.t.Context(), id)
	if err != nil {
		return "", err
	}
	return h.id, nil
}

// TestSkippedHistories: an unreadable history is skipped only if it is retired or replaced, and not the reader's own.
func TestSkippedHistories(t *testing.T) {
	forAll(func(c *choices) {
		f, other, current := newFixture(t), hexID(1), hexID(2)
		state := oneOf(c, "rival", "listed", "deleted", "replaced", "listed and claimed")
		if state != "deleted" {
			f.addFull(other, 10)
		}
		if state == "replaced" {
			f.addFull(current, 5, other)
		} else {
			f.addFull(current, 5)
		}
		var others []claimEntry
		if strings.HasPrefix(state, "listed") {
			others = []claimEntry{{History: other}}
		}
		f.addClaim(current, 1, others...)
		if state == "listed and claimed" {
			f.addClaim(other, 1)
		}
		pending := oneOf(c, "", other)
		cat, err := f.read(t.Context(), pending)
		f.check(err)
		isRetired := pending == "" && (state == "listed" || state == "deleted")
		isReplaced := pending == "" && state == "replaced"
		if cat.isRetired(other) != isRetired {
			t.Errorf("%s, pending %q: retired is %v", state, pending, !isRetired)
		}
		if got := cat.maySkip(other, markUnreadable(fs.ErrPermission)); got != (isRetired || isReplaced) {
			t.Errorf("%s, pending %q: skipped is %v", state, pending, got)
		}
	})
}

// TestGrowthOfARetiredHistory makes the archive ambiguous, even if its log cannot be listed or its clock is behind.
func TestGrowthOfARetiredHistory(t *testing.T) {
	forAll(func(c *choices) {
		f, old, current := newFixture(t), hexID(1), hexID(2)
		f.addFull(old, 10)
		f.addSegment(old, 10, 20)
		f.addFull(current, 5)
		f.addClaim(current, 1, claimEntry{History: old, End: at(20).Point})
		reached := record{kind: kindReached, history: old, number: 20}
		growth := oneOf(c, "none", "segment", "full backup")
		switch growth {
		case "segment":
			f.addSegment(old, 20, 21)
			reached.number = 21
		case "full backup":
			m := header{History: old, Last: at(21)}
			m.Last.Time = at(15).Time
			f.addManifest(m)
		}
		f.check(f.putRecord(t.Context(), reached, header{}))
		failure := oneOf(c, nil, fs.ErrPermission, errInjected)
		f.failing[logDir(old)] = failure
		var want error
		if failure == errInjected {
			want = errInjected
		} else if growth != "none" {
			want = ErrAmbiguous
		}
		got, err := f.picked("")
		if !errors.Is(err, want) || (got == current) != (want == nil) {
			t.Errorf("growth: %s, listing: %v; a restore takes %q, %v", growth, failure, got, err)
		}
	})
}

// TestRevisionOfADeletedHistory stays in the claim. A restored server must not reuse it.
func TestRevisionOfADeletedHistory(t *testing.T) {
	f, old, current := newFixture(t), hexID(1), hexID(2)
	f.addFull(current, 5, old)
	f.check(f.putRecord(t.Context(), record{kind: kindReached, history: old, number: 20}, header{Last: at(20)}))
	claim := header{Ends: map[string]Point{old: {Index: 30, Revision: 30}}}
	f.check(f.putRecord(t.Context(), record{kind: kindClaim, history: current, number: 1}, claim))
	if got, err := f.RevisionMax(t.Context()); got != 30 || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
}

// TestPromotionOutlastsOtherClaims: neither its repetition nor the claim of a history without a backup changes it.
func TestPromotionOutlastsOtherClaims(t *testing.T) {
	for _, later := range []record{{history: hexID(1), number: 1}, {history: hexID(3), number: 2}} {
		f, promoted, retired := newFixture(t), hexID(1), claimEntry{History: hexID(2), Retired: true}
		f.addFull(promoted, 10)
		f.addFull(retired.History, 20, promoted)
		f.addClaim(promoted, 1, retired)
		f.addClaim(later.history, later.number, retired)
		got, err := f.picked("")
		if got != promoted || !f.catalog().isClaimed(promoted) {
			t.Errorf("after the claim %+v, a restore takes %q, %v", later, got, err)
		}
	}
}

// TestRestoreWithoutAnIntactClaim: a named history is still restorable. Only an unreadable claim may return.
func TestRestoreWithoutAnIntactClaim(t *testing.T) {
	for _, isCorrupt := range []bool{false, true} {
		f, old, current := newFixture(t), hexID(1), hexID(2)
		f.addFull(old, 10)
		f.addFull(current, 5, old)
		f.addClaim(current, 1, claimEntry{History: old, End: at(10).Point})
		if isCorrupt {
			f.corruptAll(recordDir)
		} else {
			f.failing[recordDir+string(kindClaim)] = fs.ErrPermission
		}
		_, err := f.picked(current)
		f.check(err)
		_, err = f.picked("")
		if !errors.Is(err, ErrAmbiguous) || errors.Is(err, fs.ErrPermission) == isCorrupt {
			t.Errorf("corrupt: %v; got %v", isCorrupt, err)
		}
		if claimErr := f.catalog().claimErr; (claimErr == nil) != isCorrupt {
			t.Errorf("corrupt: %v; the claim's error is %v", isCorrupt, claimErr)
		}
	}
}

// TestSuccessorWithoutAClaim is current, as in an archive of 0.3.0.
func TestSuccessorWithoutAClaim(t *testing.T) {
	f, old, current := newFixture(t), hexID(2), hexID(1)
	f.addManifest(header{History: old, Last: at(10)})
	f.addManifest(header{History: current, Last: at(20), Started: at(11).Time, Replaces: []string{old}})
	if got, err := f.picked(""); got != current {
		t.Errorf("a restore takes %q, %v", got, err)
	}
}

// TestOnlyAnUnusedArchiveIsEmpty: after ErrEmpty, an automatic restore bootstraps a cluster without data.
func TestOnlyAnUnusedArchiveIsEmpty(t *testing.T) {
	id := hexID(1)
	for name, test := range map[string]struct {
		prepare func(*fixture)
		want    error
	}{
		"nothing":   {func(*fixture) {}, ErrEmpty},
		"a segment": {func(f *fixture) { f.addSegment(id, 1, 2) }, ErrCorrupt},
		"a claim":   {func(f *fixture) { f.addClaim(id, 1) }, ErrCorrupt},
	} {
		f := newFixture(t)
		test.prepare(f)
		if _, err := f.picked(""); !errors.Is(err, test.want) {
			t.Errorf("with %s: got %v", name, err)
		}
	}
	f := newFixture(t)
	f.failing[f.addFull(id, 1).name] = fs.ErrPermission
	if _, err := f.read(t.Context(), ""); !errors.Is(err, ErrUnreadable) {
		t.Errorf("with an unreadable manifest: got %v", err)
	}
}

// TestCatalogReportsFailedReads, so that no caller acts on a part of it.
func TestCatalogReportsFailedReads(t *testing.T) {
	old, current := hexID(1), hexID(2)
	for _, failing := range []string{fullDir, recordDir, fullDir + old, fullDir + current} {
		f := newFixture(t)
		f.addFull(old, 10)
		f.addFull(current, 5, old)
		f.addClaim(current, 1, claimEntry{History: old, End: at(9).Point})
		f.failing[failing] = errInjected
		if c, err := f.readAll(t.Context()); !errors.Is(err, errInjected) || c.isComplete {
			t.Errorf("with %s failing: complete is %v, %v", failing, c.isComplete, err)
		}
		for _, id := range []string{"", old} {
			if got, err := f.picked(id); !errors.Is(err, errInjected) {
				t.Errorf("with %s failing, a restore of %q takes %q, %v", failing, id, got, err)
			}
		}
	}
}

// TestAmbiguityNamesEachHistory, also one that is unreadable. Otherwise the operator may choose older data.
func TestAmbiguityNamesEachHistory(t *testing.T) {
	for _, denied := range []string{hexID(1), hexID(2)} {
		f := newFixture(t)
		f.addFull(hexID(1), 10)
		f.addFull(hexID(2), 5)
		f.addClaim(hexID(1), 1)
		f.failing[fullDir+denied] = fs.ErrPermission
		_, err := f.picked("")
		if !errors.Is(err, ErrAmbiguous) {
			t.Fatalf("got %v", err)
		}
		for _, want := range []string{hexID(1) + " (", hexID(2) + " (", denied + " (it may have the newest data"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q lacks %q", err, want)
			}
		}
	}
}

// TestConflictCheckFails: the current history's backups continue. A rival must not conclude that it has no conflict.
func TestConflictCheckFails(t *testing.T) {
	f, old, current := newFixture(t), hexID(1), hexID(2)
	f.addFull(old, 10)
	own, rival := f.addFull(current, 5, old), f.addFull(hexID(3), 5)
	f.addClaim(current, 1, claimEntry{History: old, End: at(10).Point}, claimEntry{History: rival.History})
	f.failing[logDir(old)] = errInjected
	u := f.uploader(time.Hour)
	found, err := u.owner.acquire(t.Context(), f.catalog(), time.Time{}, own.header)
	if err != nil || found.err != nil {
		t.Errorf("the current history's leader finds %+v, %v", found, err)
	}
	found, err = u.owner.acquire(t.Context(), f.catalog(), time.Time{}, rival.header)
	if !errors.Is(err, errInjected) {
		t.Errorf("the rival finds %+v, %v", found, err)
	}
}

// TestConflictWithACorruptHistory is reported, but does not stop the backups.
func TestConflictWithACorruptHistory(t *testing.T) {
	f, own, other := newFixture(t), hexID(1), hexID(2)
	f.addFull(own, 5)
	f.addFull(other, 10)
	f.corruptAll(fullDir + other)
	found, err := f.uploader(time.Hour).owner.conflictIn(t.Context(), f.catalog(), own)
	if err != nil || !found.displaced {
		t.Errorf("got %+v, %v", found, err)
	}
}

// TestConflictCheckStalls: the current history's leader gives up on another's listing earlier than a rival does.
func TestConflictCheckStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, old, current := newFixture(t), hexID(1), hexID(2)
		f.addFull(current, 5, old)
		f.addFull(old, 10)
		f.addClaim(current, 1, claimEntry{History: old, End: at(10).Point})
		timeOf := func(id string) time.Duration {
			store := new(fakestore.Bucket)
			store.SetFault(func(int, string, string) error { return objstore.ErrStalled })
			c, start := f.catalog(), time.Now()
			c.Archive = NewScheduled(&fakestore.Client{Bucket: store}, objstore.GoScheduler{}).failFast()
			f.uploader(time.Hour).owner.conflictIn(t.Context(), c, id)
			return time.Since(start)
		}
		if own := timeOf(current); own >= time.Minute {
			t.Errorf("the current history's leader waits for %v", own)
		}
		if rival := timeOf(hexID(3)); rival < time.Minute {
			t.Errorf("a rival waits only for %v", rival)
		}
	})
}

// TestLossOfARecoveryIsNamed, whichever histories come before the one that has the writes.
func TestLossOfARecoveryIsNamed(t *testing.T) {
	const former = 7
	for _, test := range []struct {
		survivor datadir.Origin
		failing  string
		failure  error
		want     string
	}{
		{survivor: datadir.Origin{Index: 5, Term: 1, Revision: 5}, want: "which has writes"},
		{survivor: datadir.Origin{Revision: 10}, want: "which may have writes"},
		{survivor: datadir.Origin{Index: 10, Term: 1, Revision: 10}},
		{failing: fullDir + hexID(3), failure: fs.ErrPermission, want: "which is unreadable"},
		{failing: fullDir + hexID(3), failure: errInjected, want: "which is unreadable"},
		{failing: logDir(hexID(3)), failure: errInjected, want: "which is unreadable"},
	} {
		f := newFixture(t)
		f.addFull(hexID(1), 10)
		f.corruptAll(fullDir)
		f.addFull(hexID(2), 20)
		f.addManifest(header{History: hexID(3), Cluster: former, Last: at(10)})
		all, err := f.listHistories(t.Context())
		f.check(err)
		f.failing[test.failing] = test.failure
		u := f.uploader(time.Hour)
		u.options.PreviousIDs, u.options.Origin = []uint64{former}, test.survivor
		u.options.Origin.Kind = datadir.Recovered
		got := u.owner.lostIn(t.Context(), &catalog{Archive: f.Archive, all: all}, all)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
