package archives

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// run is the state of this package in one run.
type run struct {
	*scheduler
	store *store
	truth truth

	options     archive.Options // shared by all uploaders
	logBytesMax int64
	clockJump   time.Duration // upper bound

	claimed map[position]bool // positions that a Status has reported as restorable; each is checked once
	resets  []reset
	hadGap  bool // an uploader has reported one
}

// process is the uploader of a running member.
type process struct {
	*archive.Uploader
	clockError time.Duration
}

var (
	runs      = cluster.NewNote[run]()
	processes = cluster.NewProcessNote[process]()
)

// unbounded is more log than any run writes.
const unbounded = 1 << 40

// Created draws the settings of the run, and starts the faults and the checks.
func Created(w *cluster.World) {
	if !plan.HasArchive || !w.Knobs.Archive {
		return
	}
	r, rand := runs.Of(w), w.Stream(plan.OfArchive, 0, 0)
	tasks := &scheduler{w: w, rand: rand}
	*r = run{
		scheduler: tasks, store: newStore(w, rand, tasks), truth: newTruth(w), claimed: map[position]bool{},
		options: archive.Options{
			LogInterval:  loop.Pick[time.Duration](rand, 200, 500, 2000) * time.Millisecond,
			FullInterval: loop.Pick[time.Duration](rand, 5, 15, 3600) * time.Second,
			Retention:    loop.Pick[time.Duration](rand, 1, 20, 60) * time.Second,
			PartBytes:    loop.Pick(rand, 500, 2000, 20_000) + 8*w.Knobs.ValueBytes,
			Rand:         rand.Uint64,
		},
		logBytesMax: loop.Pick[int64](rand, 1, 5000, unbounded, unbounded),
	}
	if w.Knobs.Faults != plan.FaultNone {
		r.startFaults()
	}
	for range 2 {
		r.repeat(nil, 3*time.Second, r.restoreUnderFaults)
	}
	r.repeat(nil, 20*time.Second, func(context.Context) {
		if w.Chaos {
			r.checkRanges(4)
		}
	})
}

// startFaults draws the rate of each fault of the store for this run, and often draws zero. Then, each second, it may
// make an object unreadable, start an outage, or move a member's clock.
func (r *run) startFaults() {
	s, rate := r.store, func() int { return loop.Pick(r.rand, 0, 0, 30, 200, 450) }
	s.lost, s.late, s.corruptGet, s.corruptPut = rate(), rate(), rate(), rate()
	s.unreadable, s.stalls = rate(), rate()/8
	s.listLag = loop.Pick(r.rand, 0, 0, time.Second, lateMax)
	if r.w.Knobs.Faults.Has(plan.FaultKill) {
		s.crashes = rate() / 4
	}
	r.clockJump = loop.Pick(r.rand, 0, 0, 5*time.Second, 1000*time.Hour)
	outage := loop.Pick(r.rand, 0, 3*time.Second, 40*time.Second)
	r.repeat(nil, time.Second, func(context.Context) {
		if s.chance(s.unreadable) {
			s.makeUnreadable()
		}
		if s.chance(40) {
			s.downUntil = r.w.Now + loop.Between(r.rand, 0, outage)
		}
		if s.chance(200) {
			processes.Of(loop.Pick(r.rand, r.w.Members...)).clockError = loop.Between(r.rand, -r.clockJump, r.clockJump)
		}
	})
}

// wallTime is what a correct wall clock shows at a moment of the run.
func wallTime(at time.Duration) time.Time { return time.Unix(1_800_000_000, 0).Add(at).UTC() }

// Starts gives a process its timeline, before it joins the group.
func Starts(m *cluster.Member) {
	if !plan.HasArchive || !m.W.Knobs.Archive {
		return
	}
	m.Timeline = &archive.Timeline{
		LogBytesMax: runs.Of(m.W).logBytesMax,
		Revision:    func() int64 { return revisionAfter(m.Machine.Applied) },
		Now: func() time.Time {
			if m.W.Chaos {
				return wallTime(m.W.Now + processes.Of(m).clockError)
			}
			return wallTime(m.W.Now)
		},
	}
}

// Started starts the uploader of a process.
func Started(m *cluster.Member) {
	if !plan.HasArchive || !m.W.Knobs.Archive {
		return
	}
	r := runs.Of(m.W)
	if log := &m.Disk.Durable; log.First > log.Last() { // the start may have completed the installation of a snapshot
		r.resets = append(r.resets, reset{r.store.logged, log.Last()})
	}
	o := r.options
	o.Cluster, o.Member, o.Logger = cluster.ClusterID, m.ID, m.Logger()
	o.AskLeader = r.askLeader
	u := archive.NewUploader(r.store.open(), m.Group.ArchiveSource(r.await), m.Timeline.(*archive.Timeline), o)
	processes.Of(m).Uploader = u
	for _, step := range []func(context.Context){u.StepLogWithBackoff, u.StepFull} {
		r.repeat(m, o.LogInterval, func(ctx context.Context) {
			step(ctx)
			s := u.Status()
			r.hadGap = r.hadGap || s.Gaps > 0
			r.checkStatus(m, s)
		})
	}
}

// askLeader may reach a deposed leader, and return a stale response or none.
func (r *run) askLeader(_ context.Context, q archive.ProgressQuery) (p archive.Progress) {
	for _, m := range r.w.Members {
		if u := processes.Of(m).Uploader; m.Up && u != nil && p.Index == 0 && !r.store.chance(200) {
			p = u.Progress(q)
		}
	}
	r.sleep(loop.Between(r.rand, 0, r.store.latency))
	return p
}
