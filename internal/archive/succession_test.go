package archive

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// succession is what becomes of a cluster that starts beside the history of another.
type succession string

const (
	continuesHistory succession = "continues the history"
	replacesHistory  succession = "starts the current history"
	rivalsHistory    succession = "starts a history that needs a promotion"
)

// newcomer is a cluster that is made from an original one.
type newcomer struct {
	disks func(original *site) disks
	// here and elsewhere are the outcomes at the original's address and at another one, if the original has stopped.
	here, elsewhere succession
	reverts         uint64
	advice          string // a part of a rival's error
}

// copyOf returns the disks of a copy of the original that lacks its last lost entries.
func copyOf(lost int) func(*site) disks {
	return func(s *site) disks {
		d := s.disks
		d.log = d.log[:len(d.log)-lost]
		return d
	}
}

// madeFrom returns the disks of a new cluster whose state lacks the original's last lost entries. change adapts its
// origin to the source of that state: fromArchive, fromSurvivor or fromFile.
func madeFrom(kind datadir.OriginKind, lost int, change func(*disks, *site)) func(*site) disks {
	return func(s *site) disks {
		d, last := s.w.newDisks(), s.log[len(s.log)-1-lost]
		d.log, d.compacted, d.term = s.log[:last.Index], last.Index, last.Term
		d.previousIDs = append(slices.Clone(s.previousIDs), s.cluster)
		d.origin = OriginAt(s.history(), Point{Index: last.Index, Term: last.Term, Revision: int64(last.Index)})
		d.origin.Kind = kind
		change(&d, s)
		return d
	}
}

func fromArchive(*disks, *site)      {}
func fromSurvivor(d *disks, _ *site) { d.origin.History = 0 }
func fromFile(d *disks, _ *site) {
	d.origin.History, d.origin.Index, d.origin.Term, d.previousIDs = 0, 0, 0, nil
}

var newcomers = map[string]newcomer{
	"copy":       {disks: copyOf(0), here: continuesHistory, elsewhere: replacesHistory},
	"older copy": {disks: copyOf(2), here: replacesHistory, elsewhere: rivalsHistory, reverts: 1},
	"restore": {
		disks: madeFrom(datadir.FromBackup, 0, fromArchive), here: replacesHistory, elsewhere: replacesHistory,
	},
	"rollback": {
		disks: madeFrom(datadir.RestoredByName, 2, fromArchive), here: replacesHistory, elsewhere: rivalsHistory,
	},
	"snapshot file": {
		disks: madeFrom(datadir.FromBackup, 2, fromFile), here: replacesHistory, elsewhere: rivalsHistory,
	},
	"recovery": {
		disks: madeFrom(datadir.Recovered, 0, fromSurvivor), here: replacesHistory, elsewhere: replacesHistory,
	},
	"recovery with a loss": {
		disks: madeFrom(datadir.Recovered, 2, fromSurvivor), here: rivalsHistory, elsewhere: rivalsHistory,
		advice: "which has writes that the recovery has lost",
	},
	"second bootstrap": {
		disks: func(s *site) disks { return disks{cluster: s.cluster, incarnation: s.w.number()} },
		here:  rivalsHistory, elsewhere: rivalsHistory,
	},
	"another cluster": {
		disks: func(s *site) disks { return s.w.newDisks() }, here: rivalsHistory, elsewhere: rivalsHistory,
	},
}

// successionCase starts a new cluster on the archive of an original one, which has written some entries.
type successionCase struct {
	newcomer string // how the new cluster is made: a key of newcomers
	at       string // its peer address: sameAddress or otherAddress
	original string // "running", "killed", or "stopped" cleanly
}

// sameAddress is the peer address of the original cluster.
const sameAddress, otherAddress = "a:1", "b:1"

func (c successionCase) want() succession {
	switch n := newcomers[c.newcomer]; {
	case c.original == "running":
		return rivalsHistory
	case c.at == sameAddress:
		return n.here
	default:
		return n.elsewhere
	}
}

func (c successionCase) start(t *testing.T) (original, next *site) {
	w := newSites(t)
	original = w.startOriginal()
	switch c.original {
	case "killed":
		original.kill()
	case "stopped":
		original.stop()
	}
	return original, w.start(newcomers[c.newcomer].disks(original), c.at)
}

// settleTime covers a question, its objection timeout, and the first full backup.
const settleTime = 7 * time.Second

// expect checks the outcome, after both have written more.
func (c successionCase) expect(original, next *site) {
	w, want := next.w, c.want()
	w.Helper()
	if original.isRunning {
		original.write()
	}
	next.write()
	w.run(siteStep)
	status := next.u.Status()
	isRival := want == rivalsHistory
	if (next.history() == original.history()) != (want == continuesHistory) || status.Conflict != isRival ||
		status.Newest.IsZero() != isRival || !isRival && status.Error != "" {
		w.Fatalf("%+v: want that it %s, but it has %+v", c, want, status)
	}
	next.expectArchived()
	if want != continuesHistory {
		original.expectArchived()
	}
	switch {
	case !isRival:
		w.expectCurrent(next)
	case original.isRunning:
		w.expectCurrent(original)
	default:
		w.expectAmbiguous()
	}
	c.checkRequests(next)
}

// checkRequests: a leader takes a history that may have a holder only after a question and a signal. The listing on
// which it acts must start an objection timeout after both have been stored.
func (c successionCase) checkRequests(next *site) {
	var askedAt, signaledAt, listedAt time.Time
	for _, r := range next.w.requests {
		switch isStored := r.err == nil; {
		case r.site != next:
		case r.is("LIST", fullDir):
			listedAt = r.from
		case r.is("PUT", recordDir+string(kindQuestion)) && isStored:
			askedAt, signaledAt = r.to, time.Time{}
		case r.is("PUT", recordDir+string(kindSignal)) && isStored && signaledAt.IsZero():
			signaledAt = r.to
		case r.is("PUT", recordDir+string(kindClaim)), r.is("PUT", recordDir+string(kindWriting)):
			hasWaited := !askedAt.IsZero() && !signaledAt.IsZero() && listedAt.Sub(signaledAt) >= 3500*time.Millisecond
			if c.want() == rivalsHistory || c.original == "killed" && !hasWaited {
				next.w.Fatalf("%+v: %s follows a question at %v, a signal at %v and a listing at %v",
					c, r.name, askedAt, signaledAt, listedAt)
			}
			return
		}
	}
}

// TestSuccession starts each kind of cluster beside an original, and then promotes the history that is not current.
func TestSuccession(t *testing.T) {
	for name, n := range newcomers {
		forAll(func(choice *choices) {
			c := successionCase{
				newcomer: name,
				at:       oneOf(choice, sameAddress, otherAddress),
				original: oneOf(choice, "running", "killed", "stopped"),
			}
			original, next := c.start(t)
			w := next.w
			if c.original == "stopped" { // nobody could object
				w.run(siteStep)
			} else {
				w.run(settleTime)
			}
			c.expect(original, next)
			status := next.u.Status()
			namesRecovery := strings.Contains(status.Error, "recovery")
			hasAdvice := strings.Contains(status.Error, n.advice) && namesRecovery == (n.advice != "")
			hasCounts := status.Reverts == n.reverts && status.Gaps+status.Failures == 0
			if !hasCounts || !hasAdvice && c.original != "running" {
				t.Fatalf("%+v: %+v", c, status)
			}
			if isNamed := w.catalog().find(next.history()).newest().Named; isNamed != (name == "rollback") {
				t.Fatalf("%+v: the manifest says that it was restored by name: %v", c, isNamed)
			}
			if c.want() == rivalsHistory {
				checkPromotion(next, original)
			}
		})
	}
}

// checkPromotion: both leaders notice it at their next poll, and the conflict ends some time after the loser stops.
func checkPromotion(winner, loser *site) {
	w := winner.w
	w.run(5 * siteStep) // they no longer list the records after the last signal
	namesRival := strings.Contains(loser.u.Status().Error, "another cluster writes history "+winner.history())
	if loser.isRunning && !namesRival {
		w.Fatalf("the current history's leader has %+v", loser.u.Status())
	}
	_, err := w.open(operator).Promote(w.Context(), winner.history(), w.now)
	w.check(err)
	if loser.isRunning {
		loser.write()
	}
	w.run(2 * siteStep)
	w.expectCurrent(winner)
	if s := winner.u.Status(); s.Newest.IsZero() || s.Conflict != loser.isRunning {
		w.Fatalf("after its promotion, the leader has %+v", s)
	}
	if s := loser.u.Status(); loser.isRunning && (!s.Conflict || !s.Newest.IsZero()) {
		w.Fatalf("after the promotion of another, the leader has %+v", s)
	}
}

// TestSuccessionWithEachFault fails or delays a request of the newcomer. That changes no outcome, and shortens no wait.
func TestSuccessionWithEachFault(t *testing.T) {
	long.Sweep(t)
	for _, c := range []successionCase{
		{newcomer: "copy", at: sameAddress, original: "killed"},
		{newcomer: "copy", at: sameAddress, original: "running"},
		{newcomer: "restore", at: otherAddress, original: "killed"},
		{newcomer: "older copy", at: sameAddress, original: "stopped"},
	} {
		for _, isSlow := range []bool{false, true} {
			for at := 1; c.runWithFault(t, at, isSlow); at++ {
			}
		}
	}
}

// runWithFault reports whether the newcomer has made that many requests before its first full backup.
func (c successionCase) runWithFault(t *testing.T, at int, isSlow bool) bool {
	original, next := c.start(t)
	w, requests, failed := next.w, 0, siteRequest{}
	next.fault = func(method, name string) error {
		requests++
		switch {
		case isSlow && requests == at:
			w.now = w.now.Add(10 * time.Second)
		case !isSlow && requests >= at && requests < at+attemptsMax && (requests == at || name == failed.name):
			failed = siteRequest{method: method, name: name}
			return errInjected
		}
		return nil
	}
	for start := w.now; next.u.Status().Index != raft.Index(len(next.log)); {
		w.now = w.now.Add(siteStep)
		if original.isRunning {
			original.step()
		}
		failed = siteRequest{}
		next.u.StepLog(t.Context())
		isNeeded := failed.is("LIST", fullDir) || failed.is("PUT", recordDir) && !failed.is("PUT", recordDir+"signal")
		if isNeeded && next.u.shipper.err == nil || w.now.Sub(start) > time.Minute {
			t.Fatalf("%+v: after a failure of %+v, it has %+v", c, failed, next.u.Status())
		}
		fault := next.fault
		next.fault = nil
		next.u.StepFull(t.Context())
		next.fault = fault
	}
	next.fault = nil
	w.run(siteStep)
	c.expect(original, next)
	return requests >= at
}

// TestGrowthIsAnObjection: 0.3.0 never objects. If its history grows after the question, it is still running.
func TestGrowthIsAnObjection(t *testing.T) {
	for _, name := range []string{"older copy", "rollback", "restore"} {
		c := successionCase{newcomer: name, at: sameAddress, original: "running"}
		original, next := c.start(t)
		original.kill()
		next.w.run(2 * siteStep)
		original.write()
		_, err := original.u.shipper.ship(t.Context(), original.u.timeline.Last(), time.Hour)
		next.w.check(err)
		next.w.run(settleTime)
		c.expect(original, next)
	}
}

// TestReplacedHistoryGrows: the claim records where the replaced history has ended, so that no restore ignores more.
func TestReplacedHistoryGrows(t *testing.T) {
	c := successionCase{newcomer: "rollback", at: sameAddress, original: "killed"}
	original, next := c.start(t)
	w := next.w
	w.run(settleTime)
	c.expect(original, next)
	original.isRunning = true
	original.write()
	w.run(5 * siteStep)
	w.expectAmbiguous()
	original.expectArchived()
	if !original.u.Status().Conflict || !next.u.Status().Newest.IsZero() {
		t.Errorf("the original has %+v, and its successor %+v", original.u.Status(), next.u.Status())
	}
}

// TestMoveSurvivesACompaction during the wait for an objection, although that removes the proof.
func TestMoveSurvivesACompaction(t *testing.T) {
	c := successionCase{newcomer: "copy", at: otherAddress, original: "killed"}
	original, next := c.start(t)
	next.w.run(siteStep)
	next.compacted = raft.Index(len(original.log))
	next.w.run(settleTime)
	c.expect(original, next)
}

// TestCompactedCopy cannot show that it continues the history, so it must not.
func TestCompactedCopy(t *testing.T) {
	c := successionCase{newcomer: "older copy", at: sameAddress, original: "killed"}
	original, next := c.start(t)
	for range 3 {
		next.write()
	}
	next.kill()
	next.compacted = raft.Index(len(next.log))
	next = next.w.start(next.disks, "a:1")
	next.w.run(settleTime)
	c.expect(original, next)
	if s := next.u.Status(); s.Gaps != 1 || s.Reverts != 0 {
		t.Errorf("got %+v", s)
	}
}

// TestMisplacedSoleMember may be a clone that has yet to change its listed address. It asks even after a clean stop,
// and waits twice as long.
func TestMisplacedSoleMember(t *testing.T) {
	forAll(func(choice *choices) {
		c := successionCase{
			newcomer: "copy",
			at:       sameAddress,
			original: oneOf(choice, "killed", "stopped"),
		}
		_, next := c.start(t)
		next.u.options.Advertise = oneOf(choice, "", "a:1", "b:1")
		want := map[string]int{"killed": 5, "stopped": 1}[c.original]
		if next.u.options.Advertise == "b:1" {
			want = 8
		}
		got := 0
		for ; next.u.Status().Index != raft.Index(len(next.log)) && got < 20; got++ {
			next.w.run(siteStep)
		}
		if got != want {
			t.Errorf("%+v, advertising %q: it takes %d steps, want %d", c, next.u.options.Advertise, got, want)
		}
	})
}

// TestLongLife puts one cluster through random restarts, moves, reverts and restores. No history may mix two logs, and
// without an operator the newest one is current, except after a revert or a rollback at another address.
func TestLongLife(t *testing.T) {
	for seed := range uint64(30) {
		r, w := rand.New(rand.NewPCG(seed, 0)), newSites(t)
		s := w.startOriginal()
		var story []string
		for range 6 {
			before := s
			name := []string{"copy", "copy", "older copy", "restore", "rollback", "recovery"}[r.IntN(6)]
			address, want := s.address, newcomers[name].here
			if r.IntN(3) == 0 {
				address, want = fmt.Sprint(w.number(), ":1"), newcomers[name].elsewhere
			}
			[]func(){s.kill, s.stop}[r.IntN(2)]()
			story = append(story, name+" that "+string(want))
			s = w.start(newcomers[name].disks(s), address)
			w.run(settleTime)
			status := s.u.Status()
			if status.Conflict != (want == rivalsHistory) || status.Reverts != newcomers[name].reverts ||
				(s.history() == before.history()) != (want == continuesHistory) {
				t.Fatalf("seed %d, after %q: %+v", seed, story, status)
			}
			if status.Conflict {
				_, err := w.open(operator).Promote(t.Context(), s.history(), w.now)
				w.check(err)
			}
			for _, event := range []func(){s.write, s.elect, s.write} {
				event()
				w.run(siteStep)
			}
			w.expectCurrent(s)
		}
	}
}
