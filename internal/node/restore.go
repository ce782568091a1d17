package node

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
)

func Restore(config Config, r io.Reader) (Backup, error) {
	bootstrap, err := config.bootstrapParams(InitialState{Write: func(io.Writer) error { return nil }})
	if err != nil {
		return Backup{}, err
	}
	b, _, err := host.Restore(config.withDefaults().FS, config.Dir, bootstrap, r)
	if err != nil {
		return Backup{}, err
	}
	return backupOf(b), nil
}

func (h *Host) Restore(id GroupID, r io.Reader) (Backup, error) {
	if id == 0 || id > GroupIDMax {
		return Backup{}, fmt.Errorf("balsa: group ID %d is not within 1..%d", id, GroupIDMax)
	}
	if h.hosts.runtime.IsWaiting() {
		return Backup{}, errNotAdded
	}
	release, err := h.claim(id)
	if err != nil {
		return Backup{}, errorf("%w: group %d", host.ErrGroupExists, id)
	}
	defer release()
	if err := h.deleteEmpty(id); err != nil {
		return Backup{}, err
	}
	// The tag in the high bits can be random, because no other host bootstraps this group. That makes a collision with
	// another group that was given the same ID very unlikely.
	number := raft.GroupID(1+newRand().Uint64()%groupTags)<<groupIDBits | id
	b, err := h.hosts.runtime.Host.RestoreGroup(number, r)
	if err != nil {
		return Backup{}, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[id] = number
	return backupOf(b), nil
}

type InitialState struct {
	Write   func(io.Writer) error
	Check   func(io.Reader) error
	Index   Index
	Term    Term
	Install func() (soleCopy bool, err error)
}

func InitDataDir(config Config, s InitialState) error {
	b, err := config.bootstrapParams(s)
	if err != nil {
		if s.Write != nil {
			// Write may have to release something, so it is called in any case.
			s.Write(failingWriter{err})
		}
		return err
	}
	_, err = host.Bootstrap(config.withDefaults().FS, config.Dir, b)
	return err
}

func (c Config) bootstrapParams(s InitialState) (host.BootstrapData, error) {
	switch {
	case s.Write == nil:
		return host.BootstrapData{}, errors.New("balsa: InitialState.Write is nil: nothing would be restored")
	case c.Join == 0 && len(c.Members) == 0:
		return host.BootstrapData{}, errors.New("balsa: Config.Members is empty: " +
			"set it to the restored cluster's members")
	case c.Join == 0 && !c.isInitialMember():
		return host.BootstrapData{}, fmt.Errorf("balsa: Config.Members does not include this member, ID %x", c.ID)
	case c.Join != 0:
		return host.BootstrapData{}, errors.New("balsa: Config.Join is set: a restore bootstraps a new cluster, " +
			"which needs Config.Members; a member that joins receives the state from the leader")
	}
	// Every member is restored with the same addresses, so Config.Advertise cannot correct an unreachable one.
	for _, m := range c.Members {
		if err := transport.CheckAdvertise(m.Address); err != nil {
			return host.BootstrapData{}, errorf("balsa: the address of member %x is not reachable by peers: set it "+
				"in Config.Members: %w", uint64(m.ID), err)
		}
	}
	if err := c.withDefaults().validate(); err != nil {
		return host.BootstrapData{}, err
	}
	return host.BootstrapData{
		Group: process.SoleGroup, ID: c.ID, ClusterID: c.Cluster(), Members: c.configuration().WithLabels(c.labels()),
		Index: s.Index, Term: s.Term, State: s.Write, Check: s.Check, Install: s.Install, Rand: newRand(),
	}, nil
}

// failingWriter fails every write with err.
type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }
