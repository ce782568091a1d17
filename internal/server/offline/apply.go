package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// ApplyOptions connect Apply to what is outside the directory.
type ApplyOptions struct {
	// Confirm, if set, is called before the first change, unless the new cluster has already fenced this member.
	Confirm func(member recovery.ID) error
	// OpenArchive is called on the chosen survivor, if the plan takes the archive's state.
	OpenArchive func() (*node.Archive, error)
}

// Apply carries out a plan on this directory, and returns its member. After a crash it is called again.
func (d *Dir) Apply(ctx context.Context, p *recovery.Plan, o ApplyOptions) (member recovery.ID, err error) {
	if err := d.lockForChange(); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, RestoreOwner(d.path, "")) }()
	if err := d.finishInterrupted(p); err != nil {
		return 0, err
	}
	id, err := host.ReadIdentity(readOnly, d.path)
	if err != nil {
		return 0, err
	}
	member = recovery.ID(id.Member)
	if recovery.ID(id.ClusterID) == p.NewCluster {
		return member, d.applyAgain(p, member)
	}
	now, s, err := d.Read()
	closeStore := func() {}
	if s != nil {
		closeStore = sync.OnceFunc(s.Close)
	}
	defer closeStore()
	err = cmp.Or(err, p.Check(now))
	needsConfirmation := o.Confirm != nil && (member == p.Survivor || !now.IsFencedBy(p.NewCluster))
	if err == nil && needsConfirmation {
		err = o.Confirm(member)
	}
	switch {
	case err != nil:
		return member, err
	case p.Rejoins(member): // it needs no state of its own
	case s == nil:
		return member, p.Apply(writable, d.path)
	case member != p.Survivor:
		return member, host.Fence(writable, d.path, uint64(p.NewCluster))
	}
	if err := d.build(ctx, p, member, s, o); err != nil {
		return member, errors.Join(err, osfile.RemoveAll(d.join(buildName)))
	}
	closeStore() // Windows cannot move a directory that has open files
	return member, swap{d, p}.start()
}

func (d *Dir) lockForChange() (err error) {
	if err := memberdir.CheckOwnWAL(d.path); err != nil {
		return err
	}
	if d.lock == nil {
		d.lock, err = vfs.OS().Lock(d.join(datadir.LockName))
	}
	return err
}

// finishInterrupted completes the move of the files, if an apply or an abort of this plan has committed to it.
func (d *Dir) finishInterrupted(p *recovery.Plan) error {
	isApplying, errApply := swap{d, p}.install().IsCommitted()
	isAborting, errAbort := undo{d, p}.install().IsCommitted()
	switch err := errors.Join(errApply, errAbort); {
	case err != nil:
		return err
	case isApplying:
		return swap{d, p}.finish()
	case isAborting:
		return undo{d, p}.finish()
	}
	return nil
}

// applyAgain is Apply for a directory that is already in the new cluster.
func (d *Dir) applyAgain(p *recovery.Plan, member recovery.ID) error {
	if member != p.Survivor && !p.Rejoins(member) {
		return fmt.Errorf("%s has already joined the new cluster: there is nothing to apply", d.path)
	}
	if state, _ := datadir.Inspect(readOnly, d.path); state.Kind == datadir.Canceled {
		return state.Condition()
	}
	return errors.Join(swap{d, p}.finish(), host.ForgetNewCluster(writable, d.path))
}

// build creates the new cluster's directory inside the old one, as a restore does.
func (d *Dir) build(ctx context.Context, p *recovery.Plan, member recovery.ID, s *Salvaged, o ApplyOptions) error {
	former, err := host.ReadPreviousIDs(readOnly, d.path)
	if err := errors.Join(err, osfile.RemoveAll(d.join(buildName))); err != nil {
		return err
	}
	survivor := restore.Survivor{
		Dir: d.join(buildName), ID: raft.NodeID(member), Cluster: uint64(p.NewCluster),
		PreviousIDs: append(former, p.Replaced()...), Origin: p.Origin(),
	}
	// An old member that requires peer keys is fenced only by a key that it knows.
	if survivor.PeerKey, survivor.HasPeerKey, err = datadir.ReadPeerKey(readOnly, d.path); err != nil {
		return err
	}
	// The retention and the recipients stay. The server sees that the record is another cluster's, and drops the URL.
	survivor.BackupPolicy, err = datadir.BackupPolicyFile.Read(readOnly, d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, datadir.ErrCorrupt) {
		return err
	}
	if p.Rejoins(member) {
		return survivor.CreateEmpty()
	}
	address := p.Member(member).Address
	if address == "" || transport.CheckAdvertise(address) != nil {
		address = "localhost:2380" // the member lists its advertised address when it starts
	}
	options := restore.Options{
		Continuation: restore.Continuation{Raise: p.Revision - p.KeptRevision(), KeepLeases: !p.EndsLeases()},
		Verifying:    func(done, total int64) { d.Progress("writing and verifying the new cluster", done, total) },
	}
	//mutant:true recovery-ignores-the-archive
	if !p.TakesArchive() {
		return survivor.Create(ctx, s.Store, p.Configuration(address), options)
	}
	archive, err := o.OpenArchive()
	if err != nil {
		return err
	}
	atLeast := node.ArchiveTarget{History: p.Archive.History, Index: p.Archive.Last.Index}
	atLeast.Progress = func(at balsa.Progress) { d.Progress("reading the archive", at.Done, at.Total) }
	return survivor.CreateFromArchive(ctx, archive, atLeast, p.Configuration(address), options)
}

// checkNotApplying rejects a directory that has some old and some new files.
func (d *Dir) checkNotApplying() error {
	state, _ := datadir.Inspect(readOnly, d.path)
	if state.Plan == "" {
		return nil
	}
	return fmt.Errorf("a recovery was interrupted; complete it with\n  balsa recover %s %s %s",
		state.InterruptedCommand(), shell.Path(state.Plan), shell.Path(d.path))
}
