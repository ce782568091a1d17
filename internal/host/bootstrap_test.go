package host

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// newUnbootstrapped returns members that will bootstrap a cluster with an initial state. None has a directory yet.
func newUnbootstrapped(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0 // not known yet
	}
	return c
}

const firstState = "a\nb\nc"

// bootstrapData returns the member's initial state.
func (m *member) bootstrapData() BootstrapData {
	return BootstrapData{
		Group: testGroup, ID: m.id, ClusterID: m.cluster, Members: m.c.raft.Configuration,
		State: func(w io.Writer) error { _, err := io.WriteString(w, firstState); return err },
		Rand:  rand.New(rand.NewPCG(uint64(m.id), 99)),
	}
}

func (m *member) bootstrap() Identity {
	m.c.t.Helper()
	id, err := Bootstrap(m.fs, "data", m.bootstrapData())
	if err != nil {
		m.c.t.Fatalf("n%d fails to bootstrap: %v", m.id, err)
	}
	return id
}

// TestBootstrapWithState: clusters of one and of three members bootstrap with an initial state, and continue from it.
func TestBootstrapWithState(t *testing.T) {
	for _, n := range []int{1, 3} {
		c := newUnbootstrapped(t, n)
		var ids []uint64
		for _, m := range c.members {
			ids = append(ids, m.bootstrap().ClusterID)
			m.start() // with the configuration that it would have without a state
			expect(t, "cluster", m.host.Identity().ClusterID, ids[0])
		}
		expect(t, "cluster ids", len(slices.Compact(ids)), 1)
		expect(t, "the id is the configuration's", ids[0] == 7, false)
		leader := c.elect(1)
		c.expectApplied("a", "b", "c")
		leader.propose("d")
		c.pass(20)
		c.expectApplied("a", "b", "c", "d")
		for _, m := range c.members {
			m.kill()
			m.start()
		}
		c.elect(raft.NodeID(n))
		c.pass(20)
		c.expectApplied("a", "b", "c", "d")
	}
}

// TestBootstrapDataDistinguishesClusters: members with different bootstrap data belong to different clusters, and so
// never communicate. A single member need not agree with others, and gets a new cluster ID each time.
func TestBootstrapDataDistinguishesClusters(t *testing.T) {
	c := newUnbootstrapped(t, 3)
	m := c.member(1)
	all := map[uint64]string{m.cluster: "an empty directory"}
	for _, test := range []struct {
		name   string
		change func(b *BootstrapData)
	}{
		{"the first", func(*BootstrapData) {}},
		{"another state", func(b *BootstrapData) {
			b.State = func(w io.Writer) error { _, err := io.WriteString(w, "a\nb\nd"); return err }
		}},
		{"no state", func(b *BootstrapData) { b.State = func(io.Writer) error { return nil } }},
		{"another entry", func(b *BootstrapData) { b.Index = 2 }},
		{"another term", func(b *BootstrapData) { b.Term = 2 }},
		{"another cluster", func(b *BootstrapData) { b.ClusterID++ }},
		{"other members", func(b *BootstrapData) { b.Members = raft.NewConfiguration(1, 2) }},
		{"another address", func(b *BootstrapData) {
			b.Members.Members = slices.Clone(b.Members.Members)
			b.Members.Members[1].Address = "10.0.0.2:2380"
		}},
		{"alone", func(b *BootstrapData) { b.Members = raft.NewConfiguration(1) }},
		{"alone again", func(b *BootstrapData) { b.Members = raft.NewConfiguration(1) }},
	} {
		b := m.bootstrapData()
		b.Rand = rand.New(rand.NewPCG(uint64(len(all)), 0))
		test.change(&b)
		id, err := Bootstrap(memfs.New(), "data", b)
		if err != nil {
			t.Fatal(err)
		}
		if other, ok := all[id.ClusterID]; ok {
			t.Errorf("%s: the cluster's id is that of %s", test.name, other)
		}
		all[id.ClusterID] = test.name
	}
}

// TestBootstrapAndJoin: one member bootstraps with the state, and others get it from that member, although its snapshot
// has another cluster's ID.
func TestBootstrapAndJoin(t *testing.T) {
	c := newUnbootstrapped(t, 3)
	m, first := c.member(1), c.raft.Configuration
	c.raft.Configuration = raft.NewConfiguration(1)
	id := m.bootstrap().ClusterID
	m.start()
	m.awaitLeadership()
	c.raft.Configuration = raft.Configuration{} // a joining member learns it from the leader
	for _, joins := range c.members[1:] {
		joins.cluster = id
		joins.start()
	}
	m.group.ChangeMembers(raft.Change{ID: 5, Members: first.Members, Base: m.group.Configuration().Change})
	c.pass(10)
	c.introduce(m)
	c.pass(100)
	expect(t, "members", m.group.Configuration().String(), "(1 2 3)")
	c.expectApplied("a", "b", "c")
	c.depose(1, 2)
	c.member(2).propose("d")
	c.pass(20)
	c.expectApplied("a", "b", "c", "d")
}

// TestBootstrapWithOneEmptyMember: one of three initial members has an empty directory, and joins under its configured
// ID. It receives the state, and cannot lead before that.
func TestBootstrapWithOneEmptyMember(t *testing.T) {
	c := newUnbootstrapped(t, 3)
	id := c.member(1).bootstrap().ClusterID
	c.member(2).bootstrap()
	c.member(1).start()
	c.member(2).start()
	c.raft.Configuration = raft.Configuration{}
	late := c.member(3)
	late.cluster = id
	late.start()
	late.tickIsolated(200)
	expect(t, "role of n3 before it hears anybody", late.role(), raft.Follower)
	leader := c.elect(1)
	c.introduce(leader)
	leader.propose("d")
	c.pass(100)
	c.expectApplied("a", "b", "c", "d")
}

// TestBootstrapRejects: existing contents are left unchanged, and the state is still released.
func TestBootstrapRejects(t *testing.T) {
	no := errors.New("it is not what it was")
	for _, test := range []struct {
		want   string
		change func(m *member, b *BootstrapData)
	}{
		{"is the data directory of member 1 of cluster 7", func(m *member, _ *BootstrapData) { m.start(); m.close() }},
		{"is the data directory of member 1 of cluster", func(m *member, _ *BootstrapData) { m.bootstrap() }},
		{`contains "wal"`, func(m *member, _ *BootstrapData) { m.fs.MkdirAll("data/wal"); m.fs.Create("data/wal/a") }},
		{"in use", func(m *member, _ *BootstrapData) { m.fs.MkdirAll("data"); m.fs.Lock("data/lock") }},
		{"checksum mismatch", func(m *member, _ *BootstrapData) { m.bootstrap(); flipBoth(m.fs, "identity", 20) }},
	} {
		c := newUnbootstrapped(t, 1)
		m := c.member(1)
		b := m.bootstrapData()
		test.change(m, &b)
		calls, before := 0, m.fs.String()
		b.State = func(w io.Writer) error { calls++; _, err := w.Write([]byte("x")); return err }
		if _, err := Bootstrap(m.fs, "data", b); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %s", err, test.want)
		}
		expect(t, test.want+": calls of State", calls, 1)
		if after := m.fs.String(); after != before {
			t.Errorf("%s: the directory was\n%s\nand is\n%s", test.want, before, after)
		}
	}
	m := newUnbootstrapped(t, 1).member(1)
	b := m.bootstrapData()
	b.Check = func(r io.Reader) error {
		state, err := io.ReadAll(r)
		expect(t, "what is checked", string(state), firstState)
		return errors.Join(err, no)
	}
	if _, err := Bootstrap(m.fs, "data", b); !errors.Is(err, no) {
		t.Errorf("the check fails, and Begin returns %v", err)
	}
	m.expectRejected("after a check that failed")
	m.bootstrap()
}

// expectRejected checks that no member starts from the directory, not even without its state.
func (m *member) expectRejected(what string) {
	m.c.t.Helper()
	h, err := Open(m.config())
	if err == nil {
		h.Close()
		m.c.t.Fatalf("%s: the member starts", what)
	}
	if !errors.Is(err, datadir.ErrPartialRestore) {
		m.c.t.Fatalf("%s: %v", what, err)
	}
}

// checkBootstrapped checks a directory in which Bootstrap was interrupted, or has failed: it is empty, or no member
// starts from it, or it has the whole state. In every case Bootstrap can be retried.
func (m *member) checkBootstrapped(what string, finished bool) {
	m.c.t.Helper()
	disk := m.fs
	defer func() { m.fs = disk }()
	m.fs = disk.KillClone()
	switch _, err := datadir.ReadManifest(m.fs, "data"); {
	case err == nil:
		m.start()
		m.awaitLeadership()
		if got := m.machine.commands; !slices.Equal(got, []string{"a", "b", "c"}) {
			m.c.t.Fatalf("%s: it starts with %q", what, got)
		}
		m.close()
		return
	case finished:
		m.c.t.Fatalf("%s: Begin succeeded, but the directory is incomplete: %v", what, err)
	case errors.Is(err, datadir.ErrPartialRestore):
		m.expectRejected(what)
	}
	m.bootstrap()
	m.start()
	m.awaitLeadership()
	if got := m.machine.commands; !slices.Equal(got, []string{"a", "b", "c"}) {
		m.c.t.Fatalf("%s, after a retry: it starts with %q", what, got)
	}
	m.close()
}

// TestBootstrapFailsAnywhere: each disk operation fails in turn, or the process is killed there and then the power
// fails.
func TestBootstrapFailsAnywhere(t *testing.T) {
	m := newUnbootstrapped(t, 1).member(1)
	for n, fired := 1, true; fired; n++ {
		m.fs = memfs.New()
		fault := &memfs.Fault{N: n, Err: syscall.EIO}
		m.fs.SetHook(fault.Hook)
		calls := 0
		b := m.bootstrapData()
		write := b.State
		b.State = func(w io.Writer) error { calls++; return write(w) }
		_, err := Bootstrap(m.fs, "data", b)
		m.fs.SetHook(nil)
		if fired = fault.Fired(); fired != (err != nil) {
			t.Fatalf("operation %d fails: %v, and Begin returns %v", n, fired, err)
		}
		expect(t, fmt.Sprintf("operation %d fails: calls of State", n), calls, 1)
		m.checkBootstrapped(fmt.Sprintf("after operation %d has failed", n), err == nil)

		m.fs = memfs.New()
		kill := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
		m.fs.SetHook(kill.Hook)
		_, err = Bootstrap(m.fs, "data", m.bootstrapData())
		m.fs.SetHook(nil)
		m.checkBootstrapped(fmt.Sprintf("killed at operation %d", n), err == nil)
		killed := m.fs
		for seed := range uint64(3) {
			m.fs = killed.CrashClone(memfs.CrashConfig{
				Probability: float64(seed) / 2, Rand: rand.New(rand.NewPCG(seed, 0)),
			})
			m.checkBootstrapped(fmt.Sprintf("power failure at operation %d, seed %d", n, seed), err == nil)
		}
	}
}

// TestLoadDataDir: a state machine gets the commands that the directory's member has applied, each once, and the
// directory is unchanged.
func TestLoadDataDir(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	session := m.register(SessionLimits{})
	for round := range 3 {
		c.fill(m, 100*round, 100)
		for serial := range uint64(2) { // the second one is a duplicate
			m.try(SessionCommand{Session: session, Serial: 1 + serial, Wanted: 1}, fmt.Sprint("session's ", serial))
			c.settle()
		}
	}
	want := m.machine.commands
	expect(t, "commands", len(want), 302)
	m.kill()
	before := m.fs.String()
	got, phases := &recorder{}, map[Phase]bool{}
	f, err := LoadDataDir(m.fs, "data", testGroup, got, func(p Progress) { phases[p.Phase] = p.Done == p.Total })
	if err != nil {
		t.Fatal(err)
	}
	if f.Groups[0].Snapshot.Index == 0 || f.Groups[0].Log.Last == f.Groups[0].Snapshot.Index {
		t.Fatalf("snapshot and log are not both needed: %+v", f.Groups[0])
	}
	if !slices.Equal(got.commands, want) {
		t.Errorf("got %q, want %q", got.commands, want)
	}
	expect(t, "phases", fmt.Sprint(phases), "map[0:true 1:true 3:true]")
	expect(t, "the directory", m.fs.String(), before)

	got = &recorder{fail: syscall.EIO}
	if _, err := LoadDataDir(m.fs, "data", testGroup, got, nil); !errors.Is(err, syscall.EIO) {
		t.Errorf("the state machine fails, and LoadDataDir returns %v", err)
	}
	if _, err := LoadDataDir(memfs.New(), "data", testGroup, got, nil); err == nil {
		t.Error("a missing directory was loaded")
	}
}

// TestBootstrapDurableMachine: a durable state machine has its applied index in its initial state. It restarts before
// any command.
func TestBootstrapDurableMachine(t *testing.T) {
	old := newDurableCluster(t, 3).startAll()
	old.elect(1)
	old.depose(1, 2) // so that the term is not the first one
	from := old.elect(2)
	old.fill(from, 0, 5)
	write, err := from.durable.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	c := newDurableCluster(t, 1)
	c.raft.Configuration.Members[0].Incarnation = 0 // not known yet
	m := c.member(1)
	b := m.bootstrapData()
	b.State, b.Index, b.Term = write, from.group.AppliedIndex(), from.term()
	if _, err := Bootstrap(m.fs, "data", b); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		m.start()
		m.work()
		m.cutPower()
	}
	m.start()
	c.elect(1)
	c.expectNumbered(5)
}
