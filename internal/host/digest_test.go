package host

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host/digest"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// seriesOf returns the history of a member that has applied the entries first to last, and entry wrong differently.
func seriesOf(first, last, wrong raft.Index) *digest.Series {
	h := &digest.Series{}
	for i := first; i <= last; i++ {
		d := Digest{Version: 1, Sum: uint64(i)}
		if i == wrong {
			d.Sum++
		}
		if i%7 != 0 || i == first || i == last || i == wrong { // the others are not commands
			h.Add(i, 1, digest.Digest(d))
		}
	}
	h.Thin()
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
		right := seriesOf(first, ahead, 0)
		common, differing := right.Compare(seriesOf(restart, last, 0))
		if len(differing) > 0 || common.After > restart+(ahead-restart)/digest.SumDensity {
			t.Fatalf("%d..%d and %d..%d: common %v, differing %v", first, ahead, restart, last, common, differing)
		}
		_, differing = right.Compare(seriesOf(restart, last, wrong))
		if len(differing) != 1 || wrong <= differing[0].After || wrong > differing[0].Last {
			t.Fatalf("entry %d of %d..%d is wrong, found %v", wrong, restart, last, differing)
		}
	}
}

func TestDigestsOfOtherLogsAndVersionsAreNotCompared(t *testing.T) {
	otherLog, otherVersion := seriesOf(1, 4, 0), seriesOf(1, 4, 0)
	otherLog.Add(6, 2, digest.Digest{Version: 1, Sum: 99})
	otherVersion.Add(6, 1, digest.Digest{Version: 2, Sum: 99})
	for _, h := range []*digest.Series{otherLog, otherVersion} {
		if _, differing := seriesOf(1, 6, 0).Compare(h); len(differing) > 0 {
			t.Errorf("version %d: %v differ", h.Version, differing)
		}
	}
}

func TestDigestReportsAreBounded(t *testing.T) {
	if n := len(seriesOf(1, 1<<20, 0).Sums); n > 20*digest.SumDensity {
		t.Errorf("%d sums for 2^20 entries", n)
	}
	var r digest.Report
	for i := range raft.Index(digest.ReportSumsMax + 1) {
		r.Sums = append(r.Sums, digest.RunningSum{Index: i})
	}
	if _, ok := digest.DecodeReport(r.Encode()); ok {
		t.Error("accepted too many sums")
	}
}

// Other releases compare these bytes with their own sums.
func TestDigestReportGolden(t *testing.T) {
	r := digest.Report{Kind: digest.Response, Acked: 3, Series: *seriesOf(2, 3, 0)}
	const want = "01010300000000000000010000000000000001000000" +
		"0100000000000000000001013928f7b55c5364a601018111a8e5fbdf5825"
	if got := hex.EncodeToString(r.Encode()); got != want {
		t.Errorf("raise digestFormat: the report is now %s", got)
	}
}

func FuzzDigestReport(f *testing.F) {
	own := seriesOf(1, 100, 0)
	f.Add((&digest.Report{Series: *seriesOf(90, 99, 95)}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := digest.DecodeReport(b); ok {
			own.Compare(&r.Series)
			if again, _ := digest.DecodeReport(r.Encode()); !reflect.DeepEqual(again, r) {
				t.Errorf("%+v became %+v", r, again)
			}
		}
	})
}

func TestDigestMajority(t *testing.T) {
	type roles = []raft.Suffrage
	const v, l = raft.Voter, raft.Learner
	right, restarted := seriesOf(1, 10, 0), seriesOf(6, 10, 0)
	for name, c := range map[string]struct {
		now, old roles            // of members 1, 2 and so on; member 1 is wrong
		others   []*digest.Series // of members 2, 3 and so on
		want     bool
	}{
		"two of three":        {roles{v, v, v}, nil, []*digest.Series{right, right}, true},
		"one has restarted":   {roles{v, v, v}, nil, []*digest.Series{right, restarted}, false},
		"two of four":         {roles{v, v, v, v}, nil, []*digest.Series{right, right, {}}, false},
		"a learner's vote":    {roles{v, v, l}, nil, []*digest.Series{right, right}, false},
		"a single voter":      {roles{l, v}, nil, []*digest.Series{right}, false},
		"against a learner":   {roles{l, v, v}, nil, []*digest.Series{right, right}, true},
		"one half of a joint": {roles{v, v, v}, roles{v, l, l}, []*digest.Series{right, right}, false},
	} {
		g, at := &Group{}, &raft.ConfigurationAt{}
		shard := &shardGroup{shared: g, digests: digestCheck{digests: &g.digests}}
		g.digests.series = *seriesOf(1, 10, 5)
		for i, s := range c.now {
			m := raft.Member{ID: raft.NodeID(i + 1), Suffrage: s}
			if c.old != nil {
				m.Old = c.old[i]
			}
			if at.Members = append(at.Members, m); i > 0 {
				shard.digests.peers = append(shard.digests.peers, digestPeer{id: m.ID, series: *c.others[i-1]})
			}
		}
		g.configuration.Store(at)
		if got := shard.majorityAgrees(right, digest.Range{After: 4, Last: 5}); got != c.want {
			t.Errorf("%s: majority %v", name, got)
		}
	}
}

func TestDivergenceInQuiescentGroups(t *testing.T) {
	const minute = int(time.Minute / testTick)
	c := newMultiCluster(t, 3)
	c.quiesce()
	report := func(g *Group, i raft.Index, sum uint64) { g.digests.add([]Entry{{Index: i, Digest: Digest{1, sum}}}) }
	for _, h := range c.hosts {
		for _, g := range h.groups {
			report(g, 5, 1)
		}
	}
	c.packets = 0
	if c.pass(minute, func() bool { return c.count(isQuiescent) < 9 }) < minute || c.packets != 3*6*2 {
		t.Fatalf("%d groups are quiescent after %d packets", c.count(isQuiescent), c.packets)
	}

	odd := c.hosts[0] // the leader of the first group
	for _, h := range c.hosts {
		report(h.groups[0], 6, min(2, uint64(h.id)))
	}
	for _, prints := range [][]lineage.Fingerprint{{{Group: 1, Term: 99}}, nil} {
		if odd.groups[0].Err() != nil {
			t.Fatal("compared with members that have another log")
		}
		odd.host.reverts.Compare(2, slices.Clone(prints))
		odd.host.reverts.Compare(3, slices.Clone(prints))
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
	config := raft.Config{ElectionTicks: multiElection, HeartbeatTicks: crowdHeartbeat}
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
