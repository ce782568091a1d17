package host

import (
	"cmp"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// Long work for a group is interrupted once the group has stopped: the readers and writers of its snapshots fail, and a
// Machine may abandon its batch. The group stops first, so it serves no read from a partial state, takes no snapshot of
// one, and reports no failure. On disk an interruption leaves what a crash at the same point would.

// interrupted returns why long work for the group is to end now, or nil.
func (g *Group) interrupted() error {
	if !g.recovering {
		return g.Err()
	}
	if m, ok := g.machine.(interface{ JoinErr() error }); ok { // package balsa passes on its caller's context
		if err := m.JoinErr(); err != nil {
			return err
		}
	}
	return g.host.registry.err()
}

// interrupted returns an error if a group has stopped, or is leaving.
func (h *Host) interrupted(id raft.GroupID) error {
	if g := h.Group(id); g != nil {
		return g.Err()
	}
	return ErrLeft
}

// stopGroups stops all groups. It is called when the shard is not stepped any more.
func (h *Host) stopGroups() {
	// The shard may not have heard yet that one of its groups leaves, and that another one was joined.
	for _, groups := range [][]*Group{h.shard.groups, h.registry.all()} {
		for _, g := range groups {
			g.stop(ErrClosed)
		}
	}
}

// interruptibleReader reads until interrupted returns an error.
type interruptibleReader struct {
	from        io.Reader
	interrupted func() error
	err         error // of interrupted, once a Read has returned it
}

// Read implements io.Reader.
func (r *interruptibleReader) Read(b []byte) (int, error) {
	if r.err = cmp.Or(r.err, r.interrupted()); r.err != nil {
		return 0, r.err
	}
	return r.from.Read(b)
}

// verify is Store.Verify, but can be interrupted.
func (g *Group) verify(in *snapshot.Store, m snapshot.Meta) error {
	r, err := in.Read(m)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, &interruptibleReader{from: r, interrupted: g.interrupted})
	return errors.Join(err, r.Close())
}

// restoreState restores the state machine from its part of the snapshot m. If that is interrupted, the error says so,
// whatever the state machine has made of it.
func (g *Group) restoreState(state io.Reader, m snapshot.Meta) error {
	g.placed = false
	r := &interruptibleReader{from: state, interrupted: g.interrupted}
	err := restoreMachine(g.machine, r, m.Index, m.Term)
	if r.err != nil && err == nil && g.durable != nil {
		// It may have stored a partial state under the snapshot's index, and the next start would go on from that.
		g.host.logger.Warn("the state machine ignored a read error in Restore; restoring it again without interruption",
			"group", uint64(g.id), "index", uint64(m.Index))
		return errors.Join(r.err, g.restoreAgain(m))
	}
	return cmp.Or(r.err, err)
}

func (g *Group) restoreAgain(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return err
	}
	if _, err = ReadSessionTable(r); err == nil {
		err = restoreMachine(g.machine, r, m.Index, m.Term)
	}
	return errors.Join(err, r.Close())
}
