package balsa

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/transport"
)

// State is what a new cluster begins with: see RestoreFolder.
type State struct {
	// Write writes what StateMachine.Restore is to read. It is a function that StateMachine.Snapshot has returned,
	// or one that copies a backup. It is required, and called exactly once.
	Write func(io.Writer) error
	// Check, if it is set, reads from the folder what Write has written. If it returns an error, RestoreFolder
	// fails, and the member cannot start with this state.
	Check func(io.Reader) error
	// Index is the index of the entry that the state belongs to; the log goes on after it. Zero is 1. It matters
	// to machines that keep the indexes of entries, and to clients that keep sessions. For those, give the last
	// index that was in use, Folder.LastIndex: then no index is used a second time.
	Index Index
	// Term is that entry's, Folder.LastTerm. Zero is 1. Index and Term matter to a Durable machine that is no
	// RestorerAt: it has its place in its state, and that must not be ahead of the log.
	Term Term
}

// ErrFolderInUse is wrapped by the error of RestoreFolder if there is something in the folder. Name another
// folder, or empty this one.
var ErrFolderInUse = host.ErrFolderInUse

// RestoreFolder makes the data folder of a member of a new cluster that begins with a state: that of a backup, of
// a cluster that is gone, or of another program. After that, Open starts the member with the same Config.
//
//	err := balsa.RestoreFolder(config, balsa.State{Write: func(w io.Writer) error {
//		_, err := io.Copy(w, backup)
//		return err
//	}})
//
// There are two ways to begin a cluster of several members. Either call RestoreFolder for each of config.Members,
// on its own server, with the same Members, ClusterID and State, byte by byte. Or call it for one member that is
// the only one in Members, and let the others join (Config.Join).
//
// Members that were given different states are of different clusters, and so is a member that was given none: they
// refuse each other, and say why. A member of the cluster that the state is from is refused, too. But two clusters
// that begin with the same state and the same Members, if these are several, take each other for one cluster. Give
// the second one another ClusterID if the first may still run.
//
// The folder must be new or empty. If the call fails, or its process is killed, no member can start with the
// folder. Then call it again, or delete the folder. A Durable machine must not have a state of its own yet.
//
// Of config it reads Dir, FS, ID, ClusterID and Members.
func RestoreFolder(config Config, s State) error {
	b, err := config.beginning(s)
	if err != nil {
		if s.Write != nil {
			// Write may have to release something, so it is called in any case.
			s.Write(nowhere{err})
		}
		return err
	}
	_, err = host.Begin(config.withDefaults().FS, config.Dir, b)
	return err
}

func (c Config) beginning(s State) (host.Beginning, error) {
	switch {
	case s.Write == nil:
		return host.Beginning{}, errors.New("balsa: State.Write is nil: nothing would be restored")
	case c.Join != 0:
		return host.Beginning{}, errors.New("balsa: Config.Join is set: " +
			"who joins is sent the state, and who begins a new cluster needs Config.Members")
	}
	// All members are given the same addresses, so none of them can know better where it is reached.
	for _, m := range c.Members {
		if err := transport.CheckAdvertise(m.Address); err != nil {
			return host.Beginning{}, fmt.Errorf("balsa: nobody could reach member %x: set its address in "+
				"Config.Members: %w", uint64(m.ID), err)
		}
	}
	if err := c.withDefaults().validate(); err != nil {
		return host.Beginning{}, err
	}
	return host.Beginning{
		Group: soleGroup, ID: c.ID, ClusterID: c.Cluster(), Members: c.configuration(),
		Index: s.Index, Term: s.Term, State: s.Write, Check: s.Check, Rand: newRand(),
	}, nil
}

// nowhere takes a state that is not needed any more, and fails with err.
type nowhere struct{ err error }

func (w nowhere) Write([]byte) (int, error) { return 0, w.err }

// LoadFolder brings a state machine, which must be as new, to the state that the data folder of a stopped member
// holds: that of its newest snapshot and of all commands after it. It changes nothing in the folder. With it a
// program looks into a member's data, or makes a backup of it:
//
//	folder, err := balsa.LoadFolder(config, machine)
//	write, err := machine.Snapshot()
//	err = write(file)
//
// If the member's machine is a SoleKeeper, the folder may be without the state (Folder.StateElsewhere). Then the
// machine must have the state itself, and be given a copy of the member's files: LoadFolder executes all commands in
// the log, and a member could not start with that. Any other machine is refused with ErrStateElsewhere.
//
// The last commands may have an outcome that nobody knows: see Folder. LoadFolder fails as ReadFolder does, and
// rejects the data directory of a Host. Of config it reads Dir, FS and Progress.
func LoadFolder[C, R any](config Config, user StateMachine[C, R]) (Folder, error) {
	m, err := newMachine(user)
	if err != nil {
		return Folder{}, err
	}
	data, err := host.LoadFolder(config.withDefaults().FS, config.Dir, soleGroup, m.forHost(), config.Progress)
	if err != nil {
		return Folder{}, noFolder(config.Dir, err)
	}
	f, err := config.folder(data)
	if err == nil && f.Groups != nil {
		return Folder{}, fmt.Errorf("balsa: %s is the data directory of a host with many groups: "+
			"open it with OpenHost, and read a group by Join or Node.Backup", config.Dir)
	}
	return f, err
}
