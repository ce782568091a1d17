package instance

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// startThree starts a cluster of three, the leader first, and writes a key.
func startThree(t *testing.T, change func(*Config)) []*testServer {
	t.Helper()
	var all []*testServer
	for _, c := range initialMembersOf(t, 3) {
		if change != nil {
			change(&c)
		}
		all = append(all, open(t, c))
	}
	for _, s := range all {
		<-s.Ready()
	}
	all[0].put(t)
	slices.SortStableFunc(all, func(a, b *testServer) int {
		if a.isLeading() == b.isLeading() {
			return 0
		}
		if a.isLeading() {
			return -1
		}
		return 1
	})
	return all
}

func (s *testServer) put(t *testing.T) {
	t.Helper()
	eventually(t, "a put", func() bool {
		_, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: []byte("v")})
		return err == nil
	})
}

// corrupt flips a bit of a stored value. Digests cover only changes, so they do not stop the member meanwhile.
func (s *testServer) corrupt(t *testing.T) {
	t.Helper()
	if _, err := s.Node.Read(t.Context(), balsa.Linearizable); err != nil {
		t.Fatal(err)
	}
	s.corruptDisk.Store(true)
}

func (s *testServer) corruptAlarms() []uint64 {
	var ids []uint64
	for _, a := range s.Store.Alarms() {
		if a.Type == kv.AlarmCorrupt {
			ids = append(ids, a.Member)
		}
	}
	return ids
}

// TestCorruptMemberIsFound: the leader detects the member with corrupt data, and all members get the alarm that names
// it.
func TestCorruptMemberIsFound(t *testing.T) { simulate(t, testCorruptMemberIsFound) }

func testCorruptMemberIsFound(t *testing.T) {
	all := startCorruptible(t, func(c *Config) { c.CorruptCheckInterval = 50 * time.Millisecond })
	for range 3 {
		all[0].Corruption.CheckMembers(t.Context(), 0)
	}
	for _, s := range all {
		if got := s.corruptAlarms(); len(got) > 0 {
			t.Fatalf("all have the same data, and there are alarms for %x", got)
		}
	}
	all[2].corrupt(t)
	for _, s := range all {
		eventually(t, "the alarm", func() bool { return slices.Equal(s.corruptAlarms(), []uint64{all[2].config.ID}) })
	}
}

// TestUnknownIsNotTheSame: a member that cannot be compared counts neither as equal nor as corrupt. Its corruption is
// detected once it can be compared.
func TestUnknownIsNotTheSame(t *testing.T) { simulate(t, testUnknownIsNotTheSame) }

func testUnknownIsNotTheSame(t *testing.T) {
	all := startCorruptible(t, nil)
	leader := all[0]
	if err := leader.grant(t, 1); err != nil { // from now on alarms can be raised even with a member down
		t.Fatal(err)
	}
	if !leader.Corruption.CheckMembers(t.Context(), 0) {
		t.Error("not all members were compared, although all respond")
	}
	if err := all[1].Server.Close(); err != nil {
		t.Fatal(err)
	}
	if leader.Corruption.CheckMembers(t.Context(), 0) || len(leader.corruptAlarms()) > 0 {
		t.Errorf("a member that is down counts as compared, or as corrupt: %x", leader.corruptAlarms())
	}
	all[2].corrupt(t)
	leader.put(t)
	leader.Corruption.CheckMembers(t.Context(), 0)
	if got := leader.corruptAlarms(); !slices.Equal(got, []uint64{0}) {
		t.Errorf("two members differ and the third is down: alarms for %x, want one for member 0", got)
	}
}

// TestComparedAtCompactions: after a compaction, the members are compared at its revision, and again only after
// the next compaction.
func TestComparedAtCompactions(t *testing.T) { simulate(t, testComparedAtCompactions) }

func testComparedAtCompactions(t *testing.T) {
	all := startCorruptible(t, func(c *Config) { c.CompactHashCheckInterval = 20 * time.Millisecond })
	all[0].put(t)
	all[1].corrupt(t)
	current, _ := all[1].Store.Revision()
	if _, err := pb.NewKVClient(all[0].conn).Compact(t.Context(),
		&pb.CompactionRequest{Revision: current}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the alarm", func() bool { return slices.Equal(all[0].corruptAlarms(), []uint64{all[1].config.ID}) })
}

// TestComparedAtStart: a member that starts with data that differs from the others' does not serve it. If no other
// member is reachable, it serves.
func TestComparedAtStart(t *testing.T) { simulate(t, testComparedAtStart) }

func testComparedAtStart(t *testing.T) {
	all := startCorruptible(t, func(c *Config) { c.InitialCorruptCheck = true })
	restart := func(s *testServer) (*Server, error) {
		if err := s.Server.Close(); err != nil {
			t.Fatal(err)
		}
		config := s.config
		return openPublic(t, config)
	}
	same, err := restart(all[2])
	if err != nil {
		t.Fatalf("with the same data: %v", err)
	}
	<-same.Ready()
	for _, s := range all[:2] {
		s.corrupt(t)
	}
	all[0].put(t)
	other, err := restart(&testServer{Server: same, config: configOf(same.run)})
	if err == nil {
		other.Close()
		t.Fatal("a member serves data that differs from the others'")
	}
	if !errors.Is(err, alarms.ErrCorrupt) || !strings.Contains(err.Error(), all[0].config.Name) ||
		!strings.Contains(err.Error(), all[1].config.Name) {
		t.Errorf("%v", err)
	}
	for _, s := range all[:2] {
		if err := s.Server.Close(); err != nil {
			t.Fatal(err)
		}
	}
	started := time.Now()
	alone, err := openPublic(t, all[2].config)
	if err != nil {
		t.Fatalf("alone: %v", err)
	}
	if took := time.Since(started); took != 0 {
		t.Errorf("it waited %v for members that are down", took)
	}
	if err := alone.Close(); err != nil {
		t.Error(err)
	}
}

// TestSlowHashesAreCompared: the timeout for the other members' hashes scales with this member's own hashing time.
func TestSlowHashesAreCompared(t *testing.T) { simulate(t, testSlowHashesAreCompared) }

func testSlowHashesAreCompared(t *testing.T) {
	all := startThree(t, nil)
	for i, s := range all {
		s.Hashes.Acquire(nil)
		time.AfterFunc(time.Second+time.Duration(i)*100*time.Millisecond, s.Hashes.Release)
	}
	if c, err := all[0].Corruption.Compare(t.Context(), 0, time.Millisecond); err != nil || len(c.Same) != 3 {
		t.Errorf("%+v, %v", c, err)
	}
}
