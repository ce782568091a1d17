package operator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// survivor is a copy of one member, which becomes the only member of a new cluster.
type survivor struct {
	m      *cluster.Member // the original
	fs     *memfs.FS
	rand   *rand.Rand
	oldLog cluster.Image // its log when the others were lost
	data   host.DataDir  // the description of its data directory at that time

	plan *recovery.Plan

	applied raft.Index // the last command that its state machine has applied
	clock   uint64     // the epoch of its last start

	// If the newest snapshot is small, the state machine itself stores the state as of this entry, which is 0 before
	// the first command.
	keeps    bool
	kept     raft.Index
	keptTerm raft.Term
}

// LoseMajority simulates disaster recovery from one member, as if all others were lost now with their disks.
//
// The member's disk is copied as a power failure would leave it. The copy becomes a new cluster, despite further
// crashes. A host on it must lead alone, and apply everything that was in the log. The run itself is unaffected: its
// random streams are not used, and no other member sees the copy.
//
// A member whose disk is corrupt is skipped: package fault checks such disks.
func LoseMajority(w *cluster.World) {
	r := w.Stream(plan.OfSurvivors, 0, 0)
	m := w.Members[r.IntN(len(w.Members))]
	d := &m.Disk
	if d.Rotten || d.IsFull || d.NoNames {
		return
	}
	isMember := m.Standing == cluster.IsMember && !m.Wiped && m.Shelf == nil && m.Identity != (host.Identity{})
	if !isMember || d.Removing || d.Durable.Last() == 0 {
		return
	}
	s := &survivor{m: m, rand: r, fs: d.FS.CrashClone(memfs.CrashConfig{Probability: r.Float64(), Rand: r})}
	if err := s.recoverCluster(); err != nil {
		w.Fail("Recovery", "n%d has survived alone, with %v on disk: %v", m.ID, &s.oldLog, err)
		return
	}
	w.Report.Survivors++
}

// recoverCluster forces a new cluster, and compares its final log with the member's original one.
func (s *survivor) recoverCluster() (err error) {
	if s.data, err = host.ReadDataDir(s.fs, cluster.DataDir); err != nil {
		return fmt.Errorf("its data directory cannot be read: %w", err)
	}
	if err := s.readKeptIndex(); err != nil {
		return err
	}
	log := wal.Options{ID: s.data.Incarnation}
	if s.oldLog, err = cluster.ReadImage(s.fs.KillClone(), log); err != nil {
		return err
	}
	if err := s.makePlan(); err != nil {
		return fmt.Errorf("the recovery plan cannot be made: %w", err)
	}
	if s.rand.IntN(8) == 0 {
		if err := s.runOldCluster(); err != nil {
			return err
		}
	}
	for range s.rand.IntN(4) {
		s.crash()
	}
	if err := s.forceNewCluster(); err != nil {
		return fmt.Errorf("forcing a new cluster fails: %w", err)
	}
	if err := s.lead(); err != nil {
		return err
	}
	newLog, err := cluster.ReadImage(s.fs.CrashClone(memfs.CrashConfig{}), log)
	if err != nil {
		return err
	}
	return s.compare(&newLog)
}

// readKeptIndex reads from a small snapshot which state the state machine must have stored itself.
func (s *survivor) readKeptIndex() error {
	for _, g := range s.data.Groups {
		if !g.Snapshot.Small {
			continue
		}
		s.keeps = true
		store, err := snapshot.Look(s.fs, cluster.SnapshotsDir, snapshot.Options{ClusterID: cluster.ClusterID})
		if err != nil {
			return err
		}
		r, err := store.Read(g.Snapshot)
		if err != nil {
			return err
		}
		defer r.Close()
		if _, err := host.ReadSessionTable(r); err != nil {
			return err
		}
		return errors.Join(
			binary.Read(r, binary.LittleEndian, &s.kept), binary.Read(r, binary.LittleEndian, &s.keptTerm))
	}
	return nil
}

func (s *survivor) forceNewCluster() error {
	return s.plan.Apply(s.fs, cluster.DataDir)
}

// crash forces a new cluster or starts the host, and crashes at a random disk operation.
func (s *survivor) crash() {
	fault := &memfs.Fault{N: 1 + s.rand.IntN(80), Err: memfs.ErrCrashed, Final: true}
	s.fs.SetHook(fault.Hook)
	if s.rand.IntN(3) > 0 {
		s.forceNewCluster()
	} else if h, err := host.Open(s.config()); err == nil {
		h.Close()
	}
	if s.rand.IntN(2) == 0 {
		s.fs = s.fs.KillClone()
		return
	}
	s.fs = s.fs.CrashClone(memfs.CrashConfig{Probability: s.rand.Float64(), Rand: s.rand})
}

func (s *survivor) config() host.Config {
	s.clock += 1 << 50
	return host.Config{
		FS: s.fs, Dir: cluster.DataDir, ID: s.m.ID, ClusterID: cluster.ClusterID, Epoch: s.clock, Tick: plan.Tick,
		Rand: rand.New(rand.NewPCG(s.rand.Uint64(), 0)),
	}
}

// lead runs a host until it leads and has applied everything.
func (s *survivor) lead() error {
	h, err := host.Open(s.config())
	if err != nil {
		return fmt.Errorf("it does not start: %w", err)
	}
	defer h.Close()
	if id := h.Identity().ClusterID; id != uint64(s.plan.NewCluster) {
		return fmt.Errorf("its cluster ID is %x", id)
	}
	g, err := h.Join(cluster.Group, s.m.W.Knobs.Raft, s)
	if err != nil {
		return fmt.Errorf("it does not start: %w", err)
	}
	h.Connect(host.SendFunc(func(raft.NodeID, wire.Packet) {})) // the other members are lost
	now := 0 * plan.Tick
	for ; now < cluster.RecoveryMax; now += plan.Tick {
		cluster.StepUntilIdle(h, now)
		if err := errors.Join(h.Err(), g.Err()); err != nil {
			return fmt.Errorf("it stops: %w", err)
		}
		if st := g.Status(); st.Role == raft.Leader && st.AppliedIndex == st.LastIndex {
			if c := st.Configuration.String(); c != fmt.Sprintf("(%d)", s.m.ID) {
				return fmt.Errorf("its members are %s", c)
			}
			return nil
		}
	}
	return fmt.Errorf("after %v it is %v", now, g.Status())
}

// compare returns an error if the log has lost something. Entries that a newer snapshot has replaced are not lost.
func (s *survivor) compare(newLog *cluster.Image) error {
	for _, g := range s.data.Groups {
		if g.Log.Last+1 >= newLog.Last() {
			return fmt.Errorf("its log ended with entry %d, and ends with %d now", g.Log.Last, newLog.Last())
		}
		for i := max(newLog.First, g.Log.First); i <= g.Log.Last; i++ {
			if newLog.At(i) != s.oldLog.At(i) {
				return fmt.Errorf("its entry %d has changed", i)
			}
		}
	}
	return nil
}

// Apply implements host.Machine.
func (s *survivor) Apply(batch []host.Entry) error {
	for i := range batch {
		if batch[i].Index <= s.applied {
			return fmt.Errorf("entry %d is applied after %d", batch[i].Index, s.applied)
		}
		s.applied = batch[i].Index
	}
	return nil
}

// Snapshot implements host.Machine.
func (s *survivor) Snapshot() (func(io.Writer) error, error) {
	return nil, errors.New("unexpected snapshot request")
}

// Restore implements host.Machine.
func (s *survivor) Restore(from io.Reader) error {
	_, err := io.Copy(io.Discard, from)
	return err
}

// Features implements host.Machine.
func (s *survivor) Features() host.Features {
	if s.keeps {
		return host.Features{Durable: s}
	}
	return host.Features{}
}

// Applied implements host.Durable.
func (s *survivor) Applied() (raft.Index, raft.Term, error) { return s.kept, s.keptTerm, nil }

// Sync implements host.Durable.
func (s *survivor) Sync() error { return nil }
