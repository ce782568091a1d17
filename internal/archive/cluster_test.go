package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/fakestore"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// cluster runs three uploaders with the default settings, in simulated time. It stands in for Raft.
type cluster struct {
	t       *testing.T
	store   *fakestore.Bucket
	dir     *countedDir // if set, it replaces store
	state   []byte
	address string     // a:1 by default
	fork    raft.Index // from this index on, its entries differ from those of other clusters

	applied      raft.Index
	term, leader atomic.Uint64
	members      [3]atomic.Pointer[Runner]
}

func withCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, store: new(fakestore.Bucket), state: make([]byte, 3*partBytesPerAudit), applied: 1}
		defer c.kill()
		test(t, c)
	})
}

func (c *cluster) open(user int) *Archive {
	if c.dir != nil {
		return New(objstore.Export(c.dir), nil, nil)
	}
	a := NewScheduled(&fakestore.Client{Bucket: c.store, User: user}, objstore.GoScheduler{})
	a.Zstd, a.URL = uncompressed{}, "memory"
	return a
}

// uncompressed replaces gzip, which would take most of the CPU time.
type uncompressed struct{}

func (uncompressed) CompressZstd(dst, src []byte) []byte            { return append(dst, src...) }
func (uncompressed) DecompressZstd(dst, src []byte) ([]byte, error) { return append(dst, src...), nil }

// operator is the user of restores.
const operator = -1

func (c *cluster) uploader(i int) *Uploader {
	timeline := &Timeline{Now: time.Now, Revision: func() int64 { return int64(c.applied) }}
	timeline.Skipped(c.applied, 1)
	return NewUploader(c.open(i), clusterMember{c, i, timeline}, timeline, Options{
		Cluster: 1, Member: raft.NodeID(i + 1), Rand: rand.Uint64, Logger: slog.New(slog.DiscardHandler),
		FullInterval: 6 * time.Hour, LogInterval: 2 * time.Second, Retention: 7 * 24 * time.Hour,
		ScrubInterval: 24 * time.Hour, PartBytes: 8 << 20, IsWrite: func([]byte, bool) bool { return true },
		AskLeader: func(_ context.Context, q ProgressQuery) Progress {
			return c.members[c.leader.Load()].Load().Progress(q)
		},
	})
}

func (c *cluster) start() {
	c.leader.Store(0)
	c.term.Add(1)
	for i := range c.members {
		c.members[i].Store(Start(c.t.Context(), c.uploader(i), make(chan struct{}, 1)))
	}
	c.wait(20 * time.Second)
}

func (c *cluster) kill() {
	for i := range c.members {
		if r := c.members[i].Load(); r != nil {
			r.Stop()
		}
	}
}

func (c *cluster) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// write applies one entry per second.
func (c *cluster) write(n int) {
	for range n {
		c.applied++
		for i := range c.members {
			c.members[i].Load().timeline.Applied(c.applied, c.applied, 1, Digest{})
		}
		c.wait(time.Second)
	}
}

func (c *cluster) status(i int) Status { return c.members[i].Load().Status() }

func (c *cluster) takeFull() {
	c.wait(2 * time.Second)
	if err := c.members[0].Load().FullNow(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// restore makes the requests of "balsa backup restore".
func (c *cluster) restore(t Target) (raft.Index, error) {
	chosen, err := c.open(operator).Choose(c.t.Context(), Restorer{Addresses: []string{"a:1"}, HasTarget: true})
	if t.History = chosen.History; err != nil {
		return 0, err
	}
	r, err := c.open(operator).Replay(c.t.Context(), t, discard{})
	return r.Last.Index, err
}

// expectHealthy also checks that the restore waits for no object.
func (c *cluster) expectHealthy() {
	c.t.Helper()
	c.wait(10 * time.Second)
	for i := range c.members {
		if s := c.status(i); s.Error != "" || s.Checking || s.Index != c.applied {
			c.t.Fatalf("at entry %d, member %d has %+v", c.applied, i, s)
		}
	}
	start := time.Now()
	if last, err := c.restore(Target{}); last != c.applied || time.Since(start) > 0 {
		c.t.Fatalf("a restore reaches entry %d of %d after %v: %v", last, c.applied, time.Since(start), err)
	}
}

type discard struct{}

func (discard) Apply([]raft.Entry) (Digest, error) { return Digest{}, nil }
func (discard) Revision() int64                    { return 0 }
func (discard) Progress(bool, int64, int64)        {}

func (discard) Restore(r io.Reader, _ Point) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

type clusterMember struct {
	*cluster
	number   int
	timeline *Timeline
}

func (m clusterMember) Term() raft.Term                   { return raft.Term(m.term.Load()) }
func (m clusterMember) Addresses() []string               { return []string{cmp.Or(m.address, "a:1")} }
func (clusterMember) Incarnations() []uint64              { return []uint64{1 << 63, 1<<63 + 1, 1<<63 + 2} }
func (clusterMember) Barrier(context.Context) error       { return nil }
func (clusterMember) Fingerprints() []lineage.Fingerprint { return nil }
func (clusterMember) Command(e raft.Entry) ([]byte, bool) { return e.Data, true }

func (m clusterMember) Leads() raft.Term {
	if m.leader.Load() != uint64(m.number) {
		return 0
	}
	return m.Term()
}

func (m clusterMember) Entries(from, to raft.Index, _ uint64) (entries []raft.Entry, _ error) {
	if to > m.timeline.Last().Index {
		return nil, ErrCompacted
	}
	for i := from; i <= to; i++ {
		data := make([]byte, 64)
		if i >= m.fork {
			binary.BigEndian.PutUint64(data, uint64(m.fork))
		}
		entries = append(entries, raft.Entry{Index: i, Term: 1, Type: raft.EntryCommand, Data: data})
	}
	return entries, nil
}

func (m clusterMember) Pin(context.Context) (Pinned, error) {
	p := m.timeline.Last()
	p.Time = time.Now()
	members := []raft.Member{{ID: 1, Address: m.Addresses()[0], Suffrage: raft.Voter, Target: raft.Voter}}
	return Pinned{p, raft.AppendConfiguration(nil, raft.Configuration{Members: members}), func(w io.Writer) error {
		_, err := w.Write(m.state)
		return err
	}}, nil
}
