package groups

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// machineKind says which of package host's interfaces a group's state machines implement.
type machineKind uint8

const (
	inMemory machineKind = iota
	durable
	keepsAlone
	keepsAloneAt // also has RestoreAt
)

func (k machineKind) String() string {
	return [...]string{"in-memory", "Durable", "SoleKeeper", "SoleKeeper and RestorerAt"}[k]
}

// state is a prefix of the group's history.
type state struct {
	count int // of commands
	index raft.Index
	term  raft.Term
}

// machineDisk is the storage of a durable state machine.
type machineDisk struct {
	synced   state
	unsynced []state // oldest first; a power cut keeps a prefix
}

func (d *machineDisk) current() state {
	if n := len(d.unsynced); n > 0 {
		return d.unsynced[n-1]
	}
	return d.synced
}

// keep makes the first n unsynced states durable, and drops the others.
func (d *machineDisk) keep(n int) {
	d.unsynced = d.unsynced[:n]
	*d = machineDisk{synced: d.current()}
}

// machine counts commands, and returns each one's position in the history as its result.
type machine struct {
	*replica
	state
	fails bool // the next Apply returns errInjected
}

var errInjected = errors.New("injected failure of the state machine")

// newMachine opens the replica's state machine.
func (p *replica) newMachine() host.Machine {
	m := &machine{replica: p, state: p.disk.current()}
	p.machine = m
	return m
}

// Apply implements host.Machine.
func (m *machine) Apply(batch []host.Entry) error {
	if m.fails {
		return errInjected
	}
	for i := range batch {
		e := &batch[i]
		m.state = state{m.count + 1, e.Index, e.Term}
		e.Digest = host.Digest{Version: 1, Sum: uint64(m.count)}
		m.checkApplied(m.state, decodeCommand(e.Command))
		if e.Proposal != nil {
			*e.Proposal.Owner.(*int) = m.count
		}
		if e.Response != nil {
			e.Response.Keep(binary.AppendUvarint(nil, uint64(m.count)))
		}
	}
	m.store()
	return nil
}

func (m *machine) store() {
	if m.kind != inMemory {
		m.disk.unsynced = append(m.disk.unsynced, m.state)
	}
	m.recordCount(m.count)
}

// Snapshot implements host.Machine.
func (m *machine) Snapshot() (func(io.Writer) error, error) {
	b := make([]byte, 16+m.w.Knobs.Padding*cluster.CommandBytes)
	binary.LittleEndian.PutUint64(b, uint64(m.id))
	binary.LittleEndian.PutUint64(b[8:], uint64(m.count))
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}, nil
}

// Restore implements host.Machine.
func (m *machine) Restore(r io.Reader) error { return m.restore(r, 0, 0) }

// restore takes the state from a snapshot. If i is not zero, the state machine reports that entry as applied.
func (m *machine) restore(r io.Reader, i raft.Index, t raft.Term) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	groupID, count := raft.GroupID(binary.LittleEndian.Uint64(b)), int(binary.LittleEndian.Uint64(b[8:]))
	if groupID != m.id || count < m.count {
		m.violates("Snapshot State", "it has %d commands, and is restored to %d of group %d", m.count, count, groupID)
		return nil
	}
	m.state = m.after(count)
	if i > 0 {
		m.index, m.term = i, t
	}
	m.logf("restored to %d commands", count)
	m.store()
	return nil
}

// Features implements host.Machine.
func (m *machine) Features() host.Features {
	f := host.Features{CommandVersion: func() uint32 { return m.maxVersion }}
	switch m.kind {
	case keepsAloneAt:
		f.RestoreAt = m.restore
		fallthrough
	case keepsAlone:
		f.KeepsAlone = func() (stateBytes int64, yes bool) { return 0, true }
		fallthrough
	case durable:
		f.Durable = m
	}
	return f
}

// Applied implements host.Durable.
func (m *machine) Applied() (raft.Index, raft.Term, error) { return m.index, m.term, nil }

// Sync implements host.Durable.
func (m *machine) Sync() error {
	m.disk.keep(len(m.disk.unsynced))
	return nil
}
