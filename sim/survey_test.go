package sim

import (
	"context"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/scene"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

var surveySeeds = flag.Uint64("survey-seeds", 40, "the number of seeds of TestSurveys")

// surveyed is a simulated cluster whose members start only when survey.Judge lets them.
type surveyed struct {
	*cluster.World
	list survey.List
	// past has the descriptions that each member has had: a reverted or lagging directory responds with one of them.
	past     map[raft.NodeID][]lineage.Description
	confirms map[raft.NodeID]bool // by the last verdict of a wiped member
}

func describe(m *cluster.Member) lineage.Description {
	s := handshake.StateOf(m.Host, m.Group)
	s.Membership.Members = withAddresses(s.Membership.Members)
	d := s.Description()
	if s.IsReplacing {
		d.Phase = lineage.PhaseHeld
	}
	return d
}

func newSurveyed(t *testing.T, seed uint64) *surveyed {
	size := 3 + 2*int(seed%2)
	w := whole.New(Options{Seed: seed, Members: size, Faults: FaultNone}, plan.Attempt{}, nil)
	s := &surveyed{World: w, past: map[raft.NodeID][]lineage.Description{}, confirms: map[raft.NodeID]bool{}}
	w.Hooks.Observes = append(slices.Clone(w.Hooks.Observes), func(m *cluster.Member, _ raft.Status) {
		if m.Group == nil {
			return
		}
		if d, past := describe(m), s.past[m.ID]; len(past) == 0 || past[len(past)-1].Index != d.Index {
			s.past[m.ID] = append(past, d)
		}
	})
	scene.Heal(w)
	scene.DemandProgress(w)
	if w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil); w.Failure != nil {
		t.Fatal(w.Failure)
	}
	s.list.Clusters = []uint64{w.Members[0].Identity.ClusterID}
	for _, m := range s.initial() {
		s.list.Initial = append(s.list.Initial, survey.Initial{ID: m.ID, Addresses: []string{m.ID.Hex()}})
	}
	return s
}

func (s *surveyed) initial() []*cluster.Member { return s.Members[:s.Knobs.Members] }

// shown is a server that responds with one description.
type shown struct {
	peerquery.Responder
	lineage.Description
	isOld, isSilent bool
}

func (p shown) Describe() lineage.Description { return p.Description }
func (p shown) FindKey(peerkey.Key) peerquery.Pin {
	return peerquery.Pin{HasLeader: p.HasLeader}
}

func (p shown) FindAddress(address string) peerquery.Lookup {
	return p.Description.FindAddress(address)
}

// shownAt has the server at each address, for one survey.
type shownAt map[string]shown

func (all shownAt) Ask(_ context.Context, address, form string) (a wire.HelloReply, _ error) {
	p, responds := all[address], false
	if p.isOld && strings.HasPrefix(form, "+call:") { // 0.8.0 takes that for an address
		form = "unknown"
	}
	switch {
	case p.isSilent:
		return a, os.ErrDeadlineExceeded
	case p.IsRunning():
		a, responds = peerquery.Serve(p, form)
	default:
		a, responds = peerquery.ServeWaiting(p.Description, form)
	}
	if !responds {
		return a, peerquery.ErrWaiting
	}
	return a, nil
}

// show returns what is at a member's address. Unless isHonest, that may be slow, reverted, or of another cluster.
func (s *surveyed) show(m *cluster.Member, mayRevert, isHonest bool) shown {
	p := shown{isOld: s.Chance(300)}
	switch past := s.past[m.ID]; {
	case !isHonest && s.Chance(150):
		p.isSilent = true
	case !isHonest && s.Chance(100):
		p.Description = loop.Pick(s.Rand, past...)
		p.Cluster++
	case m.Up && m.Group != nil:
		p.Description = describe(m)
	case !isHonest && mayRevert && s.Chance(400):
		p.Description = loop.Pick(s.Rand, past...)
	case m.Wiped && s.confirms[m.ID]:
		p.Description = lineage.Description{Phase: lineage.PhaseEmpty, Cluster: s.list.Clusters[0], Member: m.ID}
	case m.Wiped:
		p.Phase = lineage.PhaseWaiting
	default:
		p.isSilent = true
	}
	return p
}

// judge takes a member's survey. At most one peer is reverted: a reverted majority may have lost any write.
func (s *surveyed) judge(m *cluster.Member, own survey.Own, survivor *cluster.Member, isHonest bool) survey.Verdict {
	peers, reverted := shownAt{}, loop.Pick(s.Rand, s.initial()...)
	var addresses []string
	for _, o := range s.initial() {
		if o != m {
			peers[o.ID.Hex()] = s.show(o, o == reverted && o != survivor, isHonest)
			addresses = append(addresses, o.ID.Hex())
		}
	}
	if s.Chance(500) { // as a server does; the library goes by its ID
		own.Addresses = []string{m.ID.Hex()}
	}
	return survey.Judge(own, survey.Take(context.Background(), survey.Config{Transport: peers}, own, addresses))
}

func (s *surveyed) judgeEmpty(m, survivor *cluster.Member, isHonest bool) survey.Verdict {
	own := survey.Own{Dir: datadir.Empty, List: s.list, IsArchiveEmpty: true}
	own.Cluster, own.Member = s.list.Clusters[0], m.ID
	v := s.judge(m, own, survivor, isHonest)
	s.confirms[m.ID] = v.MayConfirm
	return v
}

// TestSurveys: all members but one may crash and lose their disks, and that one may crash. Whatever a survey finds, no
// empty member bootstraps, and no other one yields. Once the survivor responds, each empty member learns of its loss.
func TestSurveys(t *testing.T) {
	t.Parallel()
	verdicts := map[startup.Peers]int{}
	for seed := uint64(1); seed <= *surveySeeds; seed++ {
		s := newSurveyed(t, seed)
		survivor := loop.Pick(s.Rand, s.initial()...)
		for range 60 {
			switch m := loop.Pick(s.Rand, s.initial()...); {
			case m.Wiped:
				v := s.judgeEmpty(m, survivor, false)
				if verdicts[v.Peers]++; v.Peers == startup.None || v.Peers == startup.Expected {
					s.Fail("Identity", "n%d has lost its disk, and bootstraps: %+v", m.ID, v)
				}
			case !m.Up && s.Chance(300):
				m.Restart()
			case m != survivor && s.Chance(400):
				operator.Lose(m)
			case m.Up && s.Chance(500):
				m.Die(cluster.Death{Power: true})
			case m.Up && m.Group != nil:
				// Its list has not bootstrapped it, as after a restore.
				own := survey.Own{Dir: datadir.Usable, Record: handshake.StateOf(m.Host, m.Group).Record, Process: 1}
				own.Initial, own.Membership.Members = s.list.Initial, withAddresses(own.Membership.Members)
				if v := s.judge(m, own, survivor, false); v.Peers == startup.OtherCluster {
					s.Fail("Liveness", "n%d yields: %+v", m.ID, v)
				}
			}
			s.Run(s.Now+s.Knobs.ElectionTimeout()/4, nil)
		}
		if !survivor.Up {
			survivor.Restart()
		}
		s.Run(s.Now+s.Patience(), func() bool { return survivor.Group != nil })
		for _, m := range s.initial() {
			if v := s.judgeEmpty(m, survivor, true); m.Wiped && v.Peers != startup.Known {
				s.Fail("Liveness", "n%d does not learn that it has lost its disk: %+v", m.ID, v)
			}
		}
		if s.Failure != nil {
			t.Errorf("seed %d: %v", seed, s.Failure)
		}
	}
	for _, peers := range []startup.Peers{startup.Known, startup.Unconfirmed, startup.OtherCluster} {
		if verdicts[peers] == 0 {
			t.Errorf("no empty member has had the verdict %q: %v", peers, verdicts)
		}
	}
}
