package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// sites are clusters that share a bucket. The test moves their clock, and steps their uploaders.
type sites struct {
	*testing.T
	store    *fakestore.Bucket
	now      time.Time
	all      []*site
	requests []siteRequest
	numbers  uint64 // the last one that was handed out
}

type siteRequest struct {
	site         *site
	method, name string
	from, to     time.Time
	err          error
}

// siteInterval is the LogInterval. It differs from the interval of the polls, and from that of the steps.
const siteInterval, siteStep = 3 * time.Second, time.Second

func newSites(t *testing.T) *sites {
	w := &sites{T: t, store: new(fakestore.Bucket), now: time.Unix(1e6, 0), numbers: 1000}
	w.store.SetFault(func(user int, method, name string) error {
		if user == operator {
			return nil
		}
		r := siteRequest{site: w.all[user], method: method, name: name, from: w.now}
		if r.site.fault != nil {
			r.err = r.site.fault(method, name)
		}
		r.to = w.now
		w.requests = append(w.requests, r)
		return r.err
	})
	return w
}

// number returns a new ID. They do not ascend, because nothing may depend on their order.
func (w *sites) number() uint64 {
	w.numbers++
	return w.numbers * 0x9e3779b97f4a7c15 >> 8
}

func (w *sites) open(user int) *Archive {
	client := &fakestore.Client{Bucket: w.store, User: user}
	return &Archive{Store: client, Settings: Settings{Zstd: uncompressed{}, URL: "memory"}}
}

func (w *sites) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// run steps the running sites.
func (w *sites) run(d time.Duration) {
	for range d / siteStep {
		w.now = w.now.Add(siteStep)
		for _, s := range w.all {
			if s.isRunning {
				s.step()
			}
		}
	}
}

func (w *sites) catalog() *catalog {
	c, err := w.open(operator).readAll(w.Context())
	w.check(err)
	return &c
}

func (w *sites) records(kind recordKind) records {
	all, err := w.open(operator).listRecords(w.Context())
	w.check(err)
	return slices.DeleteFunc(all, func(r record) bool { return r.kind != kind })
}

func (w *sites) remove(prefix string) {
	w.check(w.open(operator).delete(w.Context(), w.store.Names(prefix)...))
}

// expectCurrent checks that a restore takes a site's history, and that this has all its entries.
func (w *sites) expectCurrent(s *site) {
	w.Helper()
	got, err := w.open(operator).Choose(w.Context(), Restorer{})
	if err != nil || got.History != s.history() || int(got.Newest.Index) != len(s.log) {
		w.Fatalf("a restore takes %+v, %v; the cluster has %d entries, and %+v", got, err, len(s.log), s.u.Status())
	}
	s.expectArchived()
}

func (w *sites) expectAmbiguous() {
	w.Helper()
	if got, err := w.open(operator).Choose(w.Context(), Restorer{}); !errors.Is(err, ErrAmbiguous) {
		w.Fatalf("a restore takes %+v, %v", got, err)
	}
}

// disks is what a copy of a cluster's data directories has.
type disks struct {
	cluster     uint64
	incarnation uint64
	previousIDs []uint64
	origin      datadir.Origin
	log         []raft.Entry
	compacted   raft.Index
	term        raft.Term
}

// site is a cluster of one member, and the Source of its uploader.
type site struct {
	disks
	w          *sites
	address    string
	u          *Uploader
	isRunning  bool
	isFollower bool
	fault      func(method, name string) error
}

func (w *sites) newDisks() disks { return disks{cluster: w.number(), incarnation: w.number()} }

// start starts a process on a copy of some disks. It wins an election, and applies an entry.
func (w *sites) start(d disks, address string) *site {
	s := &site{disks: d, w: w, address: address, isRunning: true}
	s.log = slices.Clone(d.log)
	timeline := &Timeline{Now: func() time.Time { return w.now }, Revision: func() int64 { return int64(len(s.log)) }}
	s.u = NewUploader(w.open(len(w.all)), s, timeline, Options{
		Cluster: d.cluster, Member: 1, PreviousIDs: d.previousIDs, Origin: d.origin, Rand: w.number, PartBytes: 1 << 10,
		FullInterval: time.Hour, LogInterval: siteInterval, Retention: 24 * time.Hour,
		Logger: slog.New(slog.DiscardHandler),
	})
	w.all = append(w.all, s)
	for _, e := range s.log[d.compacted:] {
		timeline.Skipped(e.Index, e.Term)
	}
	s.elect()
	return s
}

// startOriginal returns a running cluster at a:1, with a full backup and some segments.
func (w *sites) startOriginal() *site {
	s := w.start(w.newDisks(), "a:1")
	for range 5 {
		w.run(siteStep)
		s.write()
	}
	w.run(siteStep)
	w.expectCurrent(s)
	return s
}

func (s *site) elect() {
	s.term++
	s.write()
}

func (s *site) write() {
	i := raft.Index(len(s.log) + 1)
	data := fmt.Append(nil, s.w.number())
	s.log = append(s.log, raft.Entry{Index: i, Term: s.term, Type: raft.EntryCommand, Data: data})
	s.u.timeline.Applied(i, i, s.term, Digest{})
}

func (s *site) step() {
	s.u.StepLog(s.w.Context())
	s.u.StepFull(s.w.Context())
}

// useDirectory makes the site's uploader run at the pace of a directory.
func (s *site) useDirectory() { s.u.archive.Store.(*fakestore.Client).IsFree = true }

func (s *site) kill() { s.isRunning = false }

func (s *site) stop() {
	s.kill()
	s.w.check(s.u.Finish(s.w.Context()))
}

func (s *site) history() string { return s.u.Status().History }

// expectArchived checks that the site's history ends with its last entry, and has no entry of another log.
func (s *site) expectArchived() {
	w := s.w
	w.Helper()
	id, last := s.history(), raft.Index(0)
	for _, name := range slices.Concat(w.store.Names(fullDir+id), w.store.Names(logDir(id))) {
		if string(w.store.Data(name)) == objectMagic { // the record of a gap
			continue
		}
		o, err := w.open(operator).get(w.Context(), name)
		w.check(err)
		if int(o.Last.Index) > len(s.log) || !positionOf(s.log[o.Last.Index-1]).matches(o.Last) {
			w.Fatalf("%s is from another log", name)
		}
		last = max(last, o.Last.Index)
	}
	if status := s.u.Status(); int(last) != len(s.log) || status.Index != last {
		w.Fatalf("the history ends at entry %d of %d, with %+v", last, len(s.log), status)
	}
}

// count returns how many requests the site has made since the one with the index from.
func (s *site) count(from int, method, prefix string) (n int) {
	for _, r := range s.w.requests[from:] {
		if r.site == s && r.is(method, prefix) {
			n++
		}
	}
	return n
}

func (r siteRequest) is(method, prefix string) bool {
	return r.method == method && strings.HasPrefix(r.name, prefix)
}

var errInjected = errors.New("injected")

func (s *site) fail(method, prefix string) {
	s.fault = func(m, name string) error {
		if m == method && strings.HasPrefix(name, prefix) {
			return errInjected
		}
		return nil
	}
}

func (s *site) Term() raft.Term                   { return s.term }
func (s *site) Addresses() []string               { return []string{s.address} }
func (s *site) Incarnations() []uint64            { return []uint64{s.incarnation} }
func (*site) Barrier(context.Context) error       { return nil }
func (*site) Fingerprints() []lineage.Fingerprint { return nil }
func (*site) Command(e raft.Entry) ([]byte, bool) { return e.Data, true }

func (s *site) Leads() raft.Term {
	if s.isFollower {
		return 0
	}
	return s.term
}

func (s *site) Entries(from, to raft.Index, _ uint64) ([]raft.Entry, error) {
	if from <= s.compacted || int(to) > len(s.log) {
		return nil, ErrCompacted
	}
	return s.log[from-1 : to], nil
}

func (s *site) Pin(context.Context) (Pinned, error) {
	p := s.u.timeline.Last()
	p.Time = s.w.now
	members := []raft.Member{{ID: 1, Address: s.address, Suffrage: raft.Voter, Target: raft.Voter}}
	return Pinned{p, raft.AppendConfiguration(nil, raft.Configuration{Members: members}), func(w io.Writer) error {
		_, err := io.WriteString(w, "state")
		return err
	}}, nil
}
