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

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// successor is a single-member cluster that uses the store after the run's cluster. It has no faults.
type successor struct {
	*run
	id     raft.NodeID
	forced bool // recovered from a member's disk; otherwise bootstrapped empty, with the same cluster ID
	now    time.Duration
	hashes map[uint64]bool // of all states that its register has had

	// Of the running process.
	started  time.Duration
	host     *host.Host
	group    *host.Group
	register *cluster.Register
	uploader *archive.Uploader
}

// playSuccessors runs a successor. Then it reverts its disk, so that other commands get the same indexes and terms.
func (r *run) playSuccessors() error {
	leader, disk, old := r.w.Leader(), memfs.New(), r.store.bucket.names("")
	s := &successor{run: r, id: leader.ID, now: r.w.Now, hashes: map[uint64]bool{}}
	if s.forced = r.rand.IntN(3) > 0 && !cluster.KeepAlone(r.w) && !leader.Disk.MayReport; s.forced {
		disk = leader.Disk.FS.KillClone()
		_, err := host.ForceNewCluster(disk, cluster.DataDir, r.rand.Uint64(), func(host.Folder) error { return nil })
		if err != nil {
			return err
		}
	}
	r.w.Tell("a new cluster uses the archive (forced: %v)", s.forced)
	for _, phase := range []string{"start", "restart", "revert"} {
		used := disk
		if phase == "restart" {
			used = disk.KillClone()
		}
		if err := s.live(used, old); err != nil {
			return fmt.Errorf("after the %s of a new cluster (forced: %v): %w", phase, s.forced, err)
		}
	}
	return nil
}

// live runs one process. old are the objects of the run's cluster.
func (s *successor) live(disk *memfs.FS, old []string) (err error) {
	s.started = s.now
	s.host, err = host.Open(host.Config{
		FS: disk, Dir: cluster.DataDir, ID: s.id, ClusterID: cluster.ClusterID, Tick: plan.Tick,
		Epoch: uint64(wallTime(s.now).UnixNano()), Rand: rand.New(rand.NewPCG(s.rand.Uint64(), 0)),
		Log:        wal.Options{SegmentBytes: s.w.Knobs.SegmentBytes},
		Compaction: host.CompactionOptions{LogBytes: 100, TailBytes: 1},
	})
	if err != nil {
		return err
	}
	defer s.host.Close()
	if err := s.join(); err != nil {
		return err
	}
	ctx := context.Background()
	for range 1 + s.rand.IntN(2) {
		for range 1 + s.rand.IntN(4) {
			if err := s.write(ctx); err != nil {
				return err
			}
		}
		s.uploader.StepLog(ctx)
		s.uploader.StepFull(ctx)
	}
	return errors.Join(s.checkNewest(ctx), s.checkHistories(ctx, old))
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
	s.host.Connect(noPeers{})
	o := s.options
	o.Cluster, o.Member, o.Former = s.host.Identity().ClusterID, s.id, s.host.Former()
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
	for ; !cluster.IsClosed(done); s.now += plan.Tick {
		if s.now-s.started > cluster.RecoveryMax {
			return fmt.Errorf("a call does not complete: %v", s.group.Status())
		}
		cluster.StepUntilIdle(s.host, s.now-s.started)
	}
	return nil
}

// checkNewest checks the default restore. An empty cluster must not hide the backups of the one before it.
func (s *successor) checkNewest(ctx context.Context) error {
	a, into := archiveIn(s.store.bucket), newReplica()
	_, err := a.Replay(ctx, archive.Target{}, into)
	if errors.Is(err, archive.ErrAmbiguous) && (!s.forced || s.clockJump > 0) {
		_, err = a.Replay(ctx, archive.Target{History: s.uploader.Status().History}, into)
	} else if !s.forced {
		return fmt.Errorf("the default restore does not ask for a history: %v", err)
	}
	if err != nil || into.register.State != s.register.State {
		return fmt.Errorf("the newest state is not restored: %v", err)
	}
	return nil
}

// checkHistories checks that the old histories are unchanged, and that no new one mixes the entries of two logs.
func (s *successor) checkHistories(ctx context.Context, old []string) error {
	isOld := map[string]bool{}
	for _, name := range old {
		isOld[placeOf(name).history] = true
	}
	isNew := func(name string) bool { return !isOld[placeOf(name).history] }
	if !slices.Equal(old, slices.DeleteFunc(s.store.bucket.names(""), isNew)) {
		return errors.New("the history of the old cluster has changed")
	}
	a := archiveIn(s.store.bucket)
	ranges, err := a.Ranges(ctx)
	for _, in := range ranges {
		for i := in.From.Index; i <= in.To.Index && !isOld[in.History]; i++ {
			into := newReplica()
			_, err := a.Replay(ctx, archive.Target{History: in.History, Index: i}, into)
			if err != nil || !s.hashes[into.register.State] {
				return fmt.Errorf("entry %d of history %s restores no state that it has had: %v", i, in.History, err)
			}
		}
	}
	return err
}

// noPeers is the transport of a single member.
type noPeers struct{}

func (noPeers) Send(raft.NodeID, wire.Packet) {}
func (noPeers) SetPeer(raft.NodeID, string)   {}
func (noPeers) Recheck()                      {}
