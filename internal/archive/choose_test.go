package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestChoice: a restore takes the claimed history, unless another has data of which the claim's writer did not know.
func TestChoice(t *testing.T) {
	forAll(func(c *choices) {
		f, other, current := newFixture(t), hexID(1), hexID(2)
		f.addFull(current, 1)
		m := f.addFull(other, 5)
		corrupt, newerLog, newerFull, alsoClaimed := c.flag(), c.flag(), c.flag(), c.flag()
		if corrupt {
			f.bucket.Set(m.name, []byte("corrupt"))
		}
		if newerLog {
			f.addSegment(other, 5, 6)
		}
		if newerFull {
			f.addFull(other, 6)
		}
		if alsoClaimed {
			f.check(f.putRecord(t.Context(), record{kind: kindClaim, history: other, number: 1}, header{}))
		}
		unlisted, replaced := claimEntry{}, claimEntry{History: other, End: m.Last.Point}
		entry := oneOf(c, unlisted, replaced, claimEntry{History: other}, claimEntry{History: other, Retired: true})
		claim := header{Others: []claimEntry{entry}}
		f.check(f.putRecord(t.Context(), record{kind: kindClaim, history: current, number: 1}, claim))
		grew := newerLog || newerFull
		ambiguous := alsoClaimed || entry == unlisted && (grew || !corrupt) || entry == replaced && grew
		got, err := f.Choose(t.Context(), Restorer{})
		if errors.Is(err, ErrAmbiguous) != ambiguous || !ambiguous && got.History != current {
			t.Fatalf("%v: chose %+v, %v", c.taken, got, err)
		}
	})
}

// TestSuccessor: a --backup-history that stays set neither discards the cluster's later writes, nor takes another's.
func TestSuccessor(t *testing.T) {
	forAll(func(c *choices) {
		named := &backupHistory{id: "named", fulls: []object{{}}}
		var contenders, own []*backupHistory
		for _, id := range oneOf(c, []string{"a"}, []string{"a", "b"}) {
			m := header{Recorded: c.flag(), Named: c.flag(), Replaces: oneOf(c, nil, []string{named.id})}
			members := raft.NewConfiguration(1)
			members.Members[0].Address = oneOf(c, "here", "elsewhere")
			m.Configuration = raft.AppendConfiguration(nil, members)
			h := &backupHistory{id: id, fulls: []object{{header: m}}}
			contenders = append(contenders, h)
			if m.Replaces != nil && members.Members[0].Address == "here" {
				own = append(own, h)
			}
		}
		got, err := (&catalog{all: contenders}).decideSuccessor(named, contenders, []string{"here"})
		switch {
		case err != nil:
		case got == named && len(own) > 0:
			t.Fatalf("%v: discards the writes of its successor", c.taken)
		case got != named && (len(contenders) > 1 || !slices.Contains(own, got)):
			t.Fatalf("%v: guesses history %s", c.taken, got.id)
		}
	})
}

// TestUnreadableRetiredHistory denies every subset of the objects of a history that has the highest revision.
func TestUnreadableRetiredHistory(t *testing.T) {
	forAll(func(c *choices) {
		f, ctx, old, current := newFixture(t), t.Context(), hexID(1), hexID(2)
		f.addFull(old, 10)
		f.addSegment(old, 10, 30)
		f.check(f.putRecord(ctx, record{kind: kindReached, history: old, number: 20}, header{Last: at(20)}))
		m := f.addFull(current, 5, old)
		claim := header{Others: []claimEntry{{History: old, End: at(30).Point}}} // as 0.4.0 writes it
		f.check(f.putRecord(ctx, record{kind: kindClaim, history: current, number: 1}, claim))
		hasEnds := c.flag()
		if hasEnds {
			_, err := f.Promote(ctx, current, time.Unix(1, 0))
			f.check(err)
		}
		failure := oneOf[error](c, fs.ErrPermission, context.DeadlineExceeded, &fs.PathError{Err: syscall.EIO})
		deny := func(prefix string) bool {
			if c.flag() {
				f.failing[prefix] = failure
			}
			return f.failing[prefix] != nil
		}
		manifest, reached := deny(fullDir+old), deny(recordDir+"reached-"+old)
		listing, segment := deny(logDir(old)), deny(logDir(old)+"0")
		f.History = oneOf(c, "", old)

		got, err := f.Choose(ctx, Restorer{History: f.History, Automatic: true})
		u := f.uploader(time.Hour)
		u.shipper.move(func() { u.shipper.cursor = cursor{term: 1, full: m.header, shipped: m.Last} })
		u.auditor.audit(ctx)
		if s := u.Status(); (s.Error == "") != (err == nil) {
			t.Fatalf("with %v the restore returns %v, but the status is %+v", f.failing, err, s)
		}
		isNeeded := listing || !hasEnds && (manifest || segment) || f.History != "" && manifest
		transient := failure != fs.ErrPermission && isNeeded
		_, bumpErr := f.Choose(ctx, Restorer{History: f.History, Automatic: true, OwnBump: true})
		if (bumpErr != nil) != transient {
			t.Fatalf("with %v and its own bump, the restore returns %v", f.failing, bumpErr)
		}
		if transient || manifest && reached && !hasEnds {
			if err == nil {
				t.Fatalf("with %v it guesses %+v", f.failing, got)
			}
			return
		}
		f.check(err)
		if got.History != current || got.RevisionMax != 30 {
			t.Fatalf("with %v it chose %+v", f.failing, got)
		}
		if failure != fs.ErrPermission && len(f.failing) > 0 { // the rest reads all histories
			return
		}
		_, err = f.Ranges(ctx)
		f.check(err)
		_, err = u.locator.candidates(ctx, f.catalog())
		f.check(err)
		_, err = f.catalog().hasEncrypted(ctx)
		f.check(err)
	})
}

// TestLostClaim: nothing records that the previous history is retired. If it is unreadable, backups and a promotion
// still work, and nothing is chosen for the operator.
func TestLostClaim(t *testing.T) {
	forAll(func(c *choices) {
		f, ctx, old, current := newFixture(t), t.Context(), hexID(1), hexID(2)
		if c.flag() {
			f.addFull(old, 30)
		} else {
			f.addFull(old, 10)
			f.addSegment(old, 10, 30)
		}
		f.check(f.putRecord(ctx, record{kind: kindReached, history: old, number: 30}, header{Last: at(30)}))
		f.check(f.putRecord(ctx, record{kind: kindClaim, history: old, number: 1}, header{}))
		m := f.addFull(current, 5, old)
		hasName := c.flag() // that is all that a corrupt claim shows
		if hasName {
			f.check(f.putRecord(ctx, record{kind: kindClaim, history: current, number: 2}, header{}))
		}
		for _, prefix := range []string{fullDir + old, logDir(old), logDir(old) + "0"} {
			if c.flag() {
				f.failing[prefix] = fs.ErrPermission
			}
		}
		got, denied := f.Choose(ctx, Restorer{History: old})
		if denied == nil && got.Newest.Index != 30 {
			t.Fatalf("with %v a restore of the old history returns %+v", f.failing, got)
		}
		got, err := f.Choose(ctx, Restorer{})
		if !errors.Is(err, ErrAmbiguous) || denied != nil && !strings.Contains(err.Error(), denied.Error()) {
			t.Fatalf("with %v the restore returns %+v, %v", f.failing, got, err)
		}
		u := f.uploader(time.Hour)
		_, err = u.locator.candidates(ctx, f.catalog())
		f.check(err)
		if denied != nil && !hasName {
			starting := header{History: hexID(3), Replaces: []string{old, current}}
			if claims, err := u.owner.mayTakeOver(ctx, f.catalog(), time.Time{}, starting, nil); claims || err != nil {
				t.Fatalf("with %v a third history claims the archive: %v, %v", f.failing, claims, err)
			}
		}
		found, err := u.owner.acquire(ctx, f.catalog(), time.Time{}, m.header)
		if err != nil || found.displaced == hasName {
			t.Fatalf("with %v the leader finds %+v, %v", f.failing, found, err)
		}
		_, err = f.Promote(ctx, current, time.Unix(1, 0))
		f.check(err)
		if got, err := f.Choose(ctx, Restorer{}); err != nil || got.History != current || got.RevisionMax != 30 {
			t.Fatalf("with %v and a promotion, the restore returns %+v, %v", f.failing, got, err)
		}
	})
}

func TestUnreadableCurrentHistory(t *testing.T) {
	id := hexID(1)
	for _, prefix := range []string{fullDir + id, dataDir(id) + "0", logDir(id), logDir(id) + "0", recordDir} {
		f := newFixture(t)
		m := f.addFull(id, 1)
		f.addSegment(id, 1, 2)
		f.failing[prefix] = fs.ErrPermission
		u := f.uploader(time.Hour)
		u.shipper.move(func() { u.shipper.cursor = cursor{term: 1, full: m.header, shipped: at(2)} })
		u.auditor.audit(t.Context())
		if s := u.Status(); s.Error == "" || !s.Newest.IsZero() {
			t.Errorf("with %s unreadable, the status is %+v", prefix, s)
		}
	}
}

func TestFailedRehearsalIsRepeatedWithoutAudit(t *testing.T) {
	f, now := newFixture(t), at(100).Time
	m := f.addFull(hexID(1), 1)
	f.History = hexID(2)
	u := f.uploader(time.Hour)
	u.options.LogInterval, u.timeline.Now = time.Second, func() time.Time { return now }
	u.shipper.move(func() { u.shipper.cursor = cursor{term: 1, full: m.header, shipped: m.Last} })
	u.auditor.audit(t.Context())
	for _, corrected := range []bool{false, true} {
		if corrected {
			u.archive.History = ""
		}
		now = now.Add(followRounds * time.Second)
		if !u.auditor.isDue(1) {
			t.Fatal("the rehearsal is not repeated")
		}
		u.auditor.audit(t.Context())
		if u.auditor.result.at.Equal(now) != corrected || (u.Status().Error == "") != corrected || u.auditor.isDue(1) {
			t.Errorf("corrected: %v; got %+v", corrected, u.auditor.result)
		}
	}
}
