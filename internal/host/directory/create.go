package directory

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// A new cluster can be bootstrapped with an initial state, usually a backup's. Each initial member gets a data
// directory with a snapshot of that state, as if all of them had applied it as their first entry.
//
// The members must start with the same state, and the handshake does not compare it. So the cluster ID is computed from
// the state: members with different states, or with none, belong to different clusters and reject each other
// (docs/adr/0012).
//
// A process that is killed halfway must not leave a directory that starts without the state. So the directory first
// gets an identity that is marked as restoring, which no member opens. The final identity is written last.

// BootstrapData is the bootstrap data of a member of a new cluster. It is the same on all initial members, except for
// ID.
type BootstrapData struct {
	Group raft.GroupID
	ID    raft.NodeID // this member's ID
	// ClusterID is the ID in the members' Config. The directory opens with it, although the cluster gets another ID.
	ClusterID uint64
	Members   raft.Configuration
	// Index is the last entry that the state reflects; the log continues after it. 1 by default.
	Index raft.Index
	// Term is the term of that entry; 1 by default. A Durable state machine may store it in its state.
	Term raft.Term
	// State writes what Machine.Restore reads. It is called exactly once, even after an error.
	State func(io.Writer) error
	// WithSessions is set if State writes the session table first. By default there are no sessions.
	WithSessions bool
	// Check, if set, verifies the state as it is read back. An error fails the bootstrap.
	Check func(io.Reader) error
	Rand  Rand
	// Install, if set, builds the files of a Durable state machine before State is called. If they are the sole copy,
	// the output of State is only hashed.
	Install func() (soleCopy bool, err error)

	small bool // State writes only the applied index: see writeMetadata
}

// ErrDataDirNotEmpty is wrapped by the error of Bootstrap for a directory that is not empty.
var ErrDataDirNotEmpty = datadir.ErrNotEmpty

// Bootstrap bootstraps dir as the data directory of a member with an initial state. dir must be new, empty, or left by
// an incomplete Bootstrap. After an error no member can start in it until Bootstrap has succeeded or it is emptied.
func Bootstrap(fsys vfs.FS, dir string, b BootstrapData) (Identity, error) {
	written := false
	state := b.State
	b.State = func(w io.Writer) error { written = true; return state(w) }
	id, err := b.bootstrap(fsys, dir)
	if !written { // it must still be called, because it may have something to release
		state(FailingWriter{err})
	}
	return id, err
}

func (b *BootstrapData) bootstrap(fsys vfs.FS, dir string) (Identity, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return Identity{}, errorf("balsa: create the data directory: %w", err)
	}
	//mutant:later 3 restore-locks-a-foreign-directory
	if err := checkEmpty(fsys, dir); err != nil { // before locking, which would create a file
		return Identity{}, err
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return Identity{}, err
	}
	defer lock.Close()
	if err := checkEmpty(fsys, dir); err != nil {
		return Identity{}, err
	}
	o := datadir.Manifest{
		Identity:    datadir.Identity{ClusterID: b.ClusterID, Member: b.ID, Incarnation: b.Rand.Uint64()},
		PreviousIDs: []uint64{b.ClusterID}, Restoring: true,
	}
	//mutant:later 2 restore-marked-after-its-files
	if err := o.Write(fsys, dir); err != nil {
		return Identity{}, errorf("balsa: restore into %s: %w", dir, err)
	}
	sum, err := b.fill(fsys, dir, o.Incarnation)
	if err != nil {
		return Identity{}, errorf("balsa: restore into %s: %w", dir, err)
	}
	//mutant:later 2 restore-complete-before-its-members
	if err := datadir.WriteInitialMembers(fsys, dir, b.Members); err != nil {
		return Identity{}, errorf("balsa: restore into %s: %w", dir, err)
	}
	o.ClusterID, o.Restoring = b.newID(sum, o.Incarnation), false
	if err := o.Write(fsys, dir); err != nil {
		return Identity{}, errorf("balsa: restore into %s: %w", dir, err)
	}
	return Identity(o.Identity), nil
}

// fill writes the state into a directory that is marked as restoring, and returns its hash.
func (b *BootstrapData) fill(fsys vfs.FS, dir string, incarnation uint64) (sum []byte, err error) {
	err = errors.Join(RemoveFiles(fsys, fspath.Join(dir, datadir.SnapshotsDir)),
		removeWAL(fsys, fspath.Join(dir, datadir.WALDir)))
	soleCopy := false
	if err == nil && b.Install != nil {
		soleCopy, err = b.Install()
	}
	if err != nil {
		return nil, err
	}
	if !soleCopy {
		return b.writeState(fsys, fspath.Join(dir, datadir.SnapshotsDir))
	}
	state := sha256.New()
	if err := b.State(state); err != nil {
		return nil, err
	}
	sum = state.Sum(nil)
	return sum, b.writeMetadata(fsys, dir, b.newID(sum, incarnation), incarnation)
}

// checkEmpty returns an error if the directory has anything that Bootstrap did not create.
func checkEmpty(fsys vfs.FS, dir string) error {
	switch o, err := datadir.ReadManifest(fsys, dir); {
	case errors.Is(err, datadir.ErrPartialRestore):
		return nil
	case err == nil:
		return errorf("balsa: %s is the data directory of member %x of cluster %x, and was not changed: %w",
			dir, uint64(o.Member), o.ClusterID, ErrDataDirNotEmpty)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	names, err := datadir.Contents(fsys, dir)
	if err != nil {
		return errorf("balsa: check that %s is empty: %w", dir, err)
	}
	if len(names) > 0 {
		return errorf("balsa: %s contains %q; use an empty directory: %w", dir, names[0], ErrDataDirNotEmpty)
	}
	return nil
}

// removeWAL removes the WAL of an earlier Bootstrap. If a crash brought it back, it would be rejected as another
// member's.
func removeWAL(fsys vfs.FS, dir string) error {
	if _, err := fsys.List(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(RemoveFiles(fsys, dir), fsys.SyncDir(dir))
}

// RemoveFiles deletes Balsa's files in a directory, if it exists. It may be a mount point, whose lost+found stays.
func RemoveFiles(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if name != datadir.LostAndFound && !datadir.IsForeign(dir, name) {
			err = errors.Join(err, fsys.Remove(fspath.Join(dir, name)))
		}
	}
	return err
}

func (b *BootstrapData) writeState(fsys vfs.FS, dir string) (sum []byte, err error) {
	store, err := snapshot.Open(fsys, dir, snapshot.Options{ClusterID: b.ClusterID})
	if err != nil {
		return nil, err
	}
	return WriteSnapshot(b, store)
}

// WriteSnapshot writes the snapshot, reads it back, and returns the hash of the state.
func WriteSnapshot(b *BootstrapData, store *snapshot.Store) (sum []byte, err error) {
	m := snapshot.Meta{
		Group: b.Group, Index: b.index(), Term: max(b.Term, 1),
		Configuration: raft.AppendConfiguration(nil, b.Members), Small: b.small,
	}
	w, err := store.Create(m)
	if err != nil {
		return nil, err
	}
	defer w.Abort()
	state := sha256.New()
	write := func(w io.Writer) error { return b.State(io.MultiWriter(w, state)) }
	if !b.WithSessions {
		sessions := session.NewTable()
		write = WithSessions(sessions.Pin(), write)
	}
	if err := write(w); err != nil {
		return nil, err
	}
	if err := w.Commit(); err != nil {
		return nil, err
	}
	r, err := store.Read(m)
	if err != nil {
		return nil, err
	}
	return state.Sum(nil), errors.Join(b.check(r), r.Close())
}

// check reads the snapshot to its end, where its last checksum is.
func (b *BootstrapData) check(r io.Reader) error {
	table, err := session.Read(r)
	if err == nil {
		_, err = session.Decode(table)
	}
	if err != nil {
		return err
	}
	if b.Check != nil {
		if err := b.Check(r); err != nil {
			return err
		}
	}
	_, err = io.Copy(io.Discard, r)
	return err
}

func (b *BootstrapData) index() raft.Index { return max(b.Index, 1) }

// newID computes the cluster ID from everything that the members must agree on. A single member's cluster gets a random
// ID, so that a backup that is restored twice makes two clusters.
func (b *BootstrapData) newID(stateSum []byte, incarnation uint64) uint64 {
	all := binary.LittleEndian.AppendUint64(stateSum, b.ClusterID)
	all = binary.LittleEndian.AppendUint64(all, uint64(b.index()))
	if b.Term > 1 { // older releases, which have no Term, computed the ID without it
		all = binary.LittleEndian.AppendUint64(all, uint64(b.Term))
	}
	if len(b.Members.Members) == 1 {
		all = binary.LittleEndian.AppendUint64(all, incarnation)
	}
	sum := sha256.Sum256(raft.AppendConfiguration(all, b.Members))
	return binary.LittleEndian.Uint64(sum[:]) | 1 // zero means no cluster
}

// Adopt prepares an empty directory for a member of a cluster that another system has run so far, and that keeps its
// ClusterID. With an Index, the member's state machine has KeepsAlone, and already has the state after that entry;
// State is not called. Without one, the member has no state. It votes, but does not campaign until a leader has sent it
// the state.
//
// Unlike with Bootstrap, nothing detects members that start from different states. The caller must give an Index to at
// most one member of the cluster, and use the directory only after Adopt has succeeded.
func Adopt(fsys vfs.FS, dir string, b BootstrapData) error {
	if err := b.adopt(fsys, dir); err != nil {
		return errorf("balsa: create the data directory %s: %w", dir, err)
	}
	return nil
}

func (b *BootstrapData) adopt(fsys vfs.FS, dir string) error {
	if err := errors.Join(fsys.MkdirAll(dir), checkEmpty(fsys, dir)); err != nil {
		return err
	}
	id := datadir.Identity{ClusterID: b.ClusterID, Member: b.ID, Incarnation: b.Rand.Uint64() | 1}
	if _, err := datadir.Open(fsys, dir, id); err != nil {
		return err
	}
	if err := datadir.WriteInitialMembers(fsys, dir, b.Members); err != nil {
		return err
	}
	if b.Index == 0 {
		// Without a lost log position, two such members would elect each other, and start a cluster without the state.
		lost := Tombstone{HardState: raft.HardState{CurrentTerm: 1}, Former: raft.Former{LastIndex: 1, LastTerm: 1}}
		removed := fspath.Join(dir, datadir.RemovedDir)
		return errors.Join(fsys.MkdirAll(removed), lost.Write(fsys, removed, RejoinedName(b.Group)))
	}
	return b.writeMetadata(fsys, dir, b.ClusterID, id.Incarnation)
}

// writeMetadata writes the snapshot and the WAL of a member whose state machine has the sole copy of the state.
func (b BootstrapData) writeMetadata(fsys vfs.FS, dir string, cluster, incarnation uint64) error {
	at := Position{b.index(), max(b.Term, 1)}
	b.ClusterID, b.State, b.Check, b.WithSessions, b.small = cluster, at.Write, nil, false, true
	if _, err := b.writeState(fsys, fspath.Join(dir, datadir.SnapshotsDir)); err != nil {
		return err
	}
	// Recovery rejects a metadata-only snapshot that the log does not continue from.
	options := wal.Options{ID: incarnation, Summary: fspath.Join(dir, datadir.SummaryName)}
	log, err := wal.Open(fsys, fspath.Join(dir, datadir.WALDir), options)
	if err != nil {
		return err
	}
	err = log.Append([]wal.Save{{
		Group: b.Group, HardState: raft.HardState{CurrentTerm: at.Term}, First: at.Index + 1, BaseTerm: at.Term,
		Reset: true,
	}})
	return errors.Join(err, log.Close())
}

// Succeed sets the cluster ID of a directory that Bootstrap has just created, and records its previous cluster IDs.
func Succeed(fsys vfs.FS, dir string, previous []uint64, cluster uint64) error {
	return WithDir(fsys, dir, func(o datadir.Manifest) error {
		newest := previous[max(0, len(previous)+1-datadir.PreviousIDsMax):]
		o.PreviousIDs, o.ClusterID = append(o.PreviousIDs, newest...), cluster
		return o.Write(fsys, dir)
	})
}

// Rand is a host's source of randomness. *rand.Rand of math/rand/v2 satisfies it. One goroutine at a time uses it.
type Rand interface {
	raft.Rand
	Uint64() uint64
}

// WithSessions returns a function that writes the session table, and then calls write.
func WithSessions(table session.Pinned, write func(io.Writer) error) func(io.Writer) error {
	return func(w io.Writer) error {
		if _, err := w.Write(table.Encode()); err != nil {
			// write must be called exactly once, or it would never release the state that it has pinned.
			return errors.Join(err, write(FailingWriter{err}))
		}
		return write(w)
	}
}

// FailingWriter lets a state machine release what it has pinned when there is nowhere to write it.
type FailingWriter struct{ Err error }

func (w FailingWriter) Write([]byte) (int, error) { return 0, w.Err }
