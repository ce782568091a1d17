package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// failDownloads fails the downloads of the objects with one of the prefixes.
func (s *site) failDownloads(failure error, prefixes ...string) {
	s.fault = func(method, name string) error {
		isPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if method == "GET" && slices.ContainsFunc(prefixes, isPrefix) {
			return failure
		}
		return nil
	}
}

func (w *sites) lastSegments(n int) []string {
	log := w.store.Names(logsDir)
	return log[len(log)-n:]
}

// uploadsTo counts the site's manifests and segments in a history, since the request with the index from.
func (s *site) uploadsTo(from int, history string) int {
	return s.count(from, "PUT", fullDir+history) + s.count(from, "PUT", logDir(history))
}

// fingerprintedSite remembers the terms of its compacted entries, and the first command of each.
type fingerprintedSite struct{ *site }

func (s fingerprintedSite) Fingerprints() (all []lineage.Fingerprint) {
	for i, e := range s.log {
		if i == 0 || s.log[i-1].Term != e.Term {
			all = append(all, lineage.FingerprintOf(0, &e))
		}
		all = append(all, lineage.Fingerprint{Term: e.Term, Index: e.Index})
	}
	return all
}

// TestFirstCommandDecidesAfterACompaction whether the next leader has the archived term from the same election.
func TestFirstCommandDecidesAfterACompaction(t *testing.T) {
	for _, isReverted := range []bool{false, true} {
		w := newSites(t)
		original := w.start(w.newDisks(), "a:1")
		original.u.source = fingerprintedSite{original}
		w.run(siteStep)
		original.write()
		original.stop()
		d := original.disks
		d.log, d.compacted = slices.Clone(d.log), 2
		if isReverted {
			d.log[0].Data = []byte("from another election")
		}
		next := w.start(d, "a:1")
		next.u.source = fingerprintedSite{next}
		w.run(settleTime)
		w.expectCurrent(next)
		if continues := next.history() == original.history(); continues == isReverted {
			t.Errorf("reverted: %v; it has %+v", isReverted, next.u.Status())
		}
	}
}

// TestLeaderKnowsItsOwnUploads without its record, and without their entries.
func TestLeaderKnowsItsOwnUploads(t *testing.T) {
	w, s := idleLeader(t)
	id := s.history()
	w.remove(recordDir + string(kindWriting))
	s.compacted = raft.Index(len(s.log))
	s.write()
	w.run(settleTime)
	w.expectCurrent(s)
	if s.history() != id {
		t.Errorf("it has left its history: %+v", s.u.Status())
	}
}

// TestRestartSurvivesACompaction during the wait for an objection, although that removes the proof.
func TestRestartSurvivesACompaction(t *testing.T) {
	c := successionCase{newcomer: "copy", at: sameAddress, original: "killed"}
	original, next := c.start(t)
	next.w.run(siteStep)
	next.compacted = raft.Index(len(original.log))
	next.w.run(settleTime)
	c.expect(original, next)
}

// TestHistoryIDIsNotReused by a member that knows it from before, if the history has entries of another log.
func TestHistoryIDIsNotReused(t *testing.T) {
	for _, role := range []string{"elected again", "still the leader", "reverted follower"} {
		w, s := idleLeader(t)
		id := s.history()
		s.kill()
		if role == "reverted follower" {
			s = startFollowerOn(w, copyOf(2)(s))
		} else {
			clone := w.start(s.disks, s.address)
			w.run(settleTime)
			clone.stop()
		}
		if role != "elected again" {
			w.remove(fullDir)
		}
		if role != "still the leader" {
			s.elect()
			s.elect()
		}
		from := len(w.requests)
		s.isRunning, s.isFollower = true, false
		s.write()
		w.run(settleTime)
		if s.history() == id || s.uploadsTo(from, id) > 0 {
			t.Fatalf("%s: it writes to the history of another log: %+v", role, s.u.Status())
		}
		s.expectArchived()
	}
}

// startFollowerOn starts a follower that applies an entry in the last term of some disks, and reads the archive.
func startFollowerOn(w *sites, d disks) *site {
	d.term--
	s := w.start(d, "a:1")
	s.isFollower = true
	w.run(siteStep)
	return s
}

// TestHoldIsLostDuringAFullBackup: the cursor leaves the history at once, and the audit starts over.
func TestHoldIsLostDuringAFullBackup(t *testing.T) {
	w, s := idleLeader(t)
	id, from := s.history(), len(w.requests)
	w.put(record{kind: kindReleased, history: id, number: uint64(s.term) + 1, writer: 70}, header{})
	w.signal()
	s.u.fulls.isRunning = true
	s.write()
	s.u.StepLog(t.Context())
	if s.history() == id || s.uploadsTo(from, id) > 0 {
		t.Errorf("it writes to the history of another cluster: %+v", s.u.Status())
	}
	if audited := s.u.auditor.result; audited.term != 0 || !audited.isOutdated {
		t.Errorf("it keeps the audit %+v", audited)
	}
}

// TestMissedQuestionInALaterTerm: the idle leader takes a full backup, or a restore would take the asker's history.
func TestMissedQuestionInALaterTerm(t *testing.T) {
	w, s := idleLeader(t)
	s.elect()
	w.run(2 * siteStep)
	s.kill()
	next := w.start(newcomers["rollback"].disks(s), s.address)
	w.run(settleTime)
	w.expectCurrent(next)
	s.isRunning = true
	w.run(settleTime)
	w.expectAmbiguous()
}

// TestArchivingBesideUnreadableObjects: none of these delays the log, or starts a new history.
func TestArchivingBesideUnreadableObjects(t *testing.T) {
	for name, prepare := range map[string]func(*sites, *site) *site{
		"the manifest of the running leader": func(w *sites, s *site) *site {
			s.failDownloads(fs.ErrPermission, w.store.Names(fullDir)...)
			s.u.locator.isStale = true
			return s
		},
		"an end that was recorded": func(w *sites, s *site) *site {
			s.stop()
			s = s.restart()
			s.failDownloads(fs.ErrPermission, w.lastSegments(1)...)
			return s
		},
		"the manifest of a rival": func(w *sites, s *site) *site {
			s.stop()
			rival := w.start(w.newDisks(), "b:1")
			w.run(siteStep)
			s = s.restart()
			s.failDownloads(fs.ErrPermission, fullDir+rival.history())
			return s
		},
		"the log of a rival": func(w *sites, s *site) *site {
			s.stop()
			rival := w.start(w.newDisks(), "b:1")
			w.run(siteStep)
			s = s.restart()
			s.fail("LIST", logDir(rival.history()))
			return s
		},
	} {
		w, s := idleLeader(t)
		id := s.history()
		s = prepare(w, s)
		s.write()
		s.u.StepLog(t.Context())
		if status := s.u.Status(); status.History != id || int(status.Index) != len(s.log) {
			t.Errorf("%s: it has %+v", name, status)
		}
	}
}

// TestMissingDirectoryIsCreated by the first upload, also after a deletion.
func TestMissingDirectoryIsCreated(t *testing.T) {
	w := newSites(t)
	s := w.start(w.newDisks(), "a:1")
	s.fault = func(method, name string) error {
		if name == "" {
			t.Errorf("it sends a %s without a name", method)
		}
		if method == "LIST" && len(w.store.Names("")) == 0 {
			return fs.ErrNotExist
		}
		return nil
	}
	for range 2 {
		s.write()
		w.run(settleTime)
		w.expectCurrent(s)
		w.remove("")
	}
}

// TestOnlyAnEarlierHolderIsLeft in the store: there is no history about which the leader could ask.
func TestOnlyAnEarlierHolderIsLeft(t *testing.T) {
	w, first := idleLeader(t)
	s := first.restart()
	w.run(settleTime)
	w.remove("")
	w.put(record{kind: kindWriting, history: s.history(), number: uint64(first.term), writer: 70}, header{})
	s.elect()
	w.run(settleTime)
	w.expectCurrent(s)
}

// TestFailedListingOfADirectory stops the upload: another cluster may hold the history by now.
func TestFailedListingOfADirectory(t *testing.T) {
	w, s := idleLeader(t)
	from := len(w.requests)
	s.useDirectory()
	s.fail("LIST", recordDir)
	s.write()
	s.u.StepLog(t.Context())
	if s.uploadsTo(from, s.history()) > 0 {
		t.Errorf("it has %+v", s.u.Status())
	}
}

// TestSignalsDoNotPostponeThePeriodicListing, which notices that the leader's record is missing.
func TestSignalsDoNotPostponeThePeriodicListing(t *testing.T) {
	w, s := idleLeader(t)
	w.remove(recordDir + string(kindWriting))
	s.u.owner.seen = w.catalog().records
	for range 3 {
		w.now = w.now.Add(s.u.checkRounds() / 3 * siteInterval)
		w.signal()
		s.u.StepLog(t.Context())
	}
	if holder := w.catalog().records.holder(s.history()); holder.writer != s.u.id {
		t.Errorf("the holder is %+v", holder)
	}
}

// TestRecordsAreOrderedWithAStoppedClock, whatever their names are.
func TestRecordsAreOrderedWithAStoppedClock(t *testing.T) {
	w, s := idleLeader(t)
	for _, kind := range []recordKind{kindWriting, kindReleased} {
		w.check(s.u.owner.write(t.Context(), record{kind: kind, history: s.history(), number: 2}, header{}))
	}
	if holder := w.catalog().records.holder(s.history()); holder.kind != kindReleased {
		t.Errorf("the holder is %+v", holder)
	}
}

// TestRecordedEndIsRestorable: it includes a full backup that has overtaken the log, but nothing after a gap.
func TestRecordedEndIsRestorable(t *testing.T) {
	w, s := idleLeader(t)
	s.write()
	s.takeFull()
	want := uint64(len(s.log))
	w.check(s.u.owner.recordEnd(t.Context(), w.catalog().records))
	if got := w.catalog().records.reached(s.history()).number; got != want {
		t.Errorf("after a full backup, the end is %d, want %d", got, want)
	}
	s.write()
	s.compacted = raft.Index(len(s.log))
	s.stop()
	if got := w.catalog().records.reached(s.history()).number; got != want {
		t.Errorf("after a gap, the end is %d, want %d", got, want)
	}
}

// TestEncryptedLogIsInherited from any history, even if its full backup is not encrypted.
func TestEncryptedLogIsInherited(t *testing.T) {
	for encrypted := range 2 {
		w := newSites(t)
		both := []*site{w.start(w.newDisks(), "a:1"), w.start(w.newDisks(), "b:1")}
		w.run(settleTime)
		both[encrypted].u.archive.Encrypt = plainEncryption
		for _, s := range both {
			s.write()
			s.stop()
		}
		next := w.start(w.newDisks(), "c:1")
		w.run(siteStep)
		if next.u.shipper.err != errNoRecipients {
			t.Errorf("beside the encrypted log %d, it has %+v", encrypted, next.u.Status())
		}
	}
}

// ownHistory describes a history of a site's cluster, with one full backup.
type ownHistory struct {
	id               string
	last             int
	isHere, hasEntry bool
	replaces         []string
}

func (s *site) addHistory(h ownHistory) {
	member := raft.Member{ID: 1, Address: "b:1", Suffrage: raft.Voter, Target: raft.Voter}
	if h.isHere {
		member.Address = s.address
	}
	e := s.log[h.last-1]
	if !h.hasEntry {
		e.Data = []byte("other")
	}
	m := header{
		History: h.id, Cluster: s.cluster, Incarnations: s.Incarnations(), Last: positionOf(e), Replaces: h.replaces,
		Configuration: raft.AppendConfiguration(nil, raft.Configuration{Members: []raft.Member{member}}),
	}
	m.Last.Time = s.w.now
	name, data := manifestObject(s.w.T, m)
	s.w.check(s.w.open(operator).Store.Put(s.w.Context(), name, data))
}

func startWithoutArchiving(t *testing.T) (*sites, *site) {
	w := newSites(t)
	s := w.start(w.newDisks(), "a:1")
	for range 5 {
		s.write()
	}
	s.u.owner.addresses = s.Addresses()
	s.u.observeTerm()
	return w, s
}

// TestChoiceFromAnIncompleteCatalog is that from the complete one, unless a read fails or it asks for the rest.
func TestChoiceFromAnIncompleteCatalog(t *testing.T) {
	forAll(func(c *choices) {
		w, s := startWithoutArchiving(t)
		first := ownHistory{hexID(1), 5, true, true, nil}
		current := ownHistory{hexID(2), 3, c.flag(), c.flag(), []string{first.id}}
		other := ownHistory{hexID(3), oneOf(c, 2, 3, 4), c.flag(), c.flag(), nil}
		isReplaced := c.flag()
		if isReplaced {
			current.replaces = append(current.replaces, other.id)
		} else {
			other.replaces = []string{current.id}
		}
		claim := header{Others: []claimEntry{{History: first.id}}}
		if c.flag() {
			claim.Others = append(claim.Others, claimEntry{History: other.id})
		}
		for _, h := range []ownHistory{first, current, other} {
			s.addHistory(h)
		}
		w.put(record{kind: kindClaim, history: current.id, number: 1}, claim)

		complete := w.catalog()
		own, err := s.u.locator.candidates(t.Context(), complete)
		if err != nil || len(own) != 3 {
			t.Fatalf("%v: the candidates are %+v, %v", c.taken, own, err)
		}
		hasOutgrown := current.hasEntry && current.last > other.last
		wantReplaced := map[string]bool{first.id: true, current.id: !isReplaced && !hasOutgrown, other.id: isReplaced}
		for _, h := range own {
			if (h.replacedBy > 0) != wantReplaced[h.id] {
				t.Fatalf("%v: %d histories replace %s", c.taken, h.replacedBy, h.id)
			}
		}
		want, err := s.u.locator.findCursor(t.Context(), complete, s.term)
		w.check(err)
		for _, method := range []string{"", "GET"} {
			s.fail(method, fullDir+other.id)
			got, err := s.chooseWithoutLoadAll()
			hasDeclined := err == errNeedsAll || errors.Is(err, errInjected)
			if !hasDeclined && got.full.History != want.full.History {
				t.Fatalf("%v: it chooses %q, %v; want %s", c.taken, got.full.History, err, want.full.History)
			}
		}
	})
}

func (s *site) chooseWithoutLoadAll() (cursor, error) {
	c, err := s.u.archive.read(s.w.Context(), "")
	if err != nil {
		return cursor{}, err
	}
	return s.u.locator.findCursor(s.w.Context(), &c, s.term)
}

// TestCandidatesWithAnUnlistedLog: a retired history hides no other one. After any other failure, nothing is chosen.
func TestCandidatesWithAnUnlistedLog(t *testing.T) {
	forAll(func(c *choices) {
		w, s := startWithoutArchiving(t)
		old, current := hexID(1), hexID(2)
		s.addHistory(ownHistory{old, 2, true, true, nil})
		s.addHistory(ownHistory{current, 3, true, true, nil})
		w.put(record{kind: kindClaim, history: current, number: 1}, header{Others: []claimEntry{{History: old}}})
		id, failure := oneOf(c, old, current), oneOf(c, fs.ErrPermission, errInjected)
		s.fault = func(_, name string) error {
			if name == logDir(id) {
				return failure
			}
			return nil
		}
		got, err := s.chooseWithoutLoadAll()
		isSkipped := id == old && failure == fs.ErrPermission
		if isSkipped && got.full.History != current || !isSkipped && !errors.Is(err, failure) {
			t.Errorf("%v: it chooses %q, %v", c.taken, got.full.History, err)
		}
	})
}

// TestResumeAfterAFullBackup at entry 8, which has overtaken the log at entry 6. A gap record must not hide a deletion.
func TestResumeAfterAFullBackup(t *testing.T) {
	for name, test := range map[string]struct {
		archived   int // how far the log was archived after the full backup
		compacted  raft.Index
		isFollower bool
		isForked   bool  // at entry 6
		isDeleted  bool  // the last segment
		failure    error // of its download

		want    raft.Index
		hasGap  bool
		wantErr error
	}{
		"the log has the entries":      {want: 6},
		"they are compacted":           {compacted: 6, want: 8, hasGap: true},
		"a follower has compacted":     {compacted: 6, isFollower: true, want: 8},
		"the log has another entry":    {isForked: true, want: 8, hasGap: true},
		"a segment was deleted":        {compacted: 6, isDeleted: true, want: 8},
		"a segment is unreadable":      {failure: fs.ErrPermission, want: 8},
		"the archived log has reached": {archived: 8, compacted: 8, want: 8},
		"the archived log has passed":  {archived: 9, want: 9},
		"its last download fails":      {archived: 9, failure: errInjected, wantErr: errInjected},
	} {
		w, leader := idleLeader(t)
		leader.write()
		leader.write()
		leader.takeFull()
		if test.archived > len(leader.log) {
			leader.write()
		}
		if test.archived > 0 {
			leader.u.StepLog(t.Context())
		}
		leader.compacted = test.compacted
		s, id := leader.restart(), leader.history()
		s.isFollower = test.isFollower
		if test.isForked {
			s.log[5].Data = []byte("other")
		}
		s.failDownloads(test.failure, w.lastSegments(1)...)
		if test.isDeleted {
			w.remove(w.lastSegments(1)[0])
		}
		c := w.catalog()
		h := c.find(id)
		w.check(c.loadLog(t.Context(), h, h.newest()))

		got, err := s.u.locator.resume(t.Context(), h, s.Leads())
		if !errors.Is(err, test.wantErr) || got.shipped.Index != test.want {
			t.Errorf("%s: it resumes after entry %d, %v", name, got.shipped.Index, err)
		}
		hasGap := s.count(0, "PUT", gapName(id, 6, 8)) > 0
		hasUploads := s.count(0, "PUT", "") > 0
		if hasGap != test.hasGap || hasUploads != test.hasGap {
			t.Errorf("%s: the log is %s", name, leader.archivedEntries())
		}
	}
}

// TestResumeNeedsTheLastSegment: after a failed download, the cursor would be at the start of the log.
func TestResumeNeedsTheLastSegment(t *testing.T) {
	w, s := idleLeader(t)
	c := w.catalog()
	h := c.find(s.history())
	w.check(c.loadLog(t.Context(), h, h.newest()))
	s.failDownloads(errInjected, w.lastSegments(1)...)
	if got, err := s.u.locator.resume(t.Context(), h, s.term); !errors.Is(err, errInjected) {
		t.Errorf("it resumes after entry %d, %v", got.shipped.Index, err)
	}
}

// TestTakeoverOfAnUnreadableHistory needs a new history that replaces it, and the claim of the same cluster.
func TestTakeoverOfAnUnreadableHistory(t *testing.T) {
	for _, obstacle := range []string{
		"", "another cluster", "no predecessor", "a record", "a full backup", "a failed listing", "lost manifests",
	} {
		w, original := idleLeader(t)
		original.stop()
		id, d := original.history(), original.disks
		isForeign := obstacle == "another cluster" || obstacle == "lost manifests"
		if isForeign {
			d = w.newDisks()
		}
		if obstacle == "lost manifests" {
			w.remove(fullDir)
		}
		s := w.start(d, original.address)
		s.u.owner.addresses = s.Addresses()
		s.u.observeTerm()
		s.failDownloads(fs.ErrPermission, fullDir)
		c, err := s.u.archive.readAll(t.Context())
		w.check(err)
		m := s.u.locator.newHistory(&c, nil)
		if slices.Contains(m.Replaces, id) == isForeign {
			t.Errorf("with %q, the new history replaces %q", obstacle, m.Replaces)
		}
		m.Replaces = []string{id}
		var wantErr error
		switch obstacle {
		case "no predecessor":
			m.Replaces = nil
		case "a record":
			s.u.owner.holds = m.History
		case "a full backup":
			m.Last.Index = 1
		case "a failed listing":
			s.fail("LIST", logsDir)
			wantErr = errInjected
		}
		may, err := s.u.owner.mayTakeOver(t.Context(), &c, w.now, m, c.others(m.History))
		if may != (obstacle == "") || !errors.Is(err, wantErr) {
			t.Errorf("with %q: got %v, %v", obstacle, may, err)
		}
	}
}

// TestUnreadableEndMayHaveWrites that a restored cluster lacks. At other addresses, that cluster may be a drill.
func TestUnreadableEndMayHaveWrites(t *testing.T) {
	_, drill := successionCase{newcomer: "rollback", at: otherAddress, original: "stopped"}.start(t)
	w := drill.w
	drill.failDownloads(fs.ErrPermission, w.lastSegments(2)...)
	w.run(settleTime)
	drill.expectArchived()
	w.expectAmbiguous()
}

// TestTakeoverWithAnUnreadableClaim is allowed if that can describe no earlier history.
func TestTakeoverWithAnUnreadableClaim(t *testing.T) {
	_, next := successionCase{newcomer: "restore", at: sameAddress, original: "stopped"}.start(t)
	w := next.w
	next.failDownloads(fs.ErrPermission, w.store.Names(recordDir+string(kindClaim))...)
	w.run(siteStep)
	w.expectCurrent(next)
}

// TestOwnHistoryNeedsEvidence: its end must be this cluster's or, without manifests, no claim may be another's.
func TestOwnHistoryNeedsEvidence(t *testing.T) {
	const claim = recordDir + string(kindClaim)
	for name, test := range map[string]struct {
		prepare func(*sites, *site)
		want    bool
		wantErr error
	}{
		"a twin": {prepare: func(*sites, *site) {}, want: true},
		"an end from other directories": {prepare: func(_ *sites, s *site) {
			s.incarnation++
			s.write()
			s.u.StepLog(t.Context())
		}},
		"a failed listing": {prepare: func(_ *sites, s *site) { s.fail("LIST", logsDir) }, wantErr: errInjected},
		"no manifests and an unreadable claim": {prepare: func(w *sites, s *site) {
			w.remove(fullDir)
			s.failDownloads(fs.ErrPermission, claim)
		}},
		"no manifests and a lost claim": {want: true, prepare: func(w *sites, s *site) {
			w.remove(fullDir)
			s.failDownloads(fs.ErrNotExist, claim)
		}},
	} {
		w, s := idleLeader(t)
		m := header{History: hexID(1), Cluster: s.cluster, Incarnations: s.Incarnations()}
		test.prepare(w, s)
		c, err := s.u.archive.readAll(t.Context())
		w.check(err)
		if got, err := c.isOwn(t.Context(), c.all[0], &m); got != test.want || !errors.Is(err, test.wantErr) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// TestShutdownWaitsForEachStepOfTheStart: for the first full backup, and for the history in each term.
func TestShutdownWaitsForEachStepOfTheStart(t *testing.T) {
	w := newSites(t)
	s := w.start(w.newDisks(), "a:1")
	s.u.StepLog(t.Context())
	if !s.u.isStarting(t.Context()) {
		t.Error("it does not wait for the first full backup")
	}
	w.run(siteStep)
	s.elect()
	if !s.u.isStarting(t.Context()) {
		t.Error("it does not wait after an election")
	}
}

// siteWithoutQuorum is a member whose peers have stopped.
type siteWithoutQuorum struct{ *site }

func (siteWithoutQuorum) Barrier(context.Context) error { return errInjected }

// TestFinishArchivesTheLastEntry in each of these states.
func TestFinishArchivesTheLastEntry(t *testing.T) {
	for name, prepare := range map[string]func(*sites, *site) *site{
		"a leader that has compacted the archived entries": func(_ *sites, s *site) *site {
			s.compacted = raft.Index(len(s.log))
			s.write()
			return s
		},
		"a leader with other keys than its predecessor": func(w *sites, s *site) *site {
			s.u.archive.KeyID, s.u.archive.Encrypt = "old", plainEncryption
			s.write()
			s.stop()
			s = s.restart()
			s.u.archive.KeyID, s.u.archive.Encrypt = "new", plainEncryption
			s.u.StepLog(t.Context())
			s.write()
			return s
		},
		"a leader without the directory of the records": func(_ *sites, s *site) *site {
			s.fault = func(_, name string) error {
				if name == recordDir {
					return fs.ErrNotExist
				}
				return nil
			}
			s.write()
			return s
		},
		"a follower without a quorum": func(_ *sites, s *site) *site {
			s = startFollower(s, "follower")
			s.u.source = siteWithoutQuorum{s}
			return s
		},
		"a follower with the first key": func(_ *sites, s *site) *site {
			s = startFollower(s, "follower")
			s.u.archive.KeyID, s.u.archive.Encrypt = "new", plainEncryption
			return s
		},
		"a follower that has seen no leader": func(w *sites, s *site) *site {
			s = w.start(s.disks, s.address)
			s.isFollower, s.term = true, 0
			return s
		},
		"a deposed leader whose store has lost a segment": func(w *sites, s *site) *site {
			s.isFollower = true
			w.run(siteStep)
			w.remove(w.lastSegments(1)[0])
			s.u.locator.isStale = true
			return s
		},
	} {
		w, s := idleLeader(t)
		s = prepare(w, s)
		err := s.u.Finish(t.Context())
		if got := s.archivedEntries(); err != nil || got != "."+strings.Repeat("e", len(s.log)-1) {
			t.Errorf("%s: the log is %s, %v", name, got, err)
		}
	}
}

// TestRevertedFollowerHasNoHistory, or it would report an abandoned one as its current backup.
func TestRevertedFollowerHasNoHistory(t *testing.T) {
	_, leader := idleLeader(t)
	s := startFollower(leader, "reverted follower")
	if status := s.u.Status(); status.History != "" || status.Index != 0 {
		t.Errorf("it has %+v", status)
	}
}

// TestRevertedFollowerFinishes with an error and without an upload, even if the archive does not show the fork.
func TestRevertedFollowerFinishes(t *testing.T) {
	for name, start := range map[string]func(*sites) *site{
		"the fork is in an unreadable segment": func(w *sites) *site {
			s := startFollower(w.startOriginal(), "reverted follower")
			s.failDownloads(fs.ErrPermission, w.lastSegments(1)...)
			return s
		},
		"the fork comes after the cursor was set": func(w *sites) *site {
			leader := w.startOriginal()
			leader.kill()
			s := startFollowerOn(w, copyOf(2)(leader))
			s.elect()
			return s
		},
		"the archive has only the term of its last entry": func(w *sites) *site {
			d := w.newDisks()
			leader := w.start(d, "a:1")
			leader.compacted = 1
			w.run(siteStep)
			leader.kill()
			d.term = leader.term
			s := startFollowerOn(w, d)
			s.write()
			return s
		},
	} {
		w := newSites(t)
		s := start(w)
		from := len(w.requests)
		if err := s.u.Finish(t.Context()); err == nil || s.count(from, "PUT", "") > 0 {
			t.Errorf("%s: got %v after %d uploads", name, err, s.count(from, "PUT", ""))
		}
	}
}
