package archive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// testMember is the Source of an uploader that the test steps, and its connection to a fixture's store.
type testMember struct {
	*fixture
	u         *Uploader
	now       time.Time
	term      raft.Term
	isDeposed bool // it does not know that yet
	compacted raft.Index
	// before is called before each put, list and delete, and with "listed" after a listing. An error fails the request.
	before func(op, name string) error
}

// member returns the leader of a term, which has applied one entry.
func (f *fixture) member(id uint64, term raft.Term) *testMember {
	m := &testMember{fixture: f, now: at(100).Time, term: term, before: func(_, _ string) error { return nil }}
	timeline := &Timeline{Now: func() time.Time { return m.now }}
	m.u = NewUploader(&Archive{Store: f.client(m.intercept), Settings: f.Settings}, m, timeline, Options{
		Member: raft.NodeID(id), Retention: time.Second, FullInterval: time.Hour, LogInterval: time.Second,
		PartBytes: 1 << 10, Rand: func() uint64 { return 2 * id }, Logger: slog.New(slog.DiscardHandler),
	})
	m.apply()
	return m
}

func (m *testMember) apply() {
	i := m.u.timeline.Last().Index + 1
	m.u.timeline.Applied(i, i, 1, Digest{})
}

func (m *testMember) step() {
	m.now = m.now.Add(time.Second)
	m.u.StepLog(m.t.Context())
	m.u.StepFull(m.t.Context())
}

func (m *testMember) Leads() raft.Term                  { return m.term }
func (m *testMember) Term() raft.Term                   { return m.term }
func (*testMember) Addresses() []string                 { return []string{"a:1"} }
func (*testMember) Incarnations() []uint64              { return []uint64{1} }
func (*testMember) Fingerprints() []lineage.Fingerprint { return nil }
func (*testMember) Command(e raft.Entry) ([]byte, bool) { return e.Data, true }

func (m *testMember) Barrier(context.Context) error {
	if m.isDeposed {
		return errors.New("no quorum")
	}
	return nil
}

func (m *testMember) Entries(from, _ raft.Index, _ uint64) ([]raft.Entry, error) {
	if from <= m.compacted || from > m.u.timeline.Last().Index {
		return nil, ErrCompacted
	}
	return []raft.Entry{{Index: from, Term: 1, Type: raft.EntryCommand, Data: []byte{byte(from)}}}, nil
}

func (m *testMember) Pin(context.Context) (Pinned, error) {
	p := m.u.timeline.Last()
	p.Time = m.now
	members := []raft.Member{{ID: 1, Address: "a:1", Suffrage: raft.Voter, Target: raft.Voter}}
	return Pinned{p, raft.AppendConfiguration(nil, raft.Configuration{Members: members}), func(w io.Writer) error {
		_, err := io.WriteString(w, "state")
		return err
	}}, nil
}

func (m *testMember) intercept(ctx context.Context, r *fakestore.Request, serve func() error) error {
	if r.Method == "GET" || r.Method == "HEAD" {
		return m.fixture.intercept(ctx, r, serve)
	}
	if err := m.before(strings.ToLower(r.Method), r.Name); err != nil {
		return err
	}
	err := m.fixture.intercept(ctx, r, serve)
	if r.Method == "LIST" {
		err = errors.Join(err, m.before("listed", r.Name))
	}
	return err
}

// progress is what the store shows of a history.
type progress struct {
	restorable, reached raft.Index
	holderTerm          uint64
}

func (f *fixture) progress(id string) progress {
	c := f.catalog()
	p := progress{reached: raft.Index(c.records.reached(id).number), holderTerm: c.records.holder(id).number}
	if h := c.find(id); h != nil && len(h.fulls) > 0 {
		for _, name := range h.newest().partNames() {
			_, err := f.get(f.t.Context(), name)
			f.check(err)
		}
		log, err := f.listSegments(f.t.Context(), id, 0)
		f.check(err)
		_, p.restorable = chain(log, h.newest().Last.Index)
	}
	return p
}

// TestUploaderAtEachRequest: the store never loses progress, and neither the status nor a record claims more than is
// restorable. So the uploader may be killed at any request.
func TestUploaderAtEachRequest(t *testing.T) {
	m, id := newFixture(t).member(1, 1), hexID(2)
	var was progress
	m.before = func(op, name string) error {
		now, claimed := m.progress(id), m.u.Status().Index
		hasLost := now.restorable < was.restorable || now.reached < was.reached || now.holderTerm < was.holderTerm
		if hasLost || max(claimed, now.reached) > now.restorable {
			t.Fatalf("before %s %s: the store has %+v after %+v, and the status %d", op, name, now, was, claimed)
		}
		was = now
		return nil
	}
	for round := range 12 {
		m.apply()
		if round%4 == 3 {
			m.term++
			m.u.fulls.requested++
		}
		m.step()
	}
	m.apply()
	m.check(m.u.Finish(t.Context()))
	if got, want := m.progress(id), (progress{14, 14, 4}); got != want {
		t.Errorf("the store has %+v, want %+v", got, want)
	}
}

// TestGapIsRecordedBeforeItIsSkipped: otherwise Verify would report deleted segments.
func TestGapIsRecordedBeforeItIsSkipped(t *testing.T) {
	m := newFixture(t).member(1, 1)
	m.step()
	m.apply()
	m.compacted = 2
	m.before = failOn("put", gapName(hexID(2), 1, 2))
	m.u.StepLog(t.Context())
	if c, _ := m.u.snapshot(); m.u.shipper.err == nil || c.shipped.Index != 1 {
		t.Errorf("the cursor is at %d, with the error %v", c.shipped.Index, m.u.shipper.err)
	}
}

func failOn(op, prefix string) func(op, name string) error {
	return func(got, name string) error {
		if got == op && strings.HasPrefix(name, prefix) {
			return fs.ErrPermission
		}
		return nil
	}
}

// TestDeposedDuringAListing: the listing may have its successor's objects, so the leader must not act on it.
func TestDeposedDuringAListing(t *testing.T) {
	for _, isAsked := range []bool{false, true} {
		m := newFixture(t).member(1, 1)
		if isAsked {
			m.step()
			question := record{kind: kindQuestion, history: hexID(2), number: 2}
			m.check(m.member(2, 2).u.owner.write(t.Context(), question, header{}))
		}
		m.before = func(op, name string) error {
			m.isDeposed = true
			if op == "put" || op == "delete" {
				t.Errorf("a deposed leader requests %s %s", op, name)
			}
			return nil
		}
		m.u.StepLog(t.Context())
	}
}

func TestDeposedDuringTheListingOfTheLog(t *testing.T) {
	m := newFixture(t).member(1, 1)
	m.step()
	m.term++
	m.before = func(op, name string) error {
		m.isDeposed = m.isDeposed || name == logDir(hexID(2))
		if op == "put" || op == "delete" {
			t.Errorf("a deposed leader requests %s %s", op, name)
		}
		return nil
	}
	m.u.StepLog(t.Context())
}

// TestObjectionDuringASlowListing: a listing that started before the timeout does not show that nobody has objected.
func TestObjectionDuringASlowListing(t *testing.T) {
	f := newFixture(t)
	f.member(1, 1).step()
	clone := f.member(2, 2)
	clone.step()
	if !slices.ContainsFunc(f.catalog().records, func(r record) bool { return r.kind == kindQuestion }) {
		t.Fatal("the clone has not asked")
	}
	clone.before = func(op, _ string) error {
		if op == "listed" {
			clone.now = clone.now.Add(time.Minute)
		}
		return nil
	}
	for _, want := range []uint64{1, 2} {
		clone.u.StepLog(t.Context())
		if got := f.progress(hexID(2)).holderTerm; got != want {
			t.Fatalf("the leader of term %d holds the history, want %d", got, want)
		}
	}
}

// TestCatalogWhileAHistoryStarts: a reader that sees a manifest also sees its claim.
func TestCatalogWhileAHistoryStarts(t *testing.T) {
	for at, requests := 1, 1; at <= requests; at++ {
		f := newFixture(t)
		reader := f.member(2, 0)
		requests = 0
		reader.before = func(_, _ string) error {
			requests++
			if requests == at {
				f.member(1, 1).step()
			}
			return nil
		}
		c, err := reader.u.archive.read(t.Context(), "")
		f.check(err)
		if len(c.all) != len(c.claimed) {
			t.Errorf("request %d: %d histories, and the claims %q", at, len(c.all), c.claimed)
		}
	}
}

// TestRequestDuringAFullBackup: that backup lacks the writes between its start and the request.
func TestRequestDuringAFullBackup(t *testing.T) {
	m := newFixture(t).member(1, 1)
	m.before = func(op, name string) error {
		if op == "put" && strings.HasPrefix(name, dataDir(hexID(2))) {
			m.u.fulls.requested++
		}
		return nil
	}
	m.step()
	if reason, _ := m.u.due(); reason != "request" {
		t.Errorf("the next backup's reason is %q", reason)
	}
}

func TestInterruptedPruneContinues(t *testing.T) {
	m, id := newFixture(t).member(1, 1), hexID(2)
	oldest := m.addFull(id, 1)
	m.addFull(id, 2)
	m.addFull(id, 3)
	m.before = failOn("delete", dataDir(id))
	if m.u.auditor.prune(t.Context(), m.catalog().find(id)) == nil {
		t.Fatal("no error")
	}
	m.before = func(_, _ string) error { return nil }
	m.check(m.u.auditor.prune(t.Context(), m.catalog().find(id)))
	if m.bucket.Has(oldest.partNames()[0]) {
		t.Error("the parts of a deleted manifest stay")
	}
}
