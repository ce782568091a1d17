package directory

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

func (f DataDir) hasEntries() bool {
	for _, g := range f.Groups {
		if g.Log.Last > 0 {
			return true
		}
	}
	return false
}

// singleMemberSave returns the save that makes a member the only one of its group.
func (d GroupData) singleMemberSave(id Identity) wal.Save {
	self, _ := d.Configuration.Member(id.Member) // for its address and priority
	self.ID, self.Incarnation = id.Member, id.Incarnation
	self.Suffrage, self.Old, self.Target = raft.Voter, raft.NonMember, raft.Voter
	c := raft.Configuration{Members: []raft.Member{self}, Change: id.ClusterID}
	term := d.Log.HardState.CurrentTerm + 1
	entry := raft.Entry{
		Term: term, Index: d.Log.Last + 1, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, c),
	}
	return wal.Save{
		Group:     d.ID,
		HardState: raft.HardState{CurrentTerm: term, VotedFor: id.Member},
		First:     d.Log.First,
		BaseTerm:  d.Log.BaseTerm,
		Reset:     d.Log.Last < d.Log.First && d.Log.First > 1,
		Entries:   []raft.Entry{entry},
	}
}

// DataDir describes the contents of a data directory.
type DataDir struct {
	Identity
	PreviousIDs []uint64    // its previous cluster IDs, oldest first
	Groups      []GroupData // ascending by ID
	// WasForced is set by ForceNewCluster if the last start requested a new cluster too.
	WasForced bool
}

// GroupData describes one group in a data directory.
type GroupData struct {
	ID            raft.GroupID
	Log           raft.LogState // as the next start will find it; Former is set during a repair
	Snapshot      snapshot.Meta // the newest one; its Index is zero if there is none
	Configuration raft.ConfigurationAt
}

// LastTerm returns the term of the last entry.
func (d GroupData) LastTerm() raft.Term { return d.Log.LastTerm() }

// Incomplete returns an error that wraps ErrCorrupt if the log has lost entries, and nil otherwise.
func (d GroupData) Incomplete() error {
	if d.Log.IsOutgrown() {
		return nil
	}
	return errorf(`%w: the log of group %d is being repaired, and is missing entries after %d: start this member with `+
		`its peers, or keep what is readable with "balsa recover `+
		`plan"`, datadir.ErrCorrupt, datadir.PublicID(d.ID), d.Log.Last)
}

// ReadDataDir inspects the data directory dir, without modifying it. The error wraps vfs.ErrLocked if a process uses
// it, and fs.ErrNotExist if it is not a data directory. Corrupt or missing files cause the same error as at a start.
// visit, unless it is nil, gets the open WAL.
func ReadDataDir(fsys vfs.FS, dir string, visit func(*wal.Reader)) (f DataDir, err error) {
	err = WithDir(fsys, dir, func(o datadir.Manifest) error {
		f, err = readDir(fsys, dir, o, visit)
		return err
	})
	return f, err
}

// WithDir locks dir, if it is a data directory, and calls do.
func WithDir(fsys vfs.FS, dir string, do func(datadir.Manifest) error) error {
	//mutant:later 3 read-locks-a-foreign-directory
	if _, err := datadir.ReadManifest(fsys, dir); err != nil { // before locking, which would create a file in dir
		return err
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	o, err := datadir.ReadManifest(fsys, dir)
	if err != nil {
		return err
	}
	return do(o)
}

// Stored is the WAL and the snapshots of a locked data directory.
type Stored struct {
	Fsys      vfs.FS
	Dir       string
	Log       *wal.Reader // the caller of OpenStored closes it
	Snapshots *snapshot.Store
}

func OpenStored(fsys vfs.FS, dir string, o datadir.Manifest, recovering func(done, total int64)) (Stored, error) {
	if summary, err := UnfinishedRebuild(fsys, dir); err != nil {
		return Stored{}, err
	} else if summary != "" {
		return Stored{}, errorf("%w: the WAL repair in %s was interrupted: start the member", datadir.ErrCorrupt, dir)
	}
	if missing, err := datadir.LacksWAL(fsys, dir, o.Incarnation); err != nil {
		return Stored{}, err
	} else if missing { // without a summary, it would read as an empty log
		return Stored{}, MarkCorrupt(MissingWAL(dir))
	}
	log, err := wal.Read(fsys, fspath.Join(dir, datadir.WALDir), wal.Options{
		ID: o.Incarnation, Recovering: recovering, Summary: fspath.Join(dir, datadir.SummaryName),
	})
	if err != nil {
		return Stored{}, MarkCorrupt(err)
	}
	options := snapshot.Options{ClusterID: o.ClusterID, PreviousIDs: o.PreviousIDs}
	snapshots, err := snapshot.Look(fsys, fspath.Join(dir, datadir.SnapshotsDir), options)
	if err != nil {
		return Stored{}, errors.Join(err, log.Close())
	}
	return Stored{fsys, dir, log, snapshots}, nil
}

// MissingWAL is the error for a data directory that had a WAL, and has no segments.
func MissingWAL(dir string) error {
	return errorf("%w: %s has no segments (%w)", wal.ErrCorrupt, fspath.Join(dir, datadir.WALDir),
		remedy.Do(remedy.MountVolume, "if its volume is not mounted, mount it").Err())
}

// readDir reads a locked data directory.
func readDir(fsys vfs.FS, dir string, o datadir.Manifest, visit func(*wal.Reader)) (DataDir, error) {
	f := DataDir{Identity: Identity(o.Identity), PreviousIDs: o.PreviousIDs}
	c, err := OpenStored(fsys, dir, o, nil)
	if err != nil {
		return f, err
	}
	defer c.Log.Close()
	if visit != nil {
		visit(c.Log)
	}
	return f, c.ReadGroups(&f)
}

// ReadGroups adds the groups to f.
func (c Stored) ReadGroups(f *DataDir) error {
	log, snapshots := c.Log, c.Snapshots
	ids, err := StoredGroups(log, snapshots)
	if err != nil {
		return err
	}
	for _, g := range slices.DeleteFunc(log.Groups(), IsInitialMembers) { // also those that have only a vote
		ids = append(ids, g.Group)
	}
	removed, rejoined, err := ReadRemoved(c.Fsys, c.Dir)
	if err != nil {
		return err
	}
	repairing := map[raft.GroupID]Tombstone{}
	for _, id := range rejoined {
		if r, err := ReadTombstone(c.Fsys, fspath.Join(c.Dir, datadir.RemovedDir), RejoinedName(id)); err != nil {
			return err
		} else if r.Repair {
			ids, repairing[id] = append(ids, id), r
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if _, gone := slices.BinarySearch(removed, id); gone {
			continue // leftovers of a removal that a crash interrupted
		}
		d, err := readGroup(c.Dir, id, log, snapshots)
		// The initial members are outdated for a group that had a log here before.
		if _, back := slices.BinarySearch(rejoined, id); err == nil && !back && len(d.Configuration.Members) == 0 {
			d.Configuration.Configuration, _, err = ReadInitialMembers(log, id)
		}
		if err != nil {
			return err
		}
		d.Log.Former = repairing[id].Former
		if d.Log.IsOutgrown() {
			d.Log.Former = raft.Former{}
		}
		d.Log.HardState = cmp.Or(d.Log.HardState, repairing[id].HardState)
		f.Groups = append(f.Groups, d)
	}
	return c.addHostsGroup(f)
}

// addHostsGroup gives the group of all hosts of balsa.OpenHost its initial members, if other groups have started before
// it. ForceNewCluster would otherwise leave the lost hosts in it, and no host could ever be added.
func (c Stored) addHostsGroup(f *DataDir) error {
	const hosts, marked raft.GroupID = math.MaxUint64, 1 << 48
	if !slices.ContainsFunc(f.Groups, func(d GroupData) bool { return d.ID >= marked }) {
		return nil
	}
	content, err := datadir.InitialMembersFile.ReadContent(c.Fsys, c.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if f.Groups[len(f.Groups)-1].ID != hosts {
		f.Groups = append(f.Groups, GroupData{ID: hosts, Log: raft.LogState{First: 1}})
	}
	if d := &f.Groups[len(f.Groups)-1]; err == nil && len(d.Configuration.Members) == 0 {
		d.Configuration.Configuration, err = datadir.DecodeInitialMembers(content)
	}
	if err != nil {
		return datadir.InitialMembersFile.WrapError(c.Dir, err)
	}
	return nil
}

// readGroup combines a group's log and newest snapshot, as host's applierGroup.recover does.
func readGroup(dir string, id raft.GroupID, log recoveredLog, snapshots *snapshot.Store) (GroupData, error) {
	d := GroupData{ID: id, Log: LogState(log.Group(id))}
	newest, ok, err := snapshots.Latest(id)
	if err == nil {
		err = CheckGap(dir, d.Log, newest, ok)
	}
	if err != nil {
		return d, err
	}
	if ok {
		if !Holds(d.Log, newest) {
			d.Log = ResetTo(d.Log, newest)
		}
		base, err := raft.DecodeConfiguration(newest.Configuration)
		if err != nil {
			return d, errorf("balsa: %s: the snapshot at %d: %w", dir, newest.Index, err)
		}
		d.Log.Applied, d.Snapshot = newest.Index, newest
		d.Log.Base = raft.ConfigurationAt{Index: newest.Index, Configuration: base}
	}
	if err := FindConfigurations(log, dir, id, &d.Log); err != nil {
		return d, err
	}
	d.Configuration = d.Log.Base
	if n := len(d.Log.Configurations); n > 0 {
		d.Configuration = d.Log.Configurations[n-1]
	}
	return d, nil
}

// Identity names the cluster and the member that a data directory belongs to. It is written when the directory is
// created, and changes only with ForceNewCluster. See also Host.Bind.
type Identity struct {
	ClusterID uint64
	Member    raft.NodeID
	// Incarnation is a random number, drawn when the directory is created. It distinguishes a directory that was wiped
	// from the old one with the same member ID.
	Incarnation uint64
}

// Checkpoints returns the directory of received checkpoints.
func (c Stored) Checkpoints() checkpoint.Dir {
	return checkpoint.Dir{FS: c.Fsys, Path: fspath.Join(c.Dir, datadir.SnapshotsDir)}
}
