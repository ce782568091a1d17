package hashicorp_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestDifferentialSeeds runs random sequences of operations, in which the libraries must not differ at all.
// FIRST_SEED and SEEDS select others.
func TestDifferentialSeeds(t *testing.T) {
	first, _ := strconv.ParseUint(os.Getenv("FIRST_SEED"), 10, 64)
	seeds, _ := strconv.ParseUint(os.Getenv("SEEDS"), 10, 64)
	for seed := first; seed < first+cmp.Or(seeds, 4); seed++ {
		if passed := compareSeed(t, seed); !passed && *keep {
			keepSeed(t, seed)
		}
	}
}

// regressionsDir has an empty file for each seed that has failed, named after the seed.
const regressionsDir = "testdata/seeds"

var keep = flag.Bool("keep", false, "add each failing seed to "+regressionsDir)

func TestDifferentialRegressions(t *testing.T) {
	files, err := os.ReadDir(regressionsDir)
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip("no seed has failed")
	} else if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		seed, err := strconv.ParseUint(f.Name(), 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", regressionsDir, err)
		}
		compareSeed(t, seed)
	}
}

func compareSeed(t *testing.T, seed uint64) (passed bool) {
	return t.Run(fmt.Sprint(seed), func(t *testing.T) {
		defer func() { // also after t.Fatal
			if t.Failed() {
				t.Logf("repeat: FIRST_SEED=%d SEEDS=1 go test -C hashicorp -run DifferentialSeeds", seed)
			}
		}()
		compare(t, nil, func(t *testing.T, c *cluster) {
			(&walk{cluster: c, random: rand.New(rand.NewPCG(seed, 0)), notify: map[*server]chan bool{}}).run()
		})
	})
}

func keepSeed(t *testing.T, seed uint64) {
	name := filepath.Join(regressionsDir, fmt.Sprint(seed))
	if err := errors.Join(os.MkdirAll(regressionsDir, 0o755), os.WriteFile(name, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	t.Logf("added hashicorp/%s: commit it with the fix", name)
}

// walk is one random sequence. Elections are not deterministic, so the seed picks the leader after each.
type walk struct {
	*cluster
	random           *rand.Rand
	leader           *server
	voters, learners []*server // without the leader
	notify           map[*server]chan bool
	step             string
	backups          []backup
	restored         bool
}

type backup struct {
	meta  *raft.SnapshotMeta
	state string
}

func (w *walk) run() {
	w.onDisk = true
	delay := time.Duration(w.random.IntN(3)) * 5 * time.Millisecond
	w.hook = func(r api, call string) {
		time.Sleep(delay)
		r.Stats()
		if call != "Restore" { // hashicorp/raft would deadlock
			r.Barrier(0)
		}
	}
	w.leader = w.newServer().bootstrapAlone()
	w.addVoter()
	w.addVoter()
	operations := []struct {
		name string
		do   func()
	}{
		{"apply", w.apply}, {"call a follower", w.callFollower}, {"back up", w.backUp}, {"restore", w.restore},
		{"add a voter", w.addVoter}, {"add a nonvoter", w.addNonvoter}, {"demote", w.demote}, {"remove", w.remove},
		{"transfer", w.transfer}, {"restart a follower", w.restartFollower}, {"restart the leader", w.restartLeader},
		{"isolate a follower", w.isolateFollower}, {"isolate the leader", w.isolateLeader},
	}
	for i := range 15 {
		w.recordAll()
		op := operations[w.random.IntN(len(operations))]
		w.step = fmt.Sprintf("step %d, %s", i, op.name)
		op.do()
	}
	w.recordAll()
}

func (w *walk) see(what string, value any) { w.cluster.see(w.step+": "+what, value) }

func (w *walk) members() []*server { return slices.Concat([]*server{w.leader}, w.voters, w.learners) }

// recordAll records what each server has observed since the last step.
func (w *walk) recordAll() {
	time.Sleep(settleTime)
	for _, s := range w.members() {
		_, leader := s.LeaderWithID()
		items, _ := s.fsm.read()
		w.see(fmt.Sprint(s.ID, " has"), fmt.Sprint(s.State(), leader, sorted(s.members()), items))
		w.see(fmt.Sprint(s.ID, " has applied its log"), s.AppliedIndex() == s.LastIndex())
		w.see(fmt.Sprint(s.ID, "'s FSM gets"), w.withoutRepeats(s.fsm.takeCalls()))
		w.see(fmt.Sprint(s.ID, "'s NotifyCh gets"), drain(w.notify[s]))
		w.see(fmt.Sprint(s.ID, "'s LeaderCh gets"), drain(s.LeaderCh()))
		w.see(fmt.Sprint(s.ID, " observes"), summarize(drain(s.observations)))
	}
}

// withoutRepeats drops a configuration that equals the one before it, once there are snapshots: see the guide.
func (w *walk) withoutRepeats(calls []string) []string {
	last := ""
	return slices.DeleteFunc(calls, func(call string) (repeat bool) {
		if strings.HasPrefix(call, "StoreConfiguration") {
			repeat, last = call == last && len(w.backups) > 0, call
		}
		return repeat
	})
}

func drain[T any](c <-chan T) (all []T) {
	for len(c) > 0 {
		all = append(all, <-c)
	}
	return all
}

// summarize leaves out what depends on timing: how often a failure is reported, and the states during an election.
func summarize(observations []raft.Observation) string {
	var peers []string
	var state, leader any
	for _, o := range observations {
		switch o := o.Data.(type) {
		case raft.RaftState:
			state = o
		case raft.LeaderObservation:
			leader = o.LeaderID
		case raft.PeerObservation:
			peers = append(peers, fmt.Sprint(o.Peer.ID, " removed: ", o.Removed))
		case raft.FailedHeartbeatObservation:
			peers = append(peers, fmt.Sprint(o.PeerID, " failed"))
		case raft.ResumedHeartbeatObservation:
			peers = append(peers, fmt.Sprint(o.PeerID, " resumed"))
		}
	}
	slices.Sort(peers)
	return fmt.Sprint(state, leader, slices.Compact(peers))
}

// forget discards the servers' observations of an election, or of a difference that the guide documents.
func (w *walk) forget(servers ...*server) {
	time.Sleep(settleTime)
	for _, s := range servers {
		drain(w.notify[s])
		drain(s.LeaderCh())
		drain(s.observations)
		s.fsm.takeCalls()
	}
}

func (w *walk) newServer() *server {
	s := w.server()
	w.notify[s] = make(chan bool, 100)
	s.conf.NotifyCh = w.notify[s]
	return s.start()
}

// take removes a random server from a list.
func (w *walk) take(from *[]*server) *server {
	i := w.random.IntN(len(*from))
	s := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return s
}

func (w *walk) follower() *server {
	all := w.members()[1:]
	return all[w.random.IntN(len(all))]
}

func (w *walk) apply() {
	var futures []raft.ApplyFuture
	for range 1 + w.random.IntN(4) {
		futures = append(futures, w.leader.Apply(fmt.Append(nil, w.random.IntN(1000)), 0))
	}
	w.see("Barrier", w.leader.Barrier(0).Error())
	w.see("VerifyLeader", w.leader.VerifyLeader().Error())
	for _, f := range futures {
		w.see("Apply", f.Error())
		l, _ := f.Response().(raft.Log)
		w.see("Response", fmt.Sprint(string(l.Data), l.Index == f.Index()))
	}
}

func (w *walk) callFollower() {
	s := w.follower()
	for _, f := range []raft.Future{
		s.Apply(nil, 0), s.Barrier(0), s.VerifyLeader(), s.LeadershipTransfer(), s.AddVoter(s.ID, s.Address, 0, 0),
		s.DemoteVoter(s.ID, 0, 0), s.RemoveServer(s.ID, 0, 0),
	} {
		w.see("the future", f.Error())
	}
}

func (w *walk) backUp() {
	w.apply()
	time.Sleep(settleTime)
	s := w.members()[w.random.IntN(len(w.members()))]
	meta, r := s.backup()
	var state strings.Builder
	_, err := io.Copy(&state, r)
	w.see("the backup", fmt.Sprint(state.String(), err, meta.Size, sorted(meta.Configuration.Servers)))
	w.backups = append(w.backups, backup{meta, state.String()})
	s.fsm.takeCalls()
}

func (w *walk) restore() {
	if len(w.backups) == 0 {
		w.backUp()
	}
	b := w.backups[w.random.IntN(len(w.backups))]
	meta := *b.meta
	meta.Index += w.random.Uint64N(2) << 20 // as if it came from an older cluster
	w.see("Restore", w.leader.Restore(&meta, strings.NewReader(b.state), 0))
	w.forget(w.members()...)
	f := w.leader.Apply([]byte("restored"), 0)
	w.see("Apply", f.Error())
	w.see("the index is above the backup's", f.Index() > meta.Index)
	w.restored = true
}

// join adds a new server. After a Restore, only hashicorp/raft sends it a snapshot instead of the log.
func (w *walk) join(add func(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture) *server {
	s := w.newServer()
	w.see("the change", add(s.ID, s.Address, 0, 0).Error())
	if w.restored {
		w.forget(s)
	}
	return s
}

func (w *walk) addVoter() {
	if len(w.learners) > 0 {
		s := w.take(&w.learners)
		w.see("the promotion", w.leader.AddVoter(s.ID, s.Address, 0, 0).Error())
		w.voters = append(w.voters, s)
	} else if len(w.voters) < 4 {
		w.voters = append(w.voters, w.join(w.leader.AddVoter))
	}
}

func (w *walk) addNonvoter() {
	if len(w.learners) < 2 {
		w.learners = append(w.learners, w.join(w.leader.AddNonvoter))
	}
}

func (w *walk) demote() {
	if len(w.voters) > 2 {
		s := w.take(&w.voters)
		w.see("DemoteVoter", w.leader.DemoteVoter(s.ID, 0, 0).Error())
		w.learners = append(w.learners, s)
	}
}

func (w *walk) remove() {
	from := &w.learners
	if len(w.voters) > 2 {
		from = &w.voters
	}
	if len(*from) > 0 {
		s := w.take(from)
		w.see("RemoveServer", w.leader.RemoveServer(s.ID, 0, 0).Error())
		time.Sleep(settleTime)
		s.stop()
	}
}

func (w *walk) transfer() {
	next := w.take(&w.voters)
	w.voters = append(w.voters, next)
	for !w.transferTo(next) {
		w.reelect()
	}
	w.leader, w.voters[len(w.voters)-1] = next, w.leader
	for _, s := range w.members() {
		s.fsm.takeCalls() // StoreConfiguration, if the new leader has restored a snapshot
	}
}

// transferTo may fail on hashicorp/raft, where the target can lose its election.
func (w *walk) transferTo(next *server) bool {
	err := w.in(raft.Leader).LeadershipTransferToServer(next.ID, next.Address).Error()
	time.Sleep(settleTime)
	done := err == nil && next.State() == raft.Leader
	is(w.t, done || !w.balsa, true)
	return done
}

// reelect restores the leader from before an election.
func (w *walk) reelect() {
	time.Sleep(4 * settleTime) // hashicorp/raft's backoff for a peer that was down
	for w.in(raft.Leader) != w.leader {
		w.transferTo(w.leader)
	}
	w.forget(w.members()...)
}

func (w *walk) restartFollower() {
	s := w.follower()
	s.stop()
	w.apply()
	time.Sleep(settleTime)
	heal := s.isolate(true) // or it may hear from the leader before it has its observer
	s.start()
	heal()
	time.Sleep(4 * settleTime)
	if w.restored || len(w.backups) > 0 {
		s.fsm.takeCalls() // the libraries have snapshots at different indexes
	}
}

func (w *walk) restartLeader() {
	w.leader.stop()
	w.see("Apply after Shutdown", w.leader.Apply(nil, 0).Error())
	w.see("NotifyCh", drain(w.notify[w.leader]))
	w.see("Apply on the next leader", w.in(raft.Leader).Apply([]byte("next"), 0).Error())
	w.leader.start()
	w.reelect()
}

func (w *walk) isolateFollower() {
	s := w.follower()
	heal := s.isolate(false)
	w.apply()
	time.Sleep(settleTime)
	w.see("the isolated server's leader", s.Leader())
	heal()
	time.Sleep(4 * settleTime)
}

func (w *walk) isolateLeader() {
	old := w.leader
	heal := old.isolate(w.random.IntN(2) == 0)
	time.Sleep(time.Millisecond)
	lost, verified := old.Apply([]byte("lost"), 0), old.VerifyLeader()
	isLeader := func(s *server) bool { return s.State() == raft.Leader }
	eventually(w.t, func() bool { return slices.ContainsFunc(w.voters, isLeader) })
	w.see("two servers lead", isLeader(old))
	w.see("NotifyCh", drain(w.notify[old]))
	w.see("Apply", lost.Error())
	w.see("VerifyLeader", verified.Error())
	w.see("Apply on the next leader", w.in(raft.Leader).Apply([]byte("next"), 0).Error())
	heal()
	w.reelect()
}
