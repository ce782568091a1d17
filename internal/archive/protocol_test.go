package archive

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// idleLeader no longer lists the records at each poll.
func idleLeader(t *testing.T) (*sites, *site) {
	w := newSites(t)
	s := w.startOriginal()
	w.run(listingsPerSignal * siteStep)
	return w, s
}

func (w *sites) put(r record, h header) { w.check(w.open(operator).putRecord(w.Context(), r, h)) }
func (w *sites) signal()                { w.check(w.open(operator).signal(w.Context())) }

// TestRecordOrder: the number decides, and then the time. Neither the name nor the writer does.
func TestRecordOrder(t *testing.T) {
	forAll(func(c *choices) {
		w, id := newSites(t), hexID(1)
		kinds := []recordKind{kindWriting, kindRival, kindReleased}
		earlier := record{kind: oneOf(c, kinds...), history: id, number: 5, writer: oneOf[uint64](c, 1, 9), micros: 50}
		later := record{kind: oneOf(c, kinds...), history: id, number: 5, writer: 7, micros: 51}
		if c.flag() {
			later.number, later.micros = 6, 49
		}
		w.put(earlier, header{})
		w.put(later, header{})
		w.check(w.open(operator).Store.Put(t.Context(), recordDir+"writing-notes", []byte("x")))
		all, err := w.open(operator).listRecords(t.Context())
		if err != nil || len(all) != 2 || all.holder(id).writer != later.writer {
			t.Fatalf("got %+v, %v", all, err)
		}
	})
}

func TestObjectionIsForOneQuestion(t *testing.T) {
	forAll(func(c *choices) {
		want := record{kind: kindObjection, history: "a", number: 1, writer: 2}
		r := record{
			kind: oneOf(c, kindObjection, kindQuestion), history: oneOf(c, "a", "b"),
			number: oneOf[uint64](c, 1, 2), writer: oneOf[uint64](c, 1, 2),
		}
		if (records{r}).hasObjection("a", 1, 2) != (r == want) {
			t.Errorf("wrong for %+v", r)
		}
	})
}

// TestSignals are consecutive. Only the newest stay, and no other record is deleted with them.
func TestSignals(t *testing.T) {
	w := newSites(t)
	for number := range uint64(3) {
		w.put(record{kind: kindClaim, history: hexID(1), number: number}, header{})
	}
	for n := 1; n <= signalsKept+3; n++ {
		w.signal()
		got := w.records(kindSignal)
		if len(got) != min(n, signalsKept) || got[len(got)-1].number != uint64(n) || len(w.records(kindClaim)) != 3 {
			t.Fatalf("after %d signals: %+v", n, w.store.Names(""))
		}
	}
	s := w.start(w.newDisks(), "a:1")
	for _, method := range []string{"LIST", "PUT"} {
		if s.fail(method, recordDir); s.u.archive.signal(t.Context()) == nil {
			t.Errorf("a failed %s is not reported", method)
		}
	}
}

// TestPollListsOnlyAfterASignal, for some polls, and then periodically.
func TestPollListsOnlyAfterASignal(t *testing.T) {
	w, s := idleLeader(t)
	listings := func(steps int) int {
		from := len(w.requests)
		for range steps {
			w.now = w.now.Add(siteStep)
			s.u.StepLog(t.Context())
		}
		return s.count(from, "LIST", "")
	}
	const period = 60 * int(siteInterval/siteStep)
	for _, test := range []struct {
		before      func()
		steps, want int
	}{
		{func() {}, 5, 0}, {s.write, 5, 0}, {s.write, 1, 0},
		{w.signal, 10, listingsPerSignal}, {func() {}, 2 * period, 2},
	} {
		test.before()
		if got := listings(test.steps); got != test.want {
			t.Fatalf("%d listings in %d steps, want %d", got, test.steps, test.want)
		}
	}
}

// TestEachQuestionGetsAnObjection, even if the listing shows it late, or an earlier request fails.
func TestEachQuestionGetsAnObjection(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		isSignaled, delay := c.flag(), oneOf[time.Duration](c, 0, listingsPerSignal-1)
		if isSignaled {
			w.signal()
		}
		w.run(delay * siteStep)
		w.put(record{kind: kindQuestion, history: hexID(1), number: 6, writer: 70}, header{})
		w.put(record{kind: kindQuestion, history: s.history(), number: 7, writer: 71}, header{})
		w.put(record{kind: kindQuestion, history: s.history(), number: 8, writer: 72}, header{})
		if failing := oneOf(c, "", "LIST", "PUT"); failing != "" && isSignaled {
			s.fail(failing, recordDir)
			if w.run(siteStep); s.u.Status().Error == "" {
				t.Fatalf("a failed %s is not reported", failing)
			}
			s.fault = nil
		}
		signals := len(w.records(kindSignal))
		if w.run(siteStep); !isSignaled {
			w.run(60 * siteInterval)
		}
		got := w.records(kindObjection)
		isAnswered := got.hasObjection(s.history(), 7, 71) && got.hasObjection(s.history(), 8, 72)
		if !isAnswered || len(got) != 2 || len(w.records(kindSignal)) <= signals {
			t.Fatalf("%v: the records are %q", c.taken, w.store.Names(recordDir))
		}
	})
}

// TestLostHoldStopsTheUploads: a clone of 0.5.0 does not signal, but deletes the leader's record.
func TestLostHoldStopsTheUploads(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		id := s.history()
		clone := record{kind: kindWriting, history: id, number: uint64(s.term) + oneOf[uint64](c, 0, 1), writer: 70}
		clone.micros = w.now.UnixMicro()
		switch oneOf(c, "deletes", "signals", "directory") {
		case "deletes":
			w.remove(recordDir + string(kindWriting))
		case "signals":
			w.signal()
		case "directory":
			s.useDirectory()
		}
		w.put(clone, header{})
		from := len(w.requests)
		s.write()
		w.run(2 * siteStep)
		if s.count(from, "PUT", logDir(id)) > 0 || s.history() == id {
			t.Fatalf("%v: it writes to the history of another cluster: %+v", c.taken, s.u.Status())
		}
	})
}

// TestLeaderRestoresItsRecords after a deletion. Without its own, a clone would continue the history without asking.
func TestLeaderRestoresItsRecords(t *testing.T) {
	forAll(func(c *choices) {
		w, s := idleLeader(t)
		id, isIdle := s.history(), c.flag()
		w.remove(oneOf(c, recordDir+string(kindWriting), recordDir, ""))
		if isIdle {
			w.run(60 * siteInterval)
		} else {
			s.write()
		}
		w.run(2 * siteStep)
		if holder := w.catalog().records.holder(id); holder.writer != s.u.id || s.history() != id {
			t.Fatalf("%v: the holder is %+v", c.taken, holder)
		}
		w.expectCurrent(s)
	})
}

// TestStoreIsReverted to a copy with an earlier holder: the leader uploads what that lacks.
func TestStoreIsReverted(t *testing.T) {
	w, s := idleLeader(t)
	earlier := w.store.Clone()
	s.stop()
	s = w.start(s.disks, s.address)
	w.run(settleTime)
	w.store.RevertTo(earlier)
	s.write()
	w.run(settleTime)
	w.expectCurrent(s)
	if got := w.progressOf(s); got != raft.Index(len(s.log)) {
		t.Errorf("the log is contiguous up to entry %d of %d", got, len(s.log))
	}
}

func (w *sites) progressOf(s *site) raft.Index {
	c := w.catalog()
	h := c.find(s.history())
	_, err := c.loadHead(w.Context(), h)
	w.check(err)
	_, end := chain(h.segments, h.newest().Last.Index)
	return end
}

// TestRecordsStayFew over many terms. One that cannot be deleted keeps no other from being deleted later.
func TestRecordsStayFew(t *testing.T) {
	for _, kind := range []recordKind{"none", kindWriting, kindReached} {
		w, s := idleLeader(t)
		others := []record{{kind: kindReached, history: hexID(1), number: 1}, {kind: kindReleased, history: hexID(1)}}
		for _, r := range others {
			w.put(r, header{})
		}
		for i := range 6 {
			if s.fault = nil; i == 1 || i == 2 {
				s.fail("DELETE", recordDir+string(kind))
			}
			s.elect()
			w.run(siteStep)
			w.expectCurrent(s)
		}
		writing, reached := w.records(kindWriting), w.records(kindReached)
		left := map[recordKind]int{kind: 1}
		areFew := len(writing) == 1+left[kindWriting] && len(reached) == 2+left[kindReached]
		keepsOthers := len(w.records(kindReleased)) == 1 && len(w.records(kindClaim)) == 1
		if !areFew || !keepsOthers || int(reached.reached(s.history()).number) != len(s.log) {
			t.Errorf("after failed deletions of %s: %q", kind, w.store.Names(recordDir))
		}
	}
}

// TestClockGoesBack: the record of a clean stop must still be the last one.
func TestClockGoesBack(t *testing.T) {
	w, s := idleLeader(t)
	w.now = w.now.Add(-time.Hour)
	s.stop()
	if holder := w.catalog().records.holder(s.history()); holder.kind != kindReleased {
		t.Errorf("the holder is %+v", holder)
	}
}

// TestRivalIsReportedWhileItRuns, and for 45 LogIntervals after its last record.
func TestRivalIsReportedWhileItRuns(t *testing.T) {
	w, s := idleLeader(t)
	rival := w.start(w.newDisks(), "b:1")
	w.run(settleTime)
	from := len(w.requests)
	for range 4 * rivalRounds {
		if w.run(siteInterval); !s.u.Status().Conflict {
			t.Fatalf("at %v it has %+v", w.now, s.u.Status())
		}
	}
	if n := rival.count(from, "PUT", recordDir+string(kindRival)); n < 3 || n > 8 || len(w.records(kindRival)) != 1 {
		t.Errorf("the rival has renewed its record %d times: %q", n, w.store.Names(recordDir))
	}
	if fulls, claims := rival.count(from, "PUT", fullDir), len(w.records(kindClaim)); fulls != 0 || claims != 2 {
		t.Errorf("the conflict has caused %d full backups, and there are %d claims", fulls, claims)
	}
	rival.kill()
	if w.run(4 * rivalRounds * siteInterval); s.u.Status().Conflict {
		t.Errorf("it still has %+v", s.u.Status())
	}
}

// TestFinish stops a member that has applied more than is archived. A follower uploads that only to a history that its
// cluster is known to hold, and that its log continues.
func TestFinish(t *testing.T) {
	forAll(func(c *choices) {
		w, leader := idleLeader(t)
		id, s := leader.history(), leader
		role := oneOf(c, "leader", "follower", "restarted follower", "follower of a released history",
			"follower beside a later leader", "reverted follower", "follower with other keys")
		if role != "leader" {
			s = startFollower(leader, role)
		}
		s.write()
		failing := oneOf(c, [2]string{}, [2]string{"LIST", recordDir}, [2]string{"PUT", logsDir},
			[2]string{"PUT", recordDir + string(kindReached)}, [2]string{"PUT", recordDir + string(kindReleased)})
		s.fail(failing[0], failing[1])
		from := len(w.requests)
		err := s.u.Finish(t.Context())
		if slices.ContainsFunc(w.requests[from:], func(r siteRequest) bool { return r.err != nil }) {
			if !errors.Is(err, errInjected) || len(w.records(kindReleased)) > 0 && role == "leader" {
				t.Fatalf("%s, with a failure of %v: got %v and %q", role, failing, err, w.store.Names(recordDir))
			}
			s.fault = nil
			err = s.u.Finish(t.Context())
		}
		mayUpload := role == "leader" || role == "follower" || role == "follower of a released history"
		if !mayUpload {
			if err == nil || s.count(from, "PUT", "") > 0 {
				t.Fatalf("%s: got %v after %d uploads", role, err, s.count(from, "PUT", ""))
			}
			return
		}
		w.check(err)
		w.expectCurrent(s)
		all := w.catalog().records
		isReleased := all.holder(id).kind == kindReleased
		mayLackEnd := role != "leader" && failing[0] != "" // a follower's second attempt has nothing to upload
		hasEnd := int(all.reached(id).number) == len(s.log)
		if !hasEnd && !mayLackEnd || isReleased == (role == "follower") {
			t.Fatalf("%s: the records are %q", role, w.store.Names(recordDir))
		}
	})
}

// startFollower returns another member of the leader's cluster, which has seen the archive's end.
func startFollower(leader *site, role string) *site {
	w, d := leader.w, leader.disks
	leader.kill()
	switch role {
	case "follower of a released history":
		leader.stop()
	case "follower beside a later leader":
		w.put(record{kind: kindWriting, history: leader.history(), number: uint64(d.term) + 2, writer: 70}, header{})
	case "reverted follower":
		d.log = d.log[:len(d.log)-1]
	case "follower with other keys":
		leader.u.archive.KeyID, leader.u.archive.Encrypt = "old", plainEncryption
		leader.write()
		leader.step()
		d = leader.disks
	}
	if role != "restarted follower" && role != "follower of a released history" {
		d.term-- // it has been running since the holder's term
	}
	s := w.start(d, leader.address)
	s.isFollower = true
	if role == "follower with other keys" {
		s.u.archive.KeyID, s.u.archive.Encrypt = "new", plainEncryption
	}
	w.run(siteStep)
	return s
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

func plainEncryption(w io.Writer) (io.WriteCloser, error) { return nopCloser{w}, nil }

// TestEncryptionIsInherited: a member without the key uploads nothing, whether it continues a history or starts one.
func TestEncryptionIsInherited(t *testing.T) {
	forAll(func(c *choices) {
		w := newSites(t)
		if c.flag() {
			w.startOriginal().stop()
		}
		original := w.start(w.newDisks(), "a:1")
		original.u.archive.Encrypt = plainEncryption
		for range 3 {
			w.run(siteStep)
			original.write()
		}
		original.stop()
		next := w.start(newcomers[oneOf(c, "copy", "older copy", "another cluster")].disks(original), "a:1")
		hasKey := c.flag()
		if hasKey {
			next.u.archive.Encrypt = plainEncryption
		}
		w.run(2 * siteStep)
		if (next.u.shipper.err == errNoRecipients) == hasKey || (next.count(0, "PUT", "") > 0) != hasKey {
			t.Fatalf("%v: it has %+v", c.taken, next.u.Status())
		}
	})
}

// TestShutdownWaitsForTheStart: the leader needs a quorum until its first full backup.
func TestShutdownWaitsForTheStart(t *testing.T) {
	waits := func(s *site, letter string) string {
		if s.u.isStarting(t.Context()) {
			return letter
		}
		return "-"
	}
	for _, test := range []struct {
		original   string
		leaderDies bool
		want       string // at each step: whether the leader waits, and whether the follower does
	}{
		{"killed", false, "L- LF LF LF LF -- -- -- -- --"},
		{"killed", true, "L- LF LF LF LF LF LF LF L- L-"},
		{"running", false, "L- LF -- -- -- -- -- -- -- --"},
	} {
		_, leader := successionCase{newcomer: "restore", at: sameAddress, original: test.original}.start(t)
		w := leader.w
		follower := w.start(leader.disks, "a:1")
		follower.isFollower, follower.isRunning = true, false
		var got []string
		for range 10 {
			got = append(got, waits(leader, "L")+waits(follower, "F"))
			w.run(siteStep)
			leader.isRunning = !test.leaderDies
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
	for _, failing := range []string{recordDir, fullDir} {
		w := newSites(t)
		s := w.start(w.newDisks(), "a:1")
		s.fail("PUT", failing)
		if w.run(siteStep); s.u.isStarting(t.Context()) {
			t.Errorf("it waits although it cannot write to %s", failing)
		}
	}
}

// TestPredecessors: 1 to 4 are a chain, of which 1 was deleted. Each history has its own cluster ID and address.
func TestPredecessors(t *testing.T) {
	var all []*backupHistory
	for _, n := range []uint64{4, 2, 6, 3, 5} {
		members := []raft.Member{{ID: 1, Address: hexID(n), Suffrage: raft.Voter, Target: raft.Voter}}
		m := header{Cluster: 10 * n, Configuration: raft.AppendConfiguration(nil, raft.Configuration{Members: members})}
		if n <= 4 {
			m.Replaces = []string{hexID(n - 1)}
		}
		all = append(all, &backupHistory{id: hexID(n), fulls: []object{{header: m}}})
	}
	for name, test := range map[string]struct {
		Options
		reverted []int
		want     string
	}{
		"a bootstrap":         {Options{Cluster: 50}, nil, ""},
		"a revert":            {Options{}, []int{2, 4}, "56"},
		"a revert in a chain": {Options{}, []int{0}, "1234"},
		"a restore":           {Options{Origin: OriginAt(hexID(2), Point{Index: 5})}, nil, "1234"},
		"a file":              {Options{Origin: datadir.Origin{Kind: datadir.FromBackup, Index: 5}}, nil, "6"},
		"a migration":         {Options{Cluster: 50, Origin: datadir.Origin{Kind: datadir.Migrated}}, nil, "56"},
		"a recovery": {
			Options{PreviousIDs: []uint64{50}, Origin: datadir.Origin{Kind: datadir.Recovered}}, nil, "5",
		},
		"a forced start": {Options{PreviousIDs: []uint64{30}}, nil, "1234"},
	} {
		var reverted []candidate
		for _, i := range test.reverted {
			reverted = append(reverted, candidate{backupHistory: all[i]})
		}
		l := &locator{shared: &shared{options: test.Options}, owner: &owner{addresses: []string{hexID(6)}}}
		if got := strings.ReplaceAll(strings.Join(l.predecessors(all, reverted), ""), "0", ""); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestClaimWithoutManifest counts only if its history has had one. Otherwise the previous history stays current.
func TestClaimWithoutManifest(t *testing.T) {
	forAll(func(c *choices) {
		f, previous, next := newFixture(t), hexID(1), hexID(2)
		f.addFull(previous, 5)
		f.check(f.putRecord(t.Context(), record{kind: kindClaim, history: previous, number: 1}, header{}))
		claim := header{Others: []claimEntry{{History: previous}}}
		f.check(f.putRecord(t.Context(), record{kind: kindClaim, history: next, number: 2}, claim))
		hasLog, hasEnd, isUnlisted := c.flag(), c.flag(), c.flag()
		if hasLog {
			f.addSegment(next, 5, 6)
		}
		if hasEnd {
			f.check(f.putRecord(t.Context(), record{kind: kindReached, history: next, number: 6}, header{Last: at(6)}))
		}
		if isUnlisted {
			f.failing[logDir(next)] = errInjected
		}
		got, err := f.Choose(t.Context(), Restorer{})
		if (got.History == previous) != (!hasLog && !hasEnd && !isUnlisted) || (got.History == "") != (err != nil) {
			t.Errorf("%v: a restore takes %+v, %v", c.taken, got, err)
		}
		if pending, err := f.read(t.Context(), next); err != nil && !isUnlisted || !pending.isClaimed(next) {
			t.Errorf("%v: its own leader finds the claims %q, %v", c.taken, pending.claimed, err)
		}
	})
}

// TestPromote retires all other histories, and outranks a leader's claim that is based on the same listing.
func TestPromote(t *testing.T) {
	w, s := idleLeader(t)
	rivals := []*site{w.start(w.newDisks(), "b:1"), w.start(w.newDisks(), "c:1")}
	w.run(settleTime)
	generation, admin := w.catalog().records.nextGeneration(), w.start(w.newDisks(), "")
	admin.kill()
	id := rivals[0].history()
	for _, test := range [][3]string{{"", "", ""}, {"z", "", ""}, {id, "LIST", recordDir}, {id, "PUT", recordDir}} {
		admin.fail(test[1], test[2])
		if _, err := admin.u.archive.Promote(t.Context(), test[0], w.now); err == nil {
			t.Errorf("no error for %q", test)
		}
	}
	w.expectCurrent(s)
	got, err := w.open(operator).Promote(t.Context(), id[:8], w.now)
	w.put(record{kind: kindClaim, history: s.history(), number: generation, micros: w.now.UnixMicro() + 1}, header{})
	claim := w.catalog().claim
	isRetired := func(other *site) bool { e, _ := claim.entryFor(other.history()); return e.Retired }
	retiresAll := isRetired(s) && isRetired(rivals[1])
	if err != nil || got != id || !retiresAll || !slices.Equal(claim.Addresses, []string{"b:1"}) {
		t.Errorf("got %s, %v, with the claim %+v", got, err, claim)
	}
	w.expectCurrent(rivals[0])
}

// TestNextLeaderContinuesItsOwnHistory, whichever of its cluster's histories is current, and whatever is unreadable.
func TestNextLeaderContinuesItsOwnHistory(t *testing.T) {
	forAll(func(c *choices) {
		k := successionCase{
			newcomer: oneOf(c, "copy", "older copy", "another cluster"),
			at:       oneOf(c, sameAddress, otherAddress),
			original: "running",
		}
		original, rival := k.start(t)
		w := rival.w
		w.run(settleTime)
		if c.flag() {
			_, err := w.open(operator).Promote(t.Context(), rival.history(), w.now)
			w.check(err)
			w.run(siteStep)
		}
		for _, s := range []*site{original, rival} {
			s.write()
			s.stop()
		}
		s := oneOf(c, original, rival)
		next := w.start(s.disks, s.address)
		next.fail(oneOf(c, "", "GET", "LIST"), oneOf(c, fullDir+s.history(), logDir(s.history())))
		w.run(siteStep)
		next.fault = nil
		w.run(settleTime)
		if next.expectArchived(); next.history() != s.history() || next.u.Status().Reverts != 0 {
			t.Fatalf("%v: it has left history %s: %+v", c.taken, s.history(), next.u.Status())
		}
	})
}

// TestCrashBeforeTheFirstBackup: the claim of that attempt neither hides the previous history, nor blocks the next.
func TestCrashBeforeTheFirstBackup(t *testing.T) {
	forAll(func(c *choices) {
		k := successionCase{
			newcomer: oneOf(c, "restore", "older copy"),
			at:       sameAddress,
			original: oneOf(c, "killed", "stopped"),
		}
		original, next := k.start(t)
		w := next.w
		next.fail("PUT", fullDir)
		w.run(settleTime)
		w.expectCurrent(original)
		switch next.fault = nil; oneOf(c, "retry", "election", "restart") {
		case "election":
			next.elect()
		case "restart":
			next.kill()
			next = w.start(next.disks, next.address)
		}
		w.run(3 * settleTime)
		w.expectCurrent(next)
		if s := next.u.Status(); s.Error != "" {
			t.Errorf("%v: %+v", c.taken, s)
		}
	})
}

// TestUnreadableEndIsReplaced by a copy only at its own address, and only if the history does not grow meanwhile.
func TestUnreadableEndIsReplaced(t *testing.T) {
	forAll(func(c *choices) {
		k := successionCase{
			newcomer: oneOf(c, "copy", "older copy"),
			at:       oneOf(c, sameAddress, otherAddress),
			original: "killed",
		}
		original, next := k.start(t)
		w, id := next.w, original.history()
		denied := oneOf(c, fullDir+id, logDir(id))
		next.fault = func(method, name string) error {
			if method == "GET" && strings.HasPrefix(name, denied) {
				return fs.ErrPermission
			}
			return nil
		}
		w.run(denialRounds*siteInterval + 2*siteStep)
		grows := c.flag()
		if grows {
			original.write()
			_, err := original.u.shipper.ship(t.Context(), original.u.timeline.Last(), time.Hour)
			w.check(err)
		}
		w.run(settleTime)
		original.expectArchived()
		next.expectArchived()
		if k.at == "a:1" && !grows {
			w.expectCurrent(next)
		} else {
			w.expectAmbiguous()
		}
	})
}
