package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// takeFull takes a full backup, and archives no log.
func (s *site) takeFull() {
	s.w.now = s.w.now.Add(siteStep)
	s.u.shipper.move(func() { s.u.fulls.requested++ })
	s.u.StepFull(s.w.Context())
}

// restart kills a site, and starts a copy in its place.
func (s *site) restart() *site {
	s.kill()
	return s.w.start(s.disks, s.address)
}

// archivedEntries describes a history's log: a letter for each entry that it has, and a dash for each in a gap.
func (s *site) archivedEntries() string {
	text := []byte(strings.Repeat(".", len(s.log)))
	log := parseLogListing(s.history(), 0, s.w.store.Names(logDir(s.history())))
	for _, g := range log.gaps {
		copy(text[g.first-1:g.last], strings.Repeat("-", len(text)))
	}
	for _, segment := range log.segments {
		copy(text[segment.first-1:segment.last], strings.Repeat("e", len(text)))
	}
	return string(text)
}

// TestFullBackupsOvertakeTheLog before a leader dies. The next one archives the entries in between, or records a gap.
func TestFullBackupsOvertakeTheLog(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		for _, writes := range oneOf(c, []int{4}, []int{2, 2}, []int{2, 0, 2}) {
			for range writes {
				s.write()
			}
			s.takeFull()
		}
		want := ".eeeeeeeeee"
		if c.flag() {
			s.compacted, want = 9, ".eeeee----e"
		}
		s = s.restart()
		failing := oneOf(c, [2]string{}, [2]string{"GET", w.store.Names(fullDir)[0]}, [2]string{"PUT", logsDir})
		s.fail(failing[0], failing[1])
		w.run(siteStep)
		s.fault = nil
		w.run(settleTime)
		w.expectCurrent(s)
		got := s.archivedEntries()
		if got != want && (s.compacted == 0 || got != ".eeeee..--e") {
			t.Errorf("%v: the log is %s, want %s", c.taken, got, want)
		}
	})
}

// TestCompactionDuringAnOutage: the leader continues its own history after a gap, with a full backup.
func TestCompactionDuringAnOutage(t *testing.T) {
	for _, compacted := range []raft.Index{5, 6, 8} {
		w, s := idleLeader(t)
		id := s.history()
		s.fault = func(string, string) error { return errInjected }
		for range 3 {
			s.write()
			w.run(siteStep)
		}
		s.fault, s.compacted = nil, compacted
		w.run(settleTime)
		w.expectCurrent(s)
		hasGap := compacted > 6
		if status := s.u.Status(); status.History != id || (status.Gaps > 0) != hasGap {
			t.Errorf("compacted up to %d: the log is %s, with %+v", compacted, s.archivedEntries(), status)
		}
	}
}

// TestDrillNeverTakesOver, even if production stops later, and the drill has another election or restarts.
func TestDrillNeverTakesOver(t *testing.T) {
	forAll(func(c *choices) {
		original, drill := successionCase{
			newcomer: oneOf(c, "restore", "copy"),
			at:       otherAddress,
			original: "running",
		}.start(t)
		w := drill.w
		if c.flag() {
			drill.fail("PUT", fullDir)
		}
		w.run(settleTime)
		original.stop()
		if drill.fault != nil {
			drill.fault, drill.u.locator.isStale = nil, true
		} else if c.flag() {
			drill.elect()
		} else {
			drill = drill.restart()
		}
		w.run(2 * settleTime)
		if w.expectCurrent(original); !drill.u.Status().Conflict {
			t.Errorf("%v: the drill has %+v", c.taken, drill.u.Status())
		}
	})
}

// TestRollbackAfterAMove: the cluster returns to the addresses and the history from before its move.
func TestRollbackAfterAMove(t *testing.T) {
	original, moved := successionCase{newcomer: "restore", at: otherAddress, original: "stopped"}.start(t)
	w := moved.w
	w.run(settleTime)
	moved.stop()
	back := w.start(newcomers["restore"].disks(original), "a:1")
	w.run(settleTime)
	w.expectCurrent(back)
}

// TestEachHolderIsAsked if two histories were claimed at once.
func TestEachHolderIsAsked(t *testing.T) {
	forAll(func(c *choices) {
		original, second := successionCase{newcomer: "restore", at: sameAddress, original: "killed"}.start(t)
		w := second.w
		w.run(settleTime)
		generation := w.catalog().records.nextGeneration() - 1
		w.put(record{kind: kindClaim, history: original.history(), number: generation}, header{})
		second.kill()
		third := w.start(newcomers["rollback"].disks(second), "a:1")
		from := len(w.requests)
		if c.flag() {
			third.fail("PUT", recordDir+string(kindQuestion)+"-"+oneOf(c, original, second).history())
			w.run(settleTime)
			if third.count(from, "PUT", recordDir+string(kindClaim)) > 0 {
				t.Errorf("%v: it claims the archive without asking both", c.taken)
			}
			third.fault = nil
		}
		w.run(siteStep)
		if got := w.records(kindQuestion); len(got) != 2 {
			t.Errorf("%v: the questions are %+v", c.taken, got)
		}
	})
}

// TestQuestionWithoutASignal: the asker waits until the holder has listed the records in any case.
func TestQuestionWithoutASignal(t *testing.T) {
	for _, original := range []string{"running", "killed"} {
		c := successionCase{newcomer: "restore", at: sameAddress, original: original}
		first, next := c.start(t)
		w := next.w
		first.u.owner.listings = 0
		next.fail("PUT", recordDir+string(kindSignal))
		w.run(60 * siteInterval)
		if n := next.count(0, "PUT", recordDir+string(kindQuestion)); n != 1 || len(w.records(kindClaim)) > 2 {
			t.Fatalf("%s: it has asked %d times: %q", original, n, w.store.Names(recordDir))
		}
		w.expectCurrent(first)
		w.run(followRounds*siteInterval + settleTime)
		if original == "killed" {
			w.expectCurrent(next)
		} else {
			w.expectCurrent(first)
		}
	}
}

// TestPromotionIsSignaled to a leader that has no conflict, and so lists nothing.
func TestPromotionIsSignaled(t *testing.T) {
	original, next := successionCase{newcomer: "rollback", at: sameAddress, original: "stopped"}.start(t)
	w := next.w
	w.run(2 * settleTime)
	_, err := w.open(operator).Promote(t.Context(), original.history(), w.now)
	w.check(err)
	w.run(siteStep)
	if w.expectCurrent(original); !next.u.Status().Conflict {
		t.Errorf("the displaced leader has %+v", next.u.Status())
	}
}

// TestPollDecides when a leader has to locate its history again.
func TestPollDecides(t *testing.T) {
	const own, other = 0, 70
	for name, test := range map[string]struct {
		add     record
		remove  recordKind
		wasSeen bool
		isStale bool
	}{
		"nothing":                     {},
		"its own record":              {add: record{kind: kindReached, writer: own}},
		"a question":                  {add: record{kind: kindQuestion, writer: other}},
		"an objection to another":     {add: record{kind: kindObjection, writer: other}},
		"an objection to it":          {add: record{kind: kindObjection, writer: own}, isStale: true},
		"a rival":                     {add: record{kind: kindRival, writer: other}, isStale: true},
		"a rival that it knows":       {add: record{kind: kindRival, writer: other}, wasSeen: true},
		"the loss of its record":      {remove: kindWriting, isStale: true},
		"a listing that is only late": {remove: kindWriting, wasSeen: true},
		"the loss of the claim too":   {remove: kindClaim, wasSeen: true, isStale: true},
	} {
		w, s := idleLeader(t)
		if r := test.add; r.kind != "" {
			if r.history = hexID(1); r.writer == own {
				r.writer = s.u.id
			}
			w.put(r, header{})
		}
		if test.remove != "" {
			w.remove(recordDir + string(kindWriting))
		}
		if test.wasSeen {
			s.u.owner.seen = w.catalog().records
		}
		if test.remove == kindClaim {
			w.remove(recordDir + string(kindClaim))
		}
		w.signal()
		if err := s.u.poll(t.Context(), false); err != nil || s.u.locator.isStale != test.isStale {
			t.Errorf("%s: stale is %v: %v", name, s.u.locator.isStale, err)
		}
		if test.remove != "" {
			s.u.locator.isStale, w.now = false, w.now.Add(60*siteInterval)
			if err := s.u.poll(t.Context(), false); err != nil || !s.u.locator.isStale {
				t.Errorf("%s: the periodic listing is not stale: %v", name, err)
			}
		}
	}
}

// TestFailedPollStopsTheUpload: an unanswered request does not show that the leader still holds the history.
func TestFailedPollStopsTheUpload(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		s.u.options.Quiet = c.flag()
		failing := oneOf(c, recordDir+string(kindSignal), recordDir+string(kindWriting))
		s.fault = func(method, name string) error {
			if method == "HEAD" && strings.HasPrefix(name, failing) || method == "LIST" {
				return errInjected
			}
			return nil
		}
		from := len(w.requests)
		s.write()
		if s.u.StepLog(t.Context()); s.count(from, "PUT", logsDir) > 0 || !errors.Is(s.u.shipper.err, errInjected) {
			t.Errorf("%v: it has %+v", c.taken, s.u.Status())
		}
	})
}

// TestRevertBackAndForth: each copy of the disks finds the history that its log continues, and mixes none.
func TestRevertBackAndForth(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		s.stop()
		copies := []*site{s}
		for _, from := range []int{0, oneOf(c, 0, 1)} {
			s = w.start(copyOf(2)(copies[from]), "a:1")
			for range 1 + oneOf(c, 2, 6) {
				w.run(siteStep)
				s.write()
			}
			s.stop()
			copies = append(copies, s)
		}
		old := oneOf(c, copies...)
		next := w.start(old.disks, "a:1")
		follower := w.start(old.disks, "a:1")
		follower.log, follower.isFollower = next.log, true
		w.run(2 * settleTime)
		next.expectArchived()
		if next.history() != old.history() || follower.history() != old.history() || follower.count(0, "PUT", "") > 4 {
			t.Fatalf("%v: the leader has %+v, and a follower %+v", c.taken, next.u.Status(), follower.u.Status())
		}
		if old == s {
			w.expectCurrent(next)
		} else {
			w.expectAmbiguous()
		}
	})
}

// TestCandidateOrder: the address decides, then the entry in the log, then who replaces whom, and then the claim.
func TestCandidateOrder(t *testing.T) {
	forAll(func(c *choices) {
		w := newSites(t)
		s := w.start(w.newDisks(), "a:1")
		for range 5 {
			s.write()
		}
		type facts struct{ isHere, hasEntry, isReplaced, isClaimed, isLonger bool }
		claimed, replaced, longer := oneOf(c, 0, 1), oneOf(c, -1, 0, 1), oneOf(c, 0, 1)
		var all [2]facts
		for i := range all {
			all[i] = facts{c.flag(), c.flag(), replaced == i, claimed == i, longer == i}
			members := []raft.Member{{ID: 1, Address: "b:1", Suffrage: raft.Voter, Target: raft.Voter}}
			m := header{History: hexID(uint64(i + 1)), Cluster: s.cluster, Incarnations: s.Incarnations()}
			e := s.log[2]
			if all[i].isLonger {
				e = s.log[4]
			}
			if !all[i].hasEntry {
				e.Data = []byte("other")
			}
			if all[i].isHere {
				members[0].Address = s.address
			}
			if replaced == 1-i {
				m.Replaces = []string{hexID(uint64(replaced + 1))}
			}
			m.Last, m.Configuration = positionOf(e), raft.AppendConfiguration(nil, raft.Configuration{Members: members})
			m.Last.Time = w.now
			data, err := m.appendTo(nil)
			w.check(err)
			w.check(w.open(operator).Store.Put(t.Context(),
				fullDir+m.History+"-"+backupID(m.Last.Point)+"-"+checksum(data), data))
		}
		w.put(record{kind: kindClaim, history: hexID(uint64(claimed + 1)), number: 1}, header{})
		rank := func(f facts) string {
			hasOutgrown := f.isLonger && f.isClaimed && f.hasEntry
			return fmt.Sprint(f.isHere, f.hasEntry, !f.isReplaced || hasOutgrown, f.isClaimed)
		}
		want := 0
		if rank(all[1]) > rank(all[0]) { // "true" sorts after "false"
			want = 1
		}
		s.u.owner.addresses = s.Addresses()
		own, err := s.u.locator.candidates(t.Context(), w.catalog())
		if err != nil || len(own) != 2 || own[0].id != hexID(uint64(want+1)) {
			t.Fatalf("%+v: got %+v, %v", all, own, err)
		}
		for _, h := range own {
			if h.passedOver == (h.id == hexID(uint64(claimed+1))) {
				t.Fatalf("%+v: %s is passed over: %v", all, h.id, h.passedOver)
			}
		}
	})
}

// TestLocateDuringAFullBackup keeps the cursor, unless the term has changed.
func TestLocateDuringAFullBackup(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		isElected, isBackingUp := c.flag(), c.flag()
		if isElected {
			s.elect()
			s.u.observeTerm()
		}
		s.u.fulls.isRunning, s.u.shipper.cursor.gapEnd = isBackingUp, 99
		w.check(s.u.locate(t.Context(), s.term))
		if s.u.shipper.cursor.term != s.term || (s.u.shipper.cursor.gapEnd == 99) != (isBackingUp && !isElected) {
			t.Errorf("%v: the cursor is %+v", c.taken, s.u.shipper.cursor)
		}
	})
}

// TestUnreadableClaimIsKept if it may describe other histories. A new one would hide that these have grown.
func TestUnreadableClaimIsKept(t *testing.T) {
	for _, failure := range []error{fs.ErrPermission, errInjected} {
		original, s := successionCase{newcomer: "rollback", at: sameAddress, original: "stopped"}.start(t)
		w := s.w
		w.run(settleTime)
		s = s.restart()
		s.fault = func(method, name string) error {
			if method == "GET" && strings.HasPrefix(name, recordDir+string(kindClaim)) {
				return failure
			}
			return nil
		}
		w.run(2 * settleTime)
		entry, _ := w.catalog().claim.entryFor(original.history())
		if s.u.Status().Error == "" || len(w.records(kindClaim)) != 2 || int(entry.End.Index) != len(original.log) {
			t.Errorf("%v: it has %+v, and the claim %+v", failure, s.u.Status(), entry)
		}
	}
}

// TestArchiveWithoutClaims: a restore guesses nothing if a manifest that could change its choice is unreadable.
func TestArchiveWithoutClaims(t *testing.T) {
	forAll(func(c *choices) {
		f, denied := newFixture(t), oneOf(c, -1, 0, 1, 2)
		manifests := []object{f.addFull(hexID(1), 1), f.addFull(hexID(1), 2), f.addFull(hexID(2), 3)}
		isAlone := c.flag()
		if isAlone {
			f.bucket.Remove(manifests[2].name)
		}
		if denied >= 0 {
			f.failing[manifests[denied].name] = oneOf(c, fs.ErrPermission, errInjected)
		}
		isHarmless := denied < 0 || isAlone && (denied == 2 || f.failing[manifests[denied].name] == fs.ErrPermission)
		if _, err := f.read(t.Context(), ""); (err == nil) != isHarmless {
			t.Errorf("%v: got %v", c.taken, err)
		}
	})
}

// TestFollowerFinishes from where the store ends now, beside any holder that may be of its own cluster.
func TestFollowerFinishes(t *testing.T) {
	forAll(func(c *choices) {
		w, leader := idleLeader(t)
		s := startFollower(leader, "follower")
		s.write()
		switch oneOf(c, "another has finished", "the next term", "a long time", "a revert of the store") {
		case "another has finished":
			leader.log = s.log[:len(s.log)-oneOf(c, 0, 1)]
			leader.u.timeline.Skipped(raft.Index(len(leader.log)), leader.term)
			leader.stop()
		case "the next term":
			w.put(record{kind: kindWriting, history: s.history(), number: uint64(s.term) + 1, writer: 70}, header{})
		case "a long time":
			s.elect()
			s.elect()
			w.now = w.now.Add(time.Hour)
			w.put(record{kind: kindWriting, history: s.history(), number: uint64(s.term), writer: 70}, header{})
		case "a revert of the store":
			log := w.store.Names(logsDir)
			w.remove(log[len(log)-1])
		}
		w.check(s.u.Finish(t.Context()))
		if got := s.archivedEntries(); got != "."+strings.Repeat("e", len(s.log)-1) {
			t.Errorf("%v: the log is %s", c.taken, got)
		}
	})
}

// TestLocateWithEachReadFailing fails, or finds the same cursor and writes the same gaps as without the failure.
func TestLocateWithEachReadFailing(t *testing.T) {
	for name, prepare := range map[string]func(*site) *site{
		"overtaken": func(s *site) *site {
			s.write()
			s.takeFull()
			return s.restart()
		},
		"overtaken and compacted": func(s *site) *site {
			s.write()
			s.write()
			s.takeFull()
			s.compacted = 7
			return s.restart()
		},
		"a rival": func(s *site) *site {
			rival := s.w.start(copyOf(0)(s), "b:1")
			s.w.run(settleTime)
			rival.stop()
			return rival.restart()
		},
		"without a key": func(s *site) *site {
			s.u.archive.Encrypt = plainEncryption
			s.write()
			s.step()
			return s.w.start(s.w.newDisks(), "b:1")
		},
	} {
		var want string
		for at, hasFailed := 0, true; hasFailed || at == 1; at++ {
			w := newSites(t)
			s, requests := prepare(w.startOriginal()), 0
			s.fault = func(string, string) error {
				if requests++; at > 0 && requests >= at && requests < at+attemptsMax {
					return errInjected
				}
				return nil
			}
			err := s.u.locate(t.Context(), s.u.observeTerm())
			hasFailed = at > 0 && requests >= at
			got := fmt.Sprint(err, s.u.shipper.cursor, s.u.owner.conflict.displaced, w.store.Names(logsDir))
			if at == 0 {
				want = got
			} else if got != want && !errors.Is(err, errInjected) {
				t.Fatalf("%s, with request %d failing:\ngot  %s\nwant %s", name, at, got, want)
			}
		}
	}
}

// TestUnprovenEndIsFollowedByAFullBackup: the leader holds the history, but has compacted its last entry.
func TestUnprovenEndIsFollowedByAFullBackup(t *testing.T) {
	w, s := idleLeader(t)
	log := w.store.Names(logsDir)
	w.remove(log[len(log)-1])
	s.compacted, s.u.locator.isStale = 5, true
	s.u.StepLog(t.Context())
	if reason, _ := s.u.due(); reason != reasonGap || s.archivedEntries() != ".eeee-" {
		t.Errorf("the log is %s, and the next backup's reason is %q", s.archivedEntries(), reason)
	}
}

// TestEmptiedBucketKeepsTheHistory, also for a leader that has not started it.
func TestEmptiedBucketKeepsTheHistory(t *testing.T) {
	w, first := idleLeader(t)
	s := first.restart()
	w.run(2 * settleTime)
	w.remove("")
	s.write()
	w.run(settleTime)
	if w.expectCurrent(s); s.history() != first.history() {
		t.Errorf("it has %+v", s.u.Status())
	}
}

// TestOwnHistoryIsTakenOver without a predecessor: it is a twin, or the claim shows whose lost manifests it had.
func TestOwnHistoryIsTakenOver(t *testing.T) {
	forAll(func(c *choices) {
		w, first := idleLeader(t)
		first.stop()
		d, isSameCluster, isLost := first.disks, c.flag(), c.flag()
		if !isSameCluster {
			d.incarnation++
		}
		if isLost {
			w.remove(fullDir)
		}
		s := w.start(d, first.address)
		s.u.observeTerm()
		s.u.owner.addresses = s.Addresses()
		cat := w.catalog()
		may, err := s.u.owner.mayTakeOver(t.Context(), cat, w.now, header{History: hexID(1)}, cat.others(hexID(1)))
		if err != nil || may != isSameCluster {
			t.Errorf("%v: got %v, %v", c.taken, may, err)
		}
	})
}

// TestClaimOutlivesTheManifests: it keeps a restore from an older history, and a member from uploading without the key.
func TestClaimOutlivesTheManifests(t *testing.T) {
	_, s := successionCase{newcomer: "rollback", at: sameAddress, original: "stopped"}.start(t)
	w := s.w
	s.u.archive.Encrypt = plainEncryption
	w.run(settleTime)
	s.stop()
	w.remove(fullDir + s.history())
	if got, err := w.open(operator).Choose(t.Context(), Restorer{}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a restore takes %+v, %v", got, err)
	}
	s = s.restart()
	if w.run(siteStep); s.u.shipper.err != errNoRecipients {
		t.Errorf("a member without the key has %+v", s.u.Status())
	}
}

// TestPollKeepsTheCursorStale, and finds the record of an earlier holder although it has seen that before.
func TestPollKeepsTheCursorStale(t *testing.T) {
	for _, wasStale := range []bool{false, true} {
		w, s := idleLeader(t)
		if !wasStale {
			w.remove(recordDir + string(kindWriting))
			w.put(record{kind: kindWriting, history: s.history(), writer: 70}, header{})
			s.u.owner.seen = w.catalog().records
		}
		s.u.locator.isStale = wasStale
		if err := s.u.poll(t.Context(), true); err != nil || !s.u.locator.isStale {
			t.Errorf("stale before: %v, and now: %v, %v", wasStale, s.u.locator.isStale, err)
		}
	}
}

// TestFollowerChecksItsEntryBeforeItFinishes: without that entry, nothing shows that its log continues the history.
func TestFollowerChecksItsEntryBeforeItFinishes(t *testing.T) {
	w, leader := idleLeader(t)
	s := startFollower(leader, "follower")
	s.compacted = raft.Index(len(leader.log))
	from := len(w.requests)
	if err := s.u.Finish(t.Context()); err != errNotContinued || s.count(from, "PUT", "") > 0 {
		t.Errorf("got %v", err)
	}
}

// TestFollowerFinishesOnlyWithTheNewestKey, which the leader has used since the follower last read the store.
func TestFollowerFinishesOnlyWithTheNewestKey(t *testing.T) {
	for _, key := range []string{"new", "old"} {
		w, leader := idleLeader(t)
		s := startFollower(leader, "follower")
		s.u.archive.KeyID, s.u.archive.Encrypt = key, plainEncryption
		leader.u.archive.KeyID, leader.u.archive.Encrypt = "new", plainEncryption
		leader.log = s.log
		leader.u.timeline.Skipped(raft.Index(len(s.log)), s.term)
		leader.step()
		s.write()
		if err := s.u.Finish(t.Context()); err != map[string]error{"old": errOtherRecipients}[key] {
			t.Errorf("with the %s key: got %v and %q", key, err, w.store.Names(logsDir))
		}
	}
}
