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

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wire"
)

// BeginWithBackup asks, if the operator has a backup: what if a new cluster were bootstrapped from it now?
//
// One or three servers bootstrap from the backup, in spite of crashes, and one more joins them. All must have the state
// that the run had at the backup's entry. Then clients propose commands of their sessions once more. What is in the
// backup must not be applied again. The run itself does not notice.
func BeginWithBackup(w *cluster.World) {
	b := operator.Backups.Of(w)
	if b.Bytes == nil {
		return
	}
	n := &newCluster{w: w, rand: w.Stream(plan.OfBackups, 1, 0), backup: b.Bytes, index: b.Index}
	if err := n.live(); err != nil {
		w.Fail("Backup", "a new cluster begins with the backup that n%d wrote of entry %d: %v", b.Of, b.Index, err)
		return
	}
	w.Report.Restored++
}

// newCluster is a cluster that is bootstrapped from a backup. Nothing goes wrong any more once it runs.
type newCluster struct {
	w      *cluster.World
	rand   *rand.Rand
	backup []byte
	index  raft.Index

	founders   raft.Configuration
	servers    []*server
	letters    []letter
	now        time.Duration
	stateBytes int // of the backup's state machine
}

type letter struct {
	from, to raft.NodeID
	bytes    []byte
}

// server is a member of a newCluster.
type server struct {
	of    *newCluster
	id    raft.NodeID
	fs    *memfs.FS
	host  *host.Host
	group *host.Group
	heir  heir
}

func (n *newCluster) live() error {
	n.founders = raft.NewConfiguration(1)
	if n.rand.IntN(2) == 0 {
		n.founders = raft.NewConfiguration(1, 2, 3)
	}
	defer func() {
		for _, s := range n.servers {
			s.host.Close()
		}
	}()
	for _, m := range n.founders.Members {
		s := &server{of: n, id: m.ID, fs: memfs.New()}
		for range n.rand.IntN(4) {
			s.crash()
		}
		if _, err := host.ReadIdentity(s.fs, cluster.DataDir); err != nil {
			if err := s.restore(); err != nil {
				return fmt.Errorf("it cannot be restored: %w", err)
			}
		}
		if err := n.add(s, n.founders); err != nil {
			return err
		}
	}
	leader, err := n.leader()
	if err != nil {
		return err
	}
	joins := &server{of: n, id: raft.NodeID(len(n.servers) + 1), fs: memfs.New()}
	if err := n.add(joins, raft.Configuration{}); err != nil {
		return err
	}
	ids := append(n.founders.Voters(), joins.id)
	change := leader.group.ChangeMembers(raft.Change{
		ID: 1, Base: host.FirstBase, Members: raft.NewConfiguration(ids...).Members,
	})
	if err := n.await("a server to join", change.Done()); err != nil {
		return err
	}
	if err := change.Err(); err != nil {
		return fmt.Errorf("no server can join: %w", err)
	}
	if err := n.proposeAgain(); err != nil {
		return err
	}
	return n.compare()
}

// restore makes the server's directory from the backup.
func (s *server) restore() error {
	_, _, err := host.Restore(s.fs, cluster.DataDir, host.Beginning{
		Group: cluster.Group, ID: s.id, ClusterID: cluster.ClusterID, Members: s.of.founders,
		Rand: rand.New(rand.NewPCG(s.of.rand.Uint64(), 0)),
	}, bytes.NewReader(s.of.backup))
	return err
}

// crash lets the server be restored, or start, up to some operation of its disk.
func (s *server) crash() {
	r := s.of.rand
	fault := &memfs.Fault{N: 1 + r.IntN(60), Err: memfs.ErrCrashed, Final: true}
	s.fs.SetHook(fault.Hook)
	if _, err := host.ReadIdentity(s.fs, cluster.DataDir); err != nil {
		s.restore()
	} else if s.open(s.of.founders) == nil {
		for t := range time.Duration(10) {
			s.work(t * plan.Tick)
		}
		s.host.Close()
		s.of.letters = nil
	}
	if s.fs.SetHook(nil); r.IntN(2) == 0 {
		s.fs = s.fs.KillClone()
		return
	}
	s.fs = s.fs.CrashClone(memfs.CrashConfig{Probability: r.Float64(), Rand: r})
}

func (n *newCluster) add(s *server, c raft.Configuration) error {
	if err := s.open(c); err != nil {
		return fmt.Errorf("server %d does not start: %w", s.id, err)
	}
	n.servers = append(n.servers, s)
	return nil
}

func (s *server) open(c raft.Configuration) error {
	id := uint64(cluster.ClusterID)
	if len(c.Members) == 0 { // it joins, and is told the new cluster's id
		id = s.of.servers[0].host.Identity().ClusterID
	}
	h, err := host.Open(host.Config{
		FS: s.fs, Dir: cluster.DataDir, ID: s.id, ClusterID: id, Tick: plan.Tick, Epoch: 1,
		Rand: rand.New(rand.NewPCG(s.of.rand.Uint64(), 0)),
	})
	if err != nil {
		return err
	}
	config := s.of.w.Knobs.Raft
	config.Configuration = c
	s.heir = heir{of: s.of}
	if s.group, err = h.Join(cluster.Group, config, &s.heir); err != nil {
		return errors.Join(err, h.Close())
	}
	s.host = h
	h.Connect(post{s})
	return nil
}

// work lets the server's parts work at a moment, until they have nothing to do.
func (s *server) work(now time.Duration) {
	s.host.Step(host.PartShard, now)
	s.host.Step(host.PartSender, now)
	for again := true; again; {
		again = false
		for p := host.PartShard; p < host.PartCount; p++ {
			if !s.host.Idle(p) { // the rest is always idle
				s.host.Step(p, now)
				again = true
			}
		}
	}
}

// await lets time pass until a call has ended.
func (n *newCluster) await(what string, done <-chan struct{}) error {
	return n.until(what, func() bool { return cluster.IsClosed(done) })
}

func (n *newCluster) until(what string, done func() bool) error {
	for end := n.now + cluster.RecoveryMax; !done(); n.now += plan.Tick {
		if n.now > end {
			return fmt.Errorf("it waits for %s: %v", what, n.servers[0].group.Status())
		}
		for _, s := range n.servers {
			s.work(n.now)
			if err := errors.Join(s.host.Err(), s.group.Err()); err != nil {
				return fmt.Errorf("server %d stops: %w", s.id, err)
			}
		}
		arrive := n.letters
		n.letters = nil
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
				return fmt.Errorf("server %d refuses server %d: %w", l.to, l.from, err)
			}
			to.Receive(l.from, []wire.Packet{p})
		}
	}
	return nil
}

func (n *newCluster) leader() (leader *server, err error) {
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

// proposeAgain proposes commands of the run's sessions at any server, each twice.
func (n *newCluster) proposeAgain() error {
	all := ClientsOf(n.w).commands
	for range min(10, len(all)) {
		cmd, s := all[n.rand.IntN(len(all))], n.servers[n.rand.IntN(len(n.servers))]
		for range 2 {
			p := &host.Proposal{Data: cmd.data()}
			p.InSession(host.SessionCommand{Session: cmd.Session, Serial: cmd.serial, Wanted: cmd.lowest})
			if err := s.group.Propose(p); err != nil {
				return fmt.Errorf("server %d takes no commands: %w", s.id, err)
			}
			if err := n.await("a command", p.Done()); err != nil {
				return err
			}
			at, err := s.group.Outcome(p)
			had := check.CheckerOf(n.w).WrittenAt(cmd.Value)
			if isIn := had > 0 && had <= n.index; isIn && err == nil && at != had {
				return fmt.Errorf("the write of %d is in the backup, at entry %d, and is now said to be at %d",
					record.WriteOf(cmd.Value), had, at)
			}
		}
	}
	return nil
}

// compare checks that all servers have the state of the backup's entry, and after it the same commands.
func (n *newCluster) compare() error {
	err := n.until("all to have the same", func() bool {
		return !slices.ContainsFunc(n.servers, func(s *server) bool {
			return s.heir.state == nil || !slices.Equal(s.heir.added, n.servers[0].heir.added)
		})
	})
	if err != nil {
		return err
	}
	last, state := check.CheckerOf(n.w).StateAt(n.index)
	for _, s := range n.servers {
		le := binary.LittleEndian
		had, is := raft.Index(le.Uint64(s.heir.state)), le.Uint64(s.heir.state[8:])
		if had != last || is != state {
			return fmt.Errorf("server %d has the state after command %d, and not that after %d", s.id, had, last)
		}
	}
	return nil
}

// post is a server's way to the others.
type post struct{ from *server }

// Send implements host.Transport.
func (p post) Send(to raft.NodeID, packet wire.Packet) {
	n := p.from.of
	n.letters = append(n.letters, letter{p.from.id, to, wire.AppendPacket(nil, packet)})
}

// SetPeer implements host.Transport.
func (post) SetPeer(raft.NodeID, string) {}

// Recheck implements host.Transport.
func (post) Recheck() {}

// heir is a state machine that has the state of a backup, whatever that is, and the values that were written since.
type heir struct {
	of    *newCluster
	state []byte
	added []uint64
}

// Apply implements host.Machine.
func (h *heir) Apply(batch []host.Entry) error {
	for i := range batch {
		value := binary.LittleEndian.Uint64(batch[i].Command)
		had := check.CheckerOf(h.of.w).WrittenAt(value)
		if had > 0 && had <= h.of.index || slices.Contains(h.added, value) {
			return fmt.Errorf("the write of %d is executed a second time; it was at entry %d",
				record.WriteOf(value), had)
		}
		h.added = append(h.added, value)
	}
	return nil
}

// Snapshot implements host.Machine. A server that joins needs one.
func (h *heir) Snapshot() (func(io.Writer) error, error) {
	b := slices.Clone(h.state)
	for _, value := range h.added {
		b = binary.LittleEndian.AppendUint64(b, value)
	}
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}

// Restore implements host.Machine. The first one of all is of the backup.
func (h *heir) Restore(from io.Reader) error {
	b, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	if h.of.stateBytes == 0 {
		h.of.stateBytes = len(b)
	}
	h.state = b[:h.of.stateBytes]
	for b = b[h.of.stateBytes:]; len(b) > 0; b = b[8:] {
		h.added = append(h.added, binary.LittleEndian.Uint64(b))
	}
	return nil
}
