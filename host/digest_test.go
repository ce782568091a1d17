package host

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// historyOf returns the history of a member that has applied the entries first to last, and entry wrong differently.
func historyOf(first, last, wrong raft.Index) *digestHistory {
	h := &digestHistory{}
	for i := first; i <= last; i++ {
		d := Digest{Version: 1, Sum: uint64(i)}
		if i == wrong {
			d.Sum++
		}
		if i%7 != 0 || i == first || i == last || i == wrong { // the others are no commands
			h.add(i, 1, d)
		}
	}
	h.thin()
	return h
}

func TestDigestHistoriesOfAnyRangesAreComparable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	command := func(n int) raft.Index { return raft.Index(7 * r.IntN(n)) }
	for range 100 {
		first := 1 + command(1<<30)
		restart := first + command(1000)
		last := restart + command(1<<r.IntN(12))
		ahead := last + command(1+int(last-restart)/7)
		wrong := (restart + last) / 2
		right := historyOf(first, ahead, 0)
		common, differing := right.compare(historyOf(restart, last, 0))
		if len(differing) > 0 || common.after > restart+(ahead-restart)/sumDensity {
			t.Fatalf("%d..%d and %d..%d: common %v, differing %v", first, ahead, restart, last, common, differing)
		}
		_, differing = right.compare(historyOf(restart, last, wrong))
		if len(differing) != 1 || wrong <= differing[0].after || wrong > differing[0].last {
			t.Fatalf("entry %d of %d..%d is wrong, found %v", wrong, restart, last, differing)
		}
	}
}

func TestDigestsOfOtherLogsAndVersionsAreNotCompared(t *testing.T) {
	otherLog, otherVersion := historyOf(1, 4, 0), historyOf(1, 4, 0)
	otherLog.add(6, 2, Digest{1, 99})
	otherVersion.add(6, 1, Digest{2, 99})
	for _, h := range []*digestHistory{otherLog, otherVersion} {
		if _, differing := historyOf(1, 6, 0).compare(h); len(differing) > 0 {
			t.Errorf("version %d: %v differ", h.version, differing)
		}
	}
}

func TestDigestReportsAreBounded(t *testing.T) {
	if n := len(historyOf(1, 1<<20, 0).sums); n > 20*sumDensity {
		t.Errorf("%d sums for 2^20 entries", n)
	}
	var r digestReport
	for i := range raft.Index(historySumsMax + 1) {
		r.sums = append(r.sums, runningSum{index: i})
	}
	if _, ok := decodeDigestReport(r.encode()); ok {
		t.Error("accepted too many sums")
	}
}

// Other releases compare these bytes with their own sums.
func TestDigestReportGolden(t *testing.T) {
	r := digestReport{digestResponse, 3, *historyOf(2, 3, 0)}
	const want = "01010300000000000000010000000000000001000000" +
		"0100000000000000000001013928f7b55c5364a601018111a8e5fbdf5825"
	if got := hex.EncodeToString(r.encode()); got != want {
		t.Errorf("raise digestFormat: the report is now %s", got)
	}
}

func FuzzDigestReport(f *testing.F) {
	own := historyOf(1, 100, 0)
	f.Add((&digestReport{digestHistory: *historyOf(90, 99, 95)}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := decodeDigestReport(b); ok {
			own.compare(&r.digestHistory)
			if again, _ := decodeDigestReport(r.encode()); !reflect.DeepEqual(again, r) {
				t.Errorf("%+v became %+v", r, again)
			}
		}
	})
}

func TestDigestMajority(t *testing.T) {
	type roles = []raft.Suffrage
	const v, l = raft.Voter, raft.Learner
	right, restarted := historyOf(1, 10, 0), historyOf(6, 10, 0)
	for name, c := range map[string]struct {
		now, old roles            // of members 1, 2 and so on; member 1 is wrong
		others   []*digestHistory // of members 2, 3 and so on
		want     bool
	}{
		"two of three":        {roles{v, v, v}, nil, []*digestHistory{right, right}, true},
		"one has restarted":   {roles{v, v, v}, nil, []*digestHistory{right, restarted}, false},
		"two of four":         {roles{v, v, v, v}, nil, []*digestHistory{right, right, {}}, false},
		"a learner's vote":    {roles{v, v, l}, nil, []*digestHistory{right, right}, false},
		"a single voter":      {roles{l, v}, nil, []*digestHistory{right}, false},
		"against a learner":   {roles{l, v, v}, nil, []*digestHistory{right, right}, true},
		"one half of a joint": {roles{v, v, v}, roles{v, l, l}, []*digestHistory{right, right}, false},
	} {
		g, at := &Group{}, &raft.ConfigurationAt{}
		g.digests.history = *historyOf(1, 10, 5)
		for i, s := range c.now {
			m := raft.Member{ID: raft.NodeID(i + 1), Suffrage: s}
			if c.old != nil {
				m.Old = c.old[i]
			}
			if at.Members = append(at.Members, m); i > 0 {
				g.digests.peers = append(g.digests.peers, digestPeer{id: m.ID, history: *c.others[i-1]})
			}
		}
		g.configuration.Store(at)
		if got := g.majorityAgrees(right, entryRange{4, 5}); got != c.want {
			t.Errorf("%s: majority %v", name, got)
		}
	}
}

func TestDivergenceInQuiescentGroups(t *testing.T) {
	const minute = int(time.Minute / testTick)
	c := newCrowd(t, 3)
	c.sleep()
	report := func(g *Group, i raft.Index, sum uint64) { g.digests.add([]Entry{{Index: i, Digest: Digest{1, sum}}}) }
	for _, h := range c.hosts {
		for _, g := range h.groups {
			report(g, 5, 1)
		}
	}
	c.packets = 0
	if c.pass(minute, func() bool { return c.count(isAsleep) < 9 }) < minute || c.packets != 3*6*2 {
		t.Fatalf("%d groups are quiescent after %d packets", c.count(isAsleep), c.packets)
	}

	odd := c.hosts[0] // the leader of the first group
	for _, h := range c.hosts {
		report(h.groups[0], 6, min(2, uint64(h.id)))
	}
	for _, forks := range [][]fork{{{2, 1}, {3, 1}}, nil} {
		if odd.groups[0].Err() != nil {
			t.Fatal("compared with members that have another log")
		}
		odd.host.history.forks = forks
		c.pass(minute/6, never)
	}
	c.pass(minute, never)
	running := c.count(func(g *Group) bool { return g.Err() == nil && g.Status().Divergence == nil })
	if err := odd.groups[0].Err(); !errors.Is(err, ErrDiverged) || running != 8 {
		t.Fatalf("%d groups are healthy, and the odd one has %v", running, err)
	}
	if !leads(c.hosts[1].groups[0]) && !leads(c.hosts[2].groups[0]) {
		t.Error("the majority has no leader")
	}

	odd.groups[0].Leave()
	c.settle()
	config := raft.Config{ElectionTicks: crowdElection, HeartbeatTicks: crowdHeartbeat}
	if _, err := odd.host.Join(1, config, &recorder{}); !errors.Is(err, ErrDiverged) {
		t.Fatalf("Join with the diverged data: %v", err)
	}
	if err := odd.host.Remove(1); err != nil {
		t.Fatal(err)
	}
	if _, err := odd.host.Join(1, config, &recorder{}); err != nil {
		t.Errorf("Join after Remove: %v", err)
	}
}

// BenchmarkDigest measures the applier's cost for an entry that is a batch by itself.
func BenchmarkDigest(b *testing.B) {
	var d digests
	batch := []Entry{{Digest: Digest{1, 1}}}
	for b.Loop() {
		batch[0].Index++
		d.add(batch)
	}
}
