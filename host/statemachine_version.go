package host

import (
	"fmt"

	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/raft"
)

// The commands of a machine can change over the years. Those that its first program knew are of version 1. Before the
// first command of a later version, an entry says in the log that there will be such commands. It is part of the table
// of sessions, and so of every snapshot.
//
// A member whose machine does not know the version stops at that entry, and does not start with such a snapshot. So it
// never has to make something of commands that it does not understand, and cannot come to differ from the others.

// Versioned is a Machine whose commands have changed. All others know version 1.
type Versioned interface {
	// CommandVersion is the newest version of commands that the machine knows.
	CommandVersion() uint32
}

// SetCommandVersion makes p the entry after which commands of a version may follow. The caller must have made sure that
// every member knows that version.
func (p *Proposal) SetCommandVersion(v uint32) {
	p.Data, p.session = session.EncodeVersion(v), &sessionProposal{}
}

// CommandVersion returns the newest version of commands that there can be in the log, as far as this member has
// executed it.
func (g *Group) CommandVersion() uint32 { return max(1, g.commandVersion.Load()) }

// takeVersion takes in that the table has changed. It fails if there can be commands that the machine does not know.
func (g *Group) takeVersion(i raft.Index) error {
	if err := knows(g.machine, g.sessions.Version(), i); err != nil {
		return err
	}
	g.commandVersion.Store(g.sessions.Version())
	return nil
}

func knownVersion(m Machine) uint32 {
	if v, ok := m.(Versioned); ok {
		return v.CommandVersion()
	}
	return 1
}

// knows returns an error unless a machine knows the commands of a version, which the cluster uses from entry i on.
func knows(m Machine, version uint32, i raft.Index) error {
	known := knownVersion(m)
	if version <= known {
		return nil
	}
	return fmt.Errorf("at entry %d the cluster uses commands of version %d, and this binary supports version %d: "+
		"start this member with the newer binary", i, version, known)
}
