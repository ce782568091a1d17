package client

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// StartWithBackup bootstraps a separate cluster from the operator's backup, if there is one.
//
// One or three servers bootstrap from the backup despite crashes, and one more joins them. All must have the run's
// state at the backup's index. Then clients retry session commands, and those in the backup must not be applied again.
// The run itself is unaffected.
func StartWithBackup(w *cluster.World) {
	b := operator.Backups.Of(w)
	if b.Bytes == nil {
		return
	}
	n := &restoredCluster{w: w, rand: w.Stream(plan.OfBackups, 1, 0), backup: b.Bytes, index: b.Index}
	if err := n.run(); err != nil {
		w.Fail("Backup", "a cluster restored from n%d's backup at entry %d fails: %v", b.Of, b.Index, err)
		return
	}
	w.Report.Restored++
}

// restoredCluster is a cluster bootstrapped from a backup. No faults are injected once it is running.
type restoredCluster struct {
	w      *cluster.World
	rand   *rand.Rand
	backup []byte
	index  raft.Index

	initial    raft.Configuration
	servers    []*server
	inFlight   []envelope
	now        time.Duration
	stateBytes int // the size of the state machine's state in the backup
}

type envelope struct {
	from, to raft.NodeID
	bytes    []byte
}

// server is a member of a restoredCluster.
type server struct {
	cluster *restoredCluster
	id      raft.NodeID
	fs      *memfs.FS
	host    *host.Host
	group   *host.Group
	machine restoredMachine
}

func (n *restoredCluster) run() error {
	n.initial = raft.NewConfiguration(1)
	if n.rand.IntN(2) == 0 {
		n.initial = raft.NewConfiguration(1, 2, 3)
	}
	defer func() {
		for _, s := range n.servers {
			s.host.Close()
		}
	}()
	for _, m := range n.initial.Members {
		s := &server{cluster: n, id: m.ID, fs: memfs.New()}
		for range n.rand.IntN(4) {
			s.crash()
		}
		if _, err := host.ReadIdentity(s.fs, cluster.DataDir); err != nil {
			if err := s.restore(); err != nil {
				return fmt.Errorf("restore failed: %w", err)
			}
		}
		if err := n.add(s, n.initial); err != nil {
			return err
		}
	}
	leader, err := n.leader()
	if err != nil {
		return err
	}
	joiner := &server{cluster: n, id: raft.NodeID(len(n.servers) + 1), fs: memfs.New()}
	if err := n.add(joiner, raft.Configuration{}); err != nil {
		return err
	}
	ids := append(n.initial.Voters(), joiner.id)
	change := leader.group.ChangeMembers(raft.Change{
		ID: 1, Base: host.FirstBase, Members: raft.NewConfiguration(ids...).Members,
	})
	if err := n.await("a server to join", change.Done()); err != nil {
		return err
	}
	if err := change.Err(); err != nil {
		return fmt.Errorf("failed to add a server: %w", err)
	}
	if err := n.proposeAgain(); err != nil {
		return err
	}
	return n.compare()
}

// restore creates the server's data directory from the backup.
func (s *server) restore() error {
	_, _, err := host.Restore(s.fs, cluster.DataDir, host.BootstrapData{
		Group: cluster.Group, ID: s.id, ClusterID: cluster.ClusterID, Members: s.cluster.initial,
		Rand: rand.New(rand.NewPCG(s.cluster.rand.Uint64(), 0)),
	}, bytes.NewReader(s.cluster.backup))
	return err
}

// crash restores or starts the server, and crashes it at a random disk operation.
func (s *server) crash() {
	r := s.cluster.rand
	fault := &memfs.Fault{N: 1 + r.IntN(60), Err: memfs.ErrCrashed, Final: true}
	s.fs.SetHook(fault.Hook)
	if _, err := host.ReadIdentity(s.fs, cluster.DataDir); err != nil {
		s.restore()
	} else if s.open(s.cluster.initial) == nil {
		for t := range time.Duration(10) {
			s.step(t * plan.Tick)
		}
		s.host.Close()
		s.cluster.inFlight = nil
	}
	if s.fs.SetHook(nil); r.IntN(2) == 0 {
		s.fs = s.fs.KillClone()
		return
	}
	s.fs = s.fs.CrashClone(memfs.CrashConfig{Probability: r.Float64(), Rand: r})
}

func (n *restoredCluster) add(s *server, c raft.Configuration) error {
	if err := s.open(c); err != nil {
		return fmt.Errorf("server %d failed to start: %w", s.id, err)
	}
	n.servers = append(n.servers, s)
	return nil
}

func (s *server) open(c raft.Configuration) error {
	id := uint64(cluster.ClusterID)
	if len(c.Members) == 0 { // a joining server is given the new cluster's ID
		id = s.cluster.servers[0].host.Identity().ClusterID
	}
	h, err := host.Open(host.Config{
		FS: s.fs, Dir: cluster.DataDir, ID: s.id, ClusterID: id, Tick: plan.Tick, Epoch: 1,
		Rand: rand.New(rand.NewPCG(s.cluster.rand.Uint64(), 0)),
	})
	if err != nil {
		return err
	}
	config := s.cluster.w.Knobs.Raft
	config.Configuration = c
	s.machine = restoredMachine{cluster: s.cluster}
	if s.group, err = h.Join(cluster.Group, config, &s.machine); err != nil {
		return errors.Join(err, h.Close())
	}
	s.host = h
	h.Connect(host.SendFunc(s.send))
	return nil
}

// step steps the server's components at time now, until all are idle.
func (s *server) step(now time.Duration) {
	s.host.Step(host.PartShard, now)
	s.host.Step(host.PartSender, now)
	for again := true; again; {
		again = false
		for p := host.PartShard; p < host.PartCount; p++ {
			if !s.host.Idle(p) { // PartRest is always idle
				s.host.Step(p, now)
				again = true
			}
		}
	}
}

// await advances time until a call completes.
func (n *restoredCluster) await(what string, done <-chan struct{}) error {
	return n.until(what, func() bool { return cluster.IsClosed(done) })
}

func (n *restoredCluster) until(what string, done func() bool) error {
	for end := n.now + cluster.RecoveryMax; !done(); n.now += plan.Tick {
		if n.now > end {
			return fmt.Errorf("timed out waiting for %s: %v", what, n.servers[0].group.Status())
		}
		for _, s := range n.servers {
			s.step(n.now)
			if err := errors.Join(s.host.Err(), s.group.Err()); err != nil {
				return fmt.Errorf("server %d stopped: %w", s.id, err)
			}
		}
		arrive := n.inFlight
		n.inFlight = nil
		for _, l := range arrive {
			p, err := wire.DecodePacket(l.bytes)
			if err != nil {
				return err
			}
			if int(l.to) > len(n.servers) {
				continue // it has not started
			}
			to, from := n.servers[l.to-1].host, n.servers[l.from-1].host
			if err := to.Admit(l.from, from.Identity().Incarnation); err != nil {
				return fmt.Errorf("server %d rejects server %d: %w", l.to, l.from, err)
			}
			to.Receive(l.from, []wire.Packet{p})
		}
	}
	return nil
}

func (n *restoredCluster) leader() (leader *server, err error) {
	err = n.until("a leader", func() bool {
		for _, s := range n.servers {
			if st := s.group.Status(); st.Role == raft.Leader && st.AppliedIndex == st.LastIndex {
				leader = s
			}
		}
		return leader != nil
	})
	return leader, err
}

// proposeAgain retries some of the run's session commands, each twice, on random servers.
func (n *restoredCluster) proposeAgain() error {
	all := ClientsOf(n.w).commands
	for range min(10, len(all)) {
		cmd, s := all[n.rand.IntN(len(all))], n.servers[n.rand.IntN(len(n.servers))]
		for range 2 {
			p := &host.Proposal{Data: cmd.data()}
			p.InSession(host.SessionCommand{Session: cmd.Session, Serial: cmd.serial, Wanted: cmd.lowest})
			if err := s.group.Propose(p); err != nil {
				return fmt.Errorf("server %d rejects a proposal: %w", s.id, err)
			}
			if err := n.await("a command", p.Done()); err != nil {
				return err
			}
			at, err := s.group.Outcome(p)
			had := check.CheckerOf(n.w).WrittenAt(cmd.Value)
			if isIn := had > 0 && had <= n.index; isIn && err == nil && at != had {
				return fmt.Errorf("the write of %d is in the backup at entry %d, but is now reported at %d",
					record.WriteOf(cmd.Value), had, at)
			}
		}
	}
	return nil
}

// compare checks that all servers have the backup's state, and have applied the same commands since.
func (n *restoredCluster) compare() error {
	err := n.until("all servers to converge", func() bool {
		return !slices.ContainsFunc(n.servers, func(s *server) bool {
			return s.machine.state == nil || !slices.Equal(s.machine.added, n.servers[0].machine.added)
		})
	})
	if err != nil {
		return err
	}
	last, state := check.CheckerOf(n.w).StateAt(n.index)
	for _, s := range n.servers {
		le := binary.LittleEndian
		had, is := raft.Index(le.Uint64(s.machine.state)), le.Uint64(s.machine.state[8:])
		if had != last || is != state {
			return fmt.Errorf("server %d has the state after command %d, want that after %d", s.id, had, last)
		}
	}
	return nil
}

func (s *server) send(to raft.NodeID, packet wire.Packet) {
	n := s.cluster
	n.inFlight = append(n.inFlight, envelope{s.id, to, wire.AppendPacket(nil, packet)})
}

// restoredMachine is a state machine that holds a backup's state as opaque bytes, and the values written since.
type restoredMachine struct {
	cluster *restoredCluster
	state   []byte
	added   []uint64
}

// Features implements host.Machine.
func (*restoredMachine) Features() host.Features { return host.Features{} }

// Apply implements host.Machine.
func (h *restoredMachine) Apply(batch []host.Entry) error {
	for i := range batch {
		value := binary.LittleEndian.Uint64(batch[i].Command)
		had := check.CheckerOf(h.cluster.w).WrittenAt(value)
		if had > 0 && had <= h.cluster.index || slices.Contains(h.added, value) {
			return fmt.Errorf("the write of %d is applied twice; the first time was at entry %d",
				record.WriteOf(value), had)
		}
		h.added = append(h.added, value)
	}
	return nil
}

// Snapshot implements host.Machine. A server that joins needs one.
func (h *restoredMachine) Snapshot() (func(io.Writer) error, error) {
	b := slices.Clone(h.state)
	for _, value := range h.added {
		b = binary.LittleEndian.AppendUint64(b, value)
	}
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}

// Restore implements host.Machine. The cluster's first restore is from the backup.
func (h *restoredMachine) Restore(from io.Reader) error {
	b, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	if h.cluster.stateBytes == 0 {
		h.cluster.stateBytes = len(b)
	}
	h.state = b[:h.cluster.stateBytes]
	for b = b[h.cluster.stateBytes:]; len(b) > 0; b = b[8:] {
		h.added = append(h.added, binary.LittleEndian.Uint64(b))
	}
	return nil
}
