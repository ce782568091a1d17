package host

import (
	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// An application's commands change over time. The original ones are version 1. Before the first command of a later
// version, a log entry announces that version. It is stored in the session table, and so in every snapshot.
//
// A member whose state machine does not support the version stops at that entry, and does not start from such a
// snapshot. So it never applies a command that it does not understand, and cannot diverge.

// SetCommandVersion makes p the entry after which commands of a version may follow. The caller must have made sure that
// every member knows that version.
func (p *Proposal) SetCommandVersion(v uint32) {
	p.Data, p.session = session.EncodeVersion(v), &sessionProposal{}
}

// CommandVersion returns the newest command version that the log has announced, as far as this member has applied it.
func (g *Group) CommandVersion() uint32 { return max(1, g.commandVersion.Load()) }

func (m *stateMachine) supportedVersion() uint32 {
	if m.features.CommandVersion != nil {
		return m.features.CommandVersion()
	}
	return 1
}

// checkVersion returns an error unless the state machine supports a version that the cluster uses from index i.
func (m *stateMachine) checkVersion(version uint32, i raft.Index) error {
	supported := m.supportedVersion()
	//mutant:true unknown-command-version-applied
	if version <= supported {
		return nil
	}
	return errorf("at entry %d the cluster uses commands of version %d, and this binary supports version %d: %w",
		i, version, supported, hosterr.ErrOldBinary)
}
