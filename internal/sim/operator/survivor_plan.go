package operator

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// makePlan declares all other members dead.
func (s *survivor) makePlan() error {
	r, err := recovery.Inspect(s.fs, cluster.DataDir)
	if err != nil {
		return err
	}
	o := recovery.Options{Force: true}
	for _, m := range r.Groups[len(r.Groups)-1].Members {
		if m.ID != r.Member {
			o.Dead = append(o.Dead, m.Label())
		}
	}
	s.plan, err = recovery.NewPlan([]recovery.Report{r}, o)
	return err
}

// oldMember is a running copy of a member of the old cluster, and its transport to the other copies.
type oldMember struct {
	*survivor
	host  *host.Host
	group *host.Group
	peers map[raft.NodeID]*host.Host
}

func (o *oldMember) send(to raft.NodeID, p wire.Packet) {
	if h := o.peers[to]; h != nil {
		h.Receive(o.m.ID, []wire.Packet{p})
	}
}

// runOldCluster runs copies of all members after the plan was made, as if those declared dead were only partitioned. If
// the survivor's log grows, the plan must be rejected. When the copies meet the new cluster, they must be fenced.
func (s *survivor) runOldCluster() error {
	old := s.startOldCluster()
	now := 0 * plan.Tick
	for range 4 * s.m.W.Knobs.Raft.ElectionTicks {
		for _, o := range old {
			cluster.StepUntilIdle(o.host, now)
		}
		now += plan.Tick
	}
	var errs []error
	for _, o := range old {
		if o.m == s.m {
			errs = append(errs, s.checkStale(o.fs.KillClone()))
		}
		if o.host.Err() == nil {
			o.host.MeetCluster(lineage.Record{Cluster: uint64(s.plan.NewCluster)})
			cluster.StepUntilIdle(o.host, now)
			errs = append(errs, o.checkFenced())
		}
		o.host.Close()
	}
	return errors.Join(errs...)
}

// startOldCluster starts a copy of each member, except those that cannot start from their disk alone.
func (s *survivor) startOldCluster() (old []*oldMember) {
	peers := map[raft.NodeID]*host.Host{}
	for _, m := range s.m.W.Members {
		disk := m.Disk.FS
		if m == s.m {
			disk = s.fs
		}
		o := &oldMember{survivor: &survivor{m: m, rand: s.rand, fs: disk.KillClone()}, peers: peers}
		var err error
		if o.data, err = host.ReadDataDir(o.fs, cluster.DataDir); err != nil || m.Wiped || o.readKeptIndex() != nil {
			continue
		}
		if o.host, err = host.Open(o.config()); err != nil {
			continue
		}
		if o.group, err = o.host.Join(cluster.Group, m.W.Knobs.Raft, o.survivor); err != nil {
			o.host.Close()
			continue
		}
		o.host.Connect(host.SendFunc(o.send))
		peers[m.ID], old = o.host, append(old, o)
	}
	return old
}

func (s *survivor) checkStale(disk *memfs.FS) error {
	current, err := host.ReadDataDir(disk, cluster.DataDir)
	if err != nil || current.Groups[0].Log.Last == s.data.Groups[0].Log.Last {
		return err
	}
	if err := s.plan.Apply(disk, cluster.DataDir); !errors.Is(err, recovery.ErrStale) {
		return fmt.Errorf("a stale plan is not rejected: %v", err)
	}
	return nil
}

func (o *oldMember) checkFenced() error {
	if o.group.Err() == nil {
		return fmt.Errorf("n%d has met the new cluster, and still runs", o.m.ID)
	}
	o.fs = o.fs.CrashClone(memfs.CrashConfig{})
	if _, err := host.Open(o.config()); !errors.Is(err, host.ErrFenced) {
		return fmt.Errorf("n%d has met the new cluster, and is not fenced after a power loss: %v", o.m.ID, err)
	}
	return nil
}
