package scene

import (
	"bytes"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// volumes is the state of demandVolumeSnapshots.
type volumes struct {
	*cluster.World
	all      []*cluster.Member
	older    []*cluster.Member // the voters that are reverted, oldest copy first
	newest   *cluster.Member   // it keeps its disk, as the learners do
	hasProof bool              // each copy has saved stamps that the older ones lack

	waiting map[*cluster.Member]resume.Report // the members that have stopped as reverted
}

// mayResume reports whether the members have a single group, like servers.
func mayResume(w *cluster.World) bool { return copiesDisks(w) && w.Knobs.Groups == 0 }

// demandVolumeSnapshots starts the cluster from copies of different ages. No write follows the newest, so package check
// fails the run unless the cluster continues from that one. All members must catch up.
//
// If the copies have proof against each other, they start in any order, crash while they resume, and are cut off from
// the newest. Otherwise they start together.
func demandVolumeSnapshots(w *cluster.World) {
	if fault.OutlastLate(w) == nil {
		return
	}
	// With lease reads, which servers do not have, a restarted member is silent for a while, like one that starts late.
	v := &volumes{World: w, all: check.Cluster(w), hasProof: w.Chance(500) || w.Knobs.Leases.Promise > 0}
	voters := check.Voters(w)
	w.Rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	v.newest, v.older, v.waiting = voters[0], voters[1:], map[*cluster.Member]resume.Report{}
	copies, ok := v.takeCopies()
	if !ok {
		return
	}
	v.putBack(copies)
	v.start()
	v.supervise(w.Patience(), func() bool { return w.Leader() != nil && v.isIntact() && client.Converged(w) == "" })
	if w.Failure == nil && !v.isIntact() {
		w.Fail("Liveness", "not all members start from their volume snapshots: %v", v.all)
	}
	*revertedOf.Of(w) = reverted{}
	for _, m := range v.all {
		m.Resumption = resume.Options{}
	}
}

func (v *volumes) isIntact() bool {
	return v.Failure == nil && !slices.ContainsFunc(v.all, func(m *cluster.Member) bool {
		return !m.Up || m.DiskFailed || m.Disk.Rotten || m.Host.Err() != nil || m.Group.Status().Repair != nil
	})
}

func (v *volumes) takeCopies() (copies []cluster.Disk, ok bool) {
	if !v.write() {
		return nil, false
	}
	var logs []resume.Report
	for _, m := range v.older {
		log, err := readLog(m)
		if err != nil { // a server would not resume either
			return nil, false
		}
		copies, logs = append(copies, copyDisk(m)), append(logs, log)
		if v.Chance(300) {
			transferTo(v.World, loop.Pick(v.Rand, v.older...))
		}
		if !v.write() {
			return nil, false
		}
	}
	return copies, v.areComparable(logs)
}

// areComparable reports false if a current log has no record of a copy's last term, because its member has received
// that term in a snapshot. An operator then has to choose.
func (v *volumes) areComparable(copies []resume.Report) bool {
	for _, m := range v.all {
		if slices.Contains(v.older, m) {
			continue
		}
		current, err := readLog(m)
		if err != nil || slices.ContainsFunc(copies, func(r resume.Report) bool { return !r.IsPrefixOf(current) }) {
			return false
		}
	}
	return true
}

// write adds an entry to all logs.
func (v *volumes) write() bool {
	if !v.isIntact() || !serveClients(v.World, v.older[:1], v.Patience()) {
		return false
	}
	awaitConverged(v.World)
	if v.hasProof && v.isIntact() {
		v.eachPair(v.Network.Keepalive)
		for _, m := range v.all {
			m.Step(host.PartRest)
		}
	}
	return v.isIntact()
}

func (v *volumes) eachPair(do func(from, to *cluster.Member)) {
	for _, from := range v.all {
		for _, to := range v.all {
			if from != to && from.Up && to.Up {
				do(from, to)
			}
		}
	}
}

func (v *volumes) putBack(copies []cluster.Disk) {
	for _, m := range v.all {
		m.Die(cluster.Death{})
		m.Resumption.AwaitVoters = true
	}
	v.Run(v.Now+v.Knobs.ElectionTimeout(), nil) // until their messages have arrived
	*revertedOf.Of(v.World) = reverted{members: v.older}
	for i, m := range v.older {
		m.Disk = copies[i]
		m.Logf("is reverted to volume snapshot %d", i+1)
		check.Reverted(m)
	}
}

func (v *volumes) start() {
	pause := func() { v.supervise(loop.Between(v.Rand, 0, 10*v.Knobs.ElectionTimeout()), nil) }
	if v.hasProof && v.Chance(500) {
		v.Network.LeaveAlone(v.newest) // its handshakes and its report still arrive
	}
	for _, i := range v.Rand.Perm(len(v.all)) {
		v.restart(v.all[i])
		if v.hasProof {
			pause()
		}
	}
	v.Network.Heal()
}

func (v *volumes) restart(m *cluster.Member) {
	m.Restart()
	v.eachPair(v.Network.Dial)
}

// supervise runs the cluster, and does for reverted members what package starter does.
func (v *volumes) supervise(timeout time.Duration, done func() bool) {
	for end := v.Now + timeout; v.Failure == nil && v.Now < end && (done == nil || !done()); {
		v.Run(v.Now+v.Knobs.ElectionTimeout()/4, nil)
		reports := v.reports()
		for _, m := range v.older {
			if _, waits := v.waiting[m]; waits && m.Resumption.Floor == nil {
				v.judge(m, reports)
			}
		}
		for _, m := range v.older {
			if !m.Up && m.Resumption.Floor != nil && v.Failure == nil {
				v.resume(m)
			}
		}
	}
}

func (v *volumes) reports() (all []resume.Report) {
	for _, m := range v.all {
		if r, ok := v.reportOf(m); ok {
			all = append(all, r)
		}
	}
	return all
}

func (v *volumes) reportOf(m *cluster.Member) (resume.Report, bool) {
	if m.Up {
		r, err := resume.ReadReport(bytes.NewReader(m.Host.Stamps().LogReport()))
		return r, err == nil
	}
	if r, waits := v.waiting[m]; waits {
		return r, true
	}
	r, err := readLog(m)
	if err != nil || !r.Reverted {
		return r, false
	}
	v.waiting[m] = r
	return r, true
}

func readLog(m *cluster.Member) (resume.Report, error) {
	disk := m.Disk.FS.KillClone()
	state, err := datadir.Inspect(disk, cluster.DataDir)
	if err != nil {
		return resume.Report{}, err
	}
	r, err := recovery.ReadLog(disk, state)
	r.Reverted = state.Kind == datadir.Reverted
	return r, err
}

func (v *volumes) judge(m *cluster.Member, reports []resume.Report) {
	others := slices.DeleteFunc(slices.Clone(reports), func(r resume.Report) bool { return r.Member == m.ID })
	j := resume.Judge(v.waiting[m], others)
	if j.Verdict != resume.Stranded {
		return
	}
	m.Logf("may resume in term %d, and votes as if it had entry %d", j.Floor.Term, j.Floor.Log.LastIndex)
	m.Resumption.Floor = &j.Floor
	// Package check must find that term after the next start.
	m.Disk.Durable.HardState, m.Disk.Saving = raft.HardState{CurrentTerm: j.Floor.Term}, slices.Clone(m.Disk.Saving)
	for i := range m.Disk.Saving {
		m.Disk.Saving[i].HardState = m.Disk.Durable.HardState
	}
}

// resume may cut the power during the start. Unlike a server, the member keeps its floor for the next attempt.
func (v *volumes) resume(m *cluster.Member) {
	if v.hasProof && v.Chance(600) {
		death := cluster.Death{Power: true, Keep: loop.Pick(v.Rand, 0, v.Rand.Float64())}
		m.Strike = &cluster.Strike{In: 1 + v.Rand.IntN(150), Death: &death}
	}
	v.restart(m)
	m.Strike = nil
}
