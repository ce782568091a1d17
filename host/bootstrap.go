package host

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/datadir"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs"
)

// A new cluster can begin with a state, mostly that of a backup. Each of its first members gets a data folder with
// a snapshot of that state, as if all of them had executed it as their first entry.
//
// The members must begin with the same state, and nobody compares it when they meet. So the cluster's id is
// computed from the state. Members that were given different states belong to different clusters, and never talk.
// A member that was given no state, and begins with an empty folder, belongs to yet another one (docs/adr/0012).
//
// A process that is killed halfway must not leave a folder that starts without the state. So the folder first gets
// an identity that says that it is not finished, and no member opens it. The identity that it keeps is written
// last.

// Beginning is what a member of a new cluster begins with. All its first members need the same, but for ID.
type Beginning struct {
	Group raft.GroupID
	ID    raft.NodeID // this member's
	// ClusterID is the id in the members' Config. The folder opens with it, although the cluster gets another id.
	ClusterID uint64
	Members   raft.Configuration
	// Index is the last entry that the state reflects; the log goes on after it. 1 by default.
	Index raft.Index
	// Term is that entry's; 1 by default. A Durable machine may have it in its state.
	Term raft.Term
	// State writes what Machine.Restore reads. It is called exactly once, whatever happens.
	State func(io.Writer) error
	// WithSessions says that State writes the table of sessions first. By default there are no sessions.
	WithSessions bool
	// Check, if it is set, reads what was written, and says whether the member may begin with it.
	Check func(io.Reader) error
	Rand  Rand
}

// ErrFolderInUse is wrapped by the error of Begin for a folder that holds something.
var ErrFolderInUse = errors.New("the directory is not empty")

// Begin makes dir the data folder of a member that begins with a state. The folder is new or empty, or one that Begin
// has not finished. After an error nobody can start it, until Begin has succeeded or the folder is emptied.
func Begin(fsys vfs.FS, dir string, b Beginning) (Identity, error) {
	written := false
	state := b.State
	b.State = func(w io.Writer) error { written = true; return state(w) }
	id, err := b.begin(fsys, dir)
	if !written { // it must be called all the same, because it may have something to release
		state(failingWriter{err})
	}
	return id, err
}

func (b *Beginning) begin(fsys vfs.FS, dir string) (Identity, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return Identity{}, fmt.Errorf("balsa: create the data directory: %w", err)
	}
	if err := checkEmpty(fsys, dir); err != nil { // locking would make a file
		return Identity{}, err
	}
	lock, err := lockFolder(fsys, dir)
	if err != nil {
		return Identity{}, err
	}
	defer lock.Close()
	if err := checkEmpty(fsys, dir); err != nil {
		return Identity{}, err
	}
	o := datadir.Manifest{
		Identity: datadir.Identity{ClusterID: b.ClusterID, Member: b.ID, Incarnation: b.Rand.Uint64()},
		Former:   []uint64{b.ClusterID}, Restoring: true,
	}
	if err := o.Write(fsys, dir); err != nil {
		return Identity{}, fmt.Errorf("balsa: restore into %s: %w", dir, err)
	}
	if err := removeSnapshots(fsys, path.Join(dir, "snapshots")); err != nil {
		return Identity{}, fmt.Errorf("balsa: restore into %s: %w", dir, err)
	}
	sum, err := b.writeState(fsys, path.Join(dir, "snapshots"))
	if err != nil {
		return Identity{}, fmt.Errorf("balsa: restore into %s: %w", dir, err)
	}
	if err := datadir.WriteFounders(fsys, dir, b.Members); err != nil {
		return Identity{}, fmt.Errorf("balsa: restore into %s: %w", dir, err)
	}
	o.ClusterID, o.Restoring = b.newID(sum, o.Incarnation), false
	if err := o.Write(fsys, dir); err != nil {
		return Identity{}, fmt.Errorf("balsa: restore into %s: %w", dir, err)
	}
	return Identity(o.Identity), nil
}

// checkEmpty returns an error if there is anything in the folder that Begin has not made.
func checkEmpty(fsys vfs.FS, dir string) error {
	switch o, err := datadir.ReadManifest(fsys, dir); {
	case errors.Is(err, datadir.ErrPartialRestore):
		return nil
	case err == nil:
		return fmt.Errorf("balsa: %s is the data directory of member %x of cluster %x, and was not changed: %w",
			dir, uint64(o.Member), o.ClusterID, ErrFolderInUse)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	names, err := fsys.List(dir)
	if err != nil {
		return fmt.Errorf("balsa: list %s: %w", dir, err)
	}
	// The first two are of a Begin that ended before it wrote anything; the third is on every new disk.
	mayBe := []string{"lock", datadir.IdentityName + ".new", "lost+found"}
	if i := slices.IndexFunc(names, func(name string) bool { return !slices.Contains(mayBe, name) }); i >= 0 {
		return fmt.Errorf("balsa: %s contains %q; use an empty directory: %w", dir, names[i], ErrFolderInUse)
	}
	return nil
}

// removeSnapshots removes what an earlier Begin has written, whole or not.
func removeSnapshots(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		err = errors.Join(err, fsys.Remove(path.Join(dir, name)))
	}
	return err
}

func (b *Beginning) writeState(fsys vfs.FS, dir string) (sum []byte, err error) {
	store, err := snapshot.Open(fsys, dir, snapshot.Options{ClusterID: b.ClusterID})
	if err != nil {
		return nil, err
	}
	return b.writeTo(store)
}

// writeTo writes the snapshot, reads it back, and returns the hash of the state.
func (b *Beginning) writeTo(store *snapshot.Store) (sum []byte, err error) {
	m := snapshot.Meta{
		Group: b.Group, Index: b.index(), Term: max(b.Term, 1),
		Configuration: raft.AppendConfiguration(nil, b.Members),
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
		write = withSessions(sessions.Pin(), write)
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
func (b *Beginning) check(r io.Reader) error {
	table, err := ReadSessionTable(r)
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

func (b *Beginning) index() raft.Index { return max(b.Index, 1) }

// newID computes the cluster's id from everything that its members must agree on. A member that begins alone has
// nobody to agree with. Its cluster's id is as good as random, so that a backup that is restored twice makes two
// clusters.
func (b *Beginning) newID(stateSum []byte, incarnation uint64) uint64 {
	all := binary.LittleEndian.AppendUint64(stateSum, b.ClusterID)
	all = binary.LittleEndian.AppendUint64(all, uint64(b.index()))
	if b.Term > 1 { // releases that know no Term have computed the id without it
		all = binary.LittleEndian.AppendUint64(all, uint64(b.Term))
	}
	if len(b.Members.Members) == 1 {
		all = binary.LittleEndian.AppendUint64(all, incarnation)
	}
	sum := sha256.Sum256(raft.AppendConfiguration(all, b.Members))
	return binary.LittleEndian.Uint64(sum[:]) | 1 // zero is no cluster
}
