package archives

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// successors are single-member clusters that use the store after the run's cluster. They have no faults.
type successors struct {
	*run
	now     time.Duration
	running []*successor
	hashes  map[uint64]bool // of all states that their registers have had
}

// successor is one process.
type successor struct {
	*successors
	id       raft.NodeID
	disk     *memfs.FS
	started  time.Duration
	host     *host.Host
	group    *host.Group
	register *cluster.Register
	uploader *archive.Uploader
}

// playSuccessors recovers the cluster from the leader's disk, or bootstraps an empty one with the same cluster ID. Then
// it restarts, reverts and clones the new cluster.
func (r *run) playSuccessors() error {
	leader, disk, old := r.w.Leader(), memfs.New(), r.store.bucket.Names("")
	all := &successors{run: r, now: r.w.Now, hashes: map[uint64]bool{}}
	defer func() {
		for _, s := range all.running {
			s.host.Close()
		}
	}()
	forced := r.rand.IntN(3) > 0 && !cluster.KeepAlone(r.w) && !leader.Disk.MayReport
	if forced {
		disk = leader.Disk.FS.KillClone()
		_, err := host.ForceNewCluster(disk, cluster.DataDir, r.rand.Uint64(), func(host.DataDir) error { return nil })
		if err != nil {
			return err
		}
	}
	r.w.Logf("a new cluster uses the archive (forced: %v)", forced)
	s, err := all.start(leader.ID, disk)
	if err == nil && !forced {
		err = s.checkUnrelated()
	}
	step := "start"
	for i := 0; ; i++ {
		if err == nil {
			err = errors.Join(s.checkCurrent(), all.checkHistories(old))
		}
		if err != nil || i == 4 {
			break
		}
		step = loop.Pick(r.rand, "restart", "revert", "clone", "clone")
		r.w.Logf("the new cluster has a %s", step)
		s, err = s.runStep(step)
	}
	if err != nil {
		return fmt.Errorf("after the %s of a new cluster (forced: %v): %w", step, forced, err)
	}
	return nil
}

// runStep restarts, reverts or clones the process, and returns the one whose history must be current afterwards.
func (s *successor) runStep(step string) (*successor, error) {
	disk := s.disk.KillClone()
	switch step {
	case "revert": // other commands will get the same indexes and terms
		if err := s.work(1); err != nil {
			return nil, err
		}
		fallthrough
	case "restart":
		if err := s.stop(); err != nil {
			return nil, err
		}
		return s.start(s.id, disk)
	}
	if err := s.work(s.rand.IntN(2)); err != nil {
		return nil, err
	}
	history := s.uploader.Status().History
	clone, err := s.start(s.id, disk)
	if err != nil {
		return nil, err
	}
	if own, other := s.uploader.Status(), clone.uploader.Status(); own.History != history || other.History == history ||
		!own.Conflict || !other.Conflict || !other.Newest.IsZero() {
		return nil, fmt.Errorf("the original reports %+v, and its clone %+v", own, other)
	}
	if err := clone.stop(); err != nil {
		return nil, err
	}
	s.now += 50 * s.options.LogInterval // a clone that was killed counts as running for a while
	return s, s.work(s.rand.IntN(2))
}

// start starts a process, and runs it long enough to acquire a history.
func (all *successors) start(id raft.NodeID, disk *memfs.FS) (_ *successor, err error) {
	s := &successor{successors: all, id: id, disk: disk, started: all.now}
	s.host, err = host.Open(host.Config{
		FS: disk, Dir: cluster.DataDir, ID: s.id, ClusterID: cluster.ClusterID, Tick: plan.Tick,
		Epoch: uint64(wallTime(s.now).UnixNano()), Rand: rand.New(rand.NewPCG(s.rand.Uint64(), 0)),
		Log:        wal.Options{SegmentBytes: s.w.Knobs.SegmentBytes},
		Compaction: host.CompactionOptions{LogBytes: 100, TailBytes: 1},
	})
	if err != nil {
		return nil, err
	}
	all.running = append(all.running, s)
	if err := s.join(); err != nil {
		return nil, err
	}
	return s, s.work(1 + s.rand.IntN(4))
}

// stop ends a process, cleanly or not.
func (s *successor) stop() (err error) {
	if s.rand.IntN(2) == 0 {
		err = s.uploader.Finish(context.Background())
	}
	s.host.Close()
	s.running = slices.DeleteFunc(s.running, func(o *successor) bool { return o == s })
	return err
}

// work makes some writes, and then steps the uploaders of all processes.
func (s *successor) work(writes int) error {
	ctx := context.Background()
	for range writes {
		if err := s.write(ctx); err != nil {
			return err
		}
	}
	for range 6 {
		for _, o := range s.running {
			o.uploader.StepLog(ctx)
			o.uploader.StepFull(ctx)
		}
		s.now += s.options.LogInterval
	}
	return nil
}

func (s *successor) join() (err error) {
	s.register = cluster.DetachedRegister()
	t := &archive.Timeline{
		Now: func() time.Time { return wallTime(s.now) }, LogBytesMax: loop.Pick[int64](s.rand, -unbounded, unbounded),
	}
	s.register.M.Timeline = t
	config := s.w.Knobs.Raft
	config.Configuration = raft.NewConfiguration(s.id)
	if s.group, err = s.host.Join(cluster.Group, config, s.register); err != nil {
		return err
	}
	s.host.Connect(host.SendFunc(func(raft.NodeID, wire.Packet) {})) // it has no peers
	o := s.options
	o.Cluster, o.Member, o.PreviousIDs = s.host.Identity().ClusterID, s.id, s.host.PreviousIDs()
	o.Origin = datadir.ReadOrigin(s.disk, cluster.DataDir, o.Cluster)
	o.Logger = slog.New(slog.DiscardHandler)
	s.uploader = archive.NewUploader(archiveIn(s.store.bucket), s.group.ArchiveSource(s.await), t, o)
	return nil
}

func (s *successor) write(ctx context.Context) error {
	p := &host.Proposal{Data: make([]byte, host.HeaderBytes+cluster.CommandBytes)}
	binary.LittleEndian.PutUint64(p.Data[host.HeaderBytes:], s.rand.Uint64())
	if err := s.group.Propose(p); err != nil {
		return err
	}
	if err := s.await(ctx, p.Done()); err != nil {
		return err
	}
	s.hashes[s.register.State] = true
	_, err := s.group.Outcome(p)
	return err
}

// await steps the host until done is closed.
func (s *successor) await(_ context.Context, done <-chan struct{}) error {
	for start := s.now; !cluster.IsClosed(done); s.now += plan.Tick {
		if s.now-start > cluster.RecoveryMax {
			return fmt.Errorf("a call does not complete: %v", s.group.Status())
		}
		cluster.StepUntilIdle(s.host, s.now-s.started)
	}
	return nil
}

// checkUnrelated checks that an empty cluster does not hide the backups of the one before it, and then promotes it.
func (s *successor) checkUnrelated() error {
	ctx, a, status := context.Background(), archiveIn(s.store.bucket), s.uploader.Status()
	_, err := a.Replay(ctx, archive.Target{}, newReplica())
	if !errors.Is(err, archive.ErrAmbiguous) || !status.Conflict {
		return fmt.Errorf("the default restore does not ask for a history: %v; the status is %+v", err, status)
	}
	_, err = a.Promote(ctx, status.History, wallTime(s.now))
	return errors.Join(err, s.work(0))
}

// checkCurrent checks that the process reports no problem, and that the default restore has its state.
func (s *successor) checkCurrent() error {
	into := newReplica()
	_, err := archiveIn(s.store.bucket).Replay(context.Background(), archive.Target{}, into)
	if status := s.uploader.Status(); err != nil || into.register.State != s.register.State || status.Error != "" {
		return fmt.Errorf("the newest state is not restored: %v; the status is %+v", err, status)
	}
	return nil
}

// checkHistories checks that the old histories are unchanged, and that no new one mixes the entries of two logs.
func (s *successors) checkHistories(old []string) error {
	ctx, isOld := context.Background(), map[string]bool{}
	old = slices.DeleteFunc(slices.Clone(old), isRecord)
	for _, name := range old {
		isOld[positionOf(name).history] = true
	}
	isNew := func(name string) bool { return isRecord(name) || !isOld[positionOf(name).history] }
	if !slices.Equal(old, slices.DeleteFunc(s.store.bucket.Names(""), isNew)) {
		return errors.New("the history of the old cluster has changed")
	}
	a := archiveIn(s.store.bucket)
	ranges, err := a.Ranges(ctx)
	for _, in := range ranges {
		for i := in.From.Index; i <= in.To.Index && !isOld[in.History]; i++ {
			into := newReplica()
			_, err := a.Replay(ctx, archive.Target{History: in.History, Index: i}, into)
			if err != nil || !s.hashes[into.register.State] {
				return fmt.Errorf("entry %d of history %s restores a state that never existed: %v", i, in.History, err)
			}
		}
	}
	return err
}
