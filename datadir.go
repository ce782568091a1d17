package balsa

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// ErrLocked is wrapped by the errors of calls that need a data directory which a running process has locked. Stop that
// process first.
var ErrLocked = vfs.ErrLocked

// ErrFenced is wrapped by the errors of Open and Node.Err if "balsa recover apply" has replaced this member's cluster.
// Move the data directory aside, and join the new cluster with an empty one.
var ErrFenced = host.ErrFenced

// Folder describes the contents of a data directory. After a loss of quorum, an operator uses it to choose the
// surviving member for ForceNewCluster.
type Folder struct {
	Dir     string
	Cluster uint64 // the cluster that owns the directory, as in Status.Cluster
	// Former are the clusters that the directory belonged to before, oldest first. Each ForceNewCluster adds one.
	Former []uint64
	Member NodeID
	// Members is the last configuration in the log, committed or not. Learner and Promoting are as in Status.
	Members []Member

	// LastTerm and LastIndex are those of the last entry. The most up-to-date survivor has the highest LastTerm and,
	// among those, the highest LastIndex.
	LastTerm  Term
	LastIndex Index
	// SnapshotTerm and SnapshotIndex are those of the newest snapshot, or zero. Everything in a snapshot is committed.
	// The directory does not record which of the later entries are.
	SnapshotTerm  Term
	SnapshotIndex Index
	// StateElsewhere means that the newest snapshot has only metadata. The state up to SnapshotIndex is not in this
	// directory, but in the state machine's own files: see SoleKeeper.
	StateElsewhere bool

	// Written is when the WAL was last modified; zero if Config.FS is set.
	Written time.Time

	// Groups is nil unless this is the data directory of a Host. Then it has each group of Host.Groups, with Cluster
	// as in the group's Status. The fields above then describe the list of all hosts.
	Groups map[GroupID]Folder
}

// ReadFolder inspects the data directory config.Dir, without modifying it. The error wraps ErrLocked while a process
// uses the directory, and fs.ErrNotExist if it is not a data directory. It reads only Dir and FS of config.
func ReadFolder(config Config) (Folder, error) {
	data, err := host.ReadFolder(config.withDefaults().FS, config.Dir)
	if err != nil {
		return Folder{}, noDataDir(config.Dir, err)
	}
	return config.folder(data)
}

// noDataDir wraps fs.ErrNotExist, which means that dir has no identity file, with an explanation.
func noDataDir(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: %s is not the data directory of a member: %w", dir, err)
	}
	return err
}

// folder converts the host's description of a data directory. Call it before withDefaults, which sets c.FS.
func (c Config) folder(data host.Folder) (Folder, error) {
	f := Folder{Dir: c.Dir, Cluster: data.ClusterID, Former: data.Former, Member: data.Member}
	if c.FS == nil {
		f.Written = lastWritten(c.Dir)
	}
	var stored []raft.GroupID
	for _, g := range data.Groups {
		if g.ID != soleGroup || g.Log.Last > 0 {
			stored = append(stored, g.ID)
		}
	}
	kinds, err := kindsOf(c.withDefaults().FS, c.Dir, stored)
	own := raft.GroupID(soleGroup)
	// If the directory has both kinds, treat it as a Host's if it has a group, or it could be mistaken for an empty
	// one.
	isGroup := func(id raft.GroupID) bool { return id != soleGroup && id != hostsGroup }
	if slices.Equal(kinds, []string{hostKind}) || slices.ContainsFunc(stored, isGroup) {
		own, f.Groups = hostsGroup, map[GroupID]Folder{}
	}
	for _, g := range data.Groups {
		if g.ID == own {
			f.describe(g)
		}
	}
	if f.Groups != nil {
		f.addGroups(data.Groups)
	}
	return f, err
}

// describe sets the log and snapshot fields from one group.
func (f *Folder) describe(g host.GroupData) {
	f.Members = membersOf(g.Configuration.Configuration)
	f.LastTerm, f.LastIndex = g.LastTerm(), g.Log.Last
	f.SnapshotTerm, f.SnapshotIndex = g.Snapshot.Term, g.Snapshot.Index
	f.StateElsewhere = g.Snapshot.Small
}

// addGroups fills in Groups for a Host's directory. Each member gets the address, name and data of its host.
func (f *Folder) addGroups(groups []host.GroupData) {
	hosts := map[NodeID]Member{}
	for _, m := range f.Members {
		hosts[m.ID] = m
	}
	for _, g := range groups {
		// After a mistaken Join, 0.2.0 leaves that group's vote next to the group that now has the ID.
		if g.ID == hostsGroup || g.ID == soleGroup || g.Log.Last < f.Groups[idOf(g.ID)].LastIndex {
			continue
		}
		group := Folder{Dir: f.Dir, Cluster: uint64(g.ID), Member: f.Member, Written: f.Written}
		group.describe(g)
		for i := range group.Members {
			m := &group.Members[i]
			m.Address, m.Name, m.Data = hosts[m.ID].Address, hosts[m.ID].Name, hosts[m.ID].Data
		}
		f.Groups[idOf(g.ID)] = group
	}
}

// lastWritten returns the latest modification time of the WAL segments.
func lastWritten(dir string) (newest time.Time) {
	files, _ := fs.Glob(os.DirFS(dir), datadir.Segments) // dir is not a pattern
	for _, name := range files {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
	}
	return newest
}

// String returns a human-readable description of the directory, and of the effect of ForceNewCluster on it.
func (f Folder) String() string { return strings.Join(f.lines(), "\n") }

func (f Folder) lines() []string {
	if f.Groups != nil {
		return f.hostLines()
	}
	lines := []string{fmt.Sprintf("%s is the data directory of member %x of cluster %x.",
		f.Dir, uint64(f.Member), f.Cluster)}
	if f.LastIndex == 0 {
		return append(lines, "There is nothing in it: its member has never heard from a leader.")
	}
	last := fmt.Sprintf("Its last entry has term %d and index %d.", f.LastTerm, f.LastIndex)
	if !f.Written.IsZero() {
		last += fmt.Sprintf(" Its log was last written at %s.", f.Written.UTC().Format(time.DateTime+" MST"))
	}
	lines = append(lines, last, f.committed())
	var others []string
	for _, m := range f.Members {
		if m.ID != f.Member {
			others = append(others, fmt.Sprintf("%x (%s)", uint64(m.ID), m.Address))
		}
	}
	if len(others) == 0 {
		return append(lines, "It knows of no other members.")
	}
	return append(lines,
		"The other members are "+strings.Join(others, ", ")+".",
		"If the quorum is permanently lost, force a new cluster from one survivor: choose the one whose last entry "+
			"has the highest term and, among those, the highest index.",
		"It keeps all its entries. Writes that others acknowledged after its last entry are lost. The other members "+
			"are removed: their servers have to join again, with empty data directories.")
}

// hostLines is lines for the directory of a Host.
func (f Folder) hostLines() []string {
	first := fmt.Sprintf("%s is the data directory of host %x of cluster %x. Number of groups: %d.",
		f.Dir, uint64(f.Member), f.Cluster, len(f.Groups))
	if !f.Written.IsZero() {
		first += fmt.Sprintf(" Its WAL was last written at %s.", f.Written.UTC().Format(time.DateTime+" MST"))
	}
	lines := []string{first, "List of hosts: " + f.summary()}
	for _, id := range slices.Sorted(maps.Keys(f.Groups)) {
		lines = append(lines, fmt.Sprintf("Group %d: %s", id, f.Groups[id].summary()))
	}
	return append(lines, "Compare surviving hosts group by group: the most up-to-date one has the highest last term "+
		"and, among those, the highest index. A host that is forced to be a new cluster keeps its own entries. What "+
		"only the other hosts have is lost.")
}

// summary describes one group in a line.
func (f Folder) summary() string {
	s := "no entries"
	if f.LastIndex > 0 {
		s = fmt.Sprintf("last entry at term %d, index %d", f.LastTerm, f.LastIndex)
	}
	if f.SnapshotIndex > 0 {
		s += fmt.Sprintf("; snapshot at term %d, index %d", f.SnapshotTerm, f.SnapshotIndex)
	}
	if f.StateElsewhere {
		s += ", with the state in the state machine's own files"
	}
	var members []string
	for _, m := range f.Members {
		members = append(members, fmt.Sprintf("%x", uint64(m.ID)))
	}
	return s + "; members " + cmp.Or(strings.Join(members, ", "), "unknown") + "."
}

// committed describes how much of the log is known to be committed.
func (f Folder) committed() string {
	const unknown = "The directory does not record which of the %d entries %s are committed."
	after := f.LastIndex - f.SnapshotIndex
	if f.StateElsewhere {
		return fmt.Sprintf("The entries up to index %d, term %d are committed. Their state is not in the snapshots: "+
			"the state machine keeps it in files of its own, and the member needs "+
			"them. "+unknown, f.SnapshotIndex, f.SnapshotTerm, after, "after these")
	}
	switch {
	case f.SnapshotIndex == 0:
		return "There is no snapshot. " + fmt.Sprintf(unknown, after, "in the log")
	case after == 0:
		return fmt.Sprintf("All entries are committed: they are in the snapshot at index %d, term %d.",
			f.SnapshotIndex, f.SnapshotTerm)
	}
	return fmt.Sprintf("The entries up to index %d, term %d are committed: they are in the newest "+
		"snapshot. "+unknown, f.SnapshotIndex, f.SnapshotTerm, after, "after it")
}

// FormerClusters returns the clusters that the data directory dir belonged to before, oldest first: see Folder.Former.
func FormerClusters(dir string) ([]uint64, error) { return host.ReadFormer(vfs.OS(), dir) }

// ForceNewCluster is disaster recovery after a permanent loss of quorum. It turns a survivor's data directory into a
// new cluster with that survivor as its only member. Others then join it with Config.Join.
//
// Call it before each Open, with asked set if the operator requests a new cluster, for example by a flag. Such a flag
// may stay in a unit file while the cluster grows again, so it acts only once: if the previous call was asked too, it
// only logs a warning. A call that is not asked re-arms it.
//
// All entries in the directory are kept, including uncommitted ones. Writes that other members acknowledged after its
// last entry are lost, so compare the survivors with ReadFolder first. ForceNewCluster logs the same description before
// it changes anything.
//
// On the data directory of a Host it does this for the list of hosts and for every group, and fails if any of them
// still has a quorum. Stop all other hosts first.
//
// The new cluster has a new ID (Status.Cluster), so members of the old one that come back are rejected, with the
// reason. Open takes the directory with the same Config as before.
//
// The call fails if this member and the reachable ones are a quorum of the old cluster, which then needs no recovery.
// It fails with ErrCorrupt while the member is repairing its log, and lacks entries that it had.
//
// It reads only Dir, FS, Logger, Network, TLS and, unless it is zero, ID of config. done reports whether the directory
// has become a new cluster.
func ForceNewCluster(ctx context.Context, config Config, asked bool) (done bool, err error) {
	dir := config.Dir
	defaults := config.withDefaults()
	fsys, log := defaults.FS, defaults.Logger
	if !asked {
		if err := host.ForgetNewCluster(fsys, dir); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		return false, nil
	}
	id, err := host.ReadIdentity(fsys, dir)
	if err != nil {
		return false, noDataDir(dir, err)
	}
	if config.ID != 0 && config.ID != id.Member {
		return false, fmt.Errorf("balsa: %s belongs to member %x, not to %x", dir, uint64(id.Member), uint64(config.ID))
	}
	files := cancelfs.New(ctx, fsys)
	done, err = host.ForceNewCluster(files, dir, newRand().Uint64()|1, func(data host.Folder) error {
		if err := files.Detach(); err != nil { // once the directory is modified, the call must not be canceled
			return err
		}
		f, err := config.folder(data)
		for _, g := range data.Groups {
			err = cmp.Or(err, g.Incomplete())
		}
		if err != nil {
			return err
		}
		for _, line := range f.lines() {
			log.Warn(line)
		}
		return f.checkQuorumLost(ctx, config)
	})
	if err == nil {
		id, err = host.ReadIdentity(fsys, dir)
	}
	switch {
	case err != nil:
		return false, err
	case done:
		log.Warn("forced a new cluster with this member as its only member",
			"cluster-id", fmt.Sprintf("%x", id.ClusterID))
	default:
		log.Warn("ignored the request to force a new cluster, because the last start had it too; remove the option: " +
			"it works again after one start without it")
	}
	return done, nil
}

// checkQuorumLost returns an error if a quorum of the voters is running with its data. These voters can elect a leader,
// so forcing a new cluster would cause a split brain.
func (f Folder) checkQuorumLost(ctx context.Context, config Config) error {
	var others []Member
	for _, m := range f.Members {
		if m.ID != f.Member && (!m.Learner || f.Groups != nil) { // a learner among the hosts may vote in a group
			others = append(others, m)
		}
	}
	responses := make(chan NodeID, len(others))
	for _, m := range others {
		go func() {
			info, err := config.FindPlace(ctx, m.Address, m.Address)
			if err != nil || info.Cluster != f.Cluster || info.Version == 0 { // zero: its log is empty
				responses <- 0
				return
			}
			responses <- m.ID
		}()
	}
	running := map[NodeID]bool{}
	for range others {
		running[<-responses] = true
	}
	err := f.checkQuorum(running, "")
	for _, id := range slices.Sorted(maps.Keys(f.Groups)) {
		if err == nil {
			err = f.Groups[id].checkQuorum(running, fmt.Sprintf(" of group %d", id))
		}
	}
	return cmp.Or(err, ctx.Err())
}

// checkQuorum returns an error if this member and others that are running are a majority of the voters.
func (f Folder) checkQuorum(running map[NodeID]bool, groupSuffix string) error {
	var reachable []string
	voters, selfVotes := 0, 0
	for _, m := range f.Members {
		switch {
		case m.Learner:
			continue
		case m.ID == f.Member:
			selfVotes++
		case running[m.ID]:
			reachable = append(reachable, fmt.Sprintf("%x (%s)", uint64(m.ID), m.Address))
		}
		voters++
	}
	if len(reachable) == 0 || selfVotes+len(reachable) <= voters/2 { // forcing a single-member cluster loses nothing
		return nil
	}
	slices.Sort(reachable)
	return fmt.Errorf("balsa: cannot force a new cluster in %s: members %s respond, and with this one they are a "+
		"quorum%s: start this member normally, or stop them first",
		f.Dir, strings.Join(reachable, ", "), groupSuffix)
}

// A data directory belongs either to Open or to OpenHost. Its groups show which. Until it has any, a marker file does.
const singleKind, hostKind = datadir.SingleName, datadir.HostName

// kindsOf returns the kinds of a data directory that holds the stored groups. It returns none if the directory has
// neither groups nor a marker. It returns both if 0.2.0 let Open and OpenHost write to it: each then continues with its
// own data.
func kindsOf(fsys vfs.FS, dir string, stored []raft.GroupID) (kinds []string, err error) {
	if slices.Contains(stored, soleGroup) {
		kinds = append(kinds, singleKind)
	}
	if slices.ContainsFunc(stored, func(id raft.GroupID) bool { return id != soleGroup }) {
		kinds = append(kinds, hostKind)
	}
	if len(kinds) > 0 {
		return kinds, nil
	}
	names, err := fsys.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return name != singleKind && name != hostKind }), err
}

// checkKind rejects a data directory of the other kind, which would look empty. It marks one that has no kind yet.
func (p *process) checkKind() error {
	dir := p.config.Dir
	kind, mismatch := singleKind, "a host with many groups: open it with OpenHost"
	if p.config.manyGroups {
		kind, mismatch = hostKind, "a single group or of a server: open it with Open or balsa server"
	}
	kinds, err := kindsOf(p.stage, dir, p.host.Stored())
	switch {
	case err != nil || slices.Contains(kinds, kind):
		return err
	case len(kinds) > 0:
		return fmt.Errorf("balsa: %s is the data directory of %s, or use another directory", dir, mismatch)
	}
	return datadir.SetMarker(p.stage, path.Join(dir, kind), true)
}
