package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/encoding/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/recovery"
	"github.com/balsa-raft/balsa/internal/server/restore"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// Report reads all of the directory, and describes it for a recovery plan.
func (d *Dir) Report() (recovery.Report, error) {
	r, s, err := d.Read()
	if s != nil {
		s.Close()
	}
	if err == nil {
		r.AddFingerprints(readOnly)
	}
	return r, err
}

// Read is Report, but also returns the state if the directory is a server's. The caller closes that.
func (d *Dir) Read() (r recovery.Report, s *Salvaged, _ error) {
	id, err := host.ReadIdentity(readOnly, d.path)
	if err != nil {
		return r, nil, fmt.Errorf(`%s has no readable identity: declare this member dead, or make a backup of it with `+
			`"balsa data salvage"`, d.path)
	}
	path, _ := filepath.Abs(d.path)
	r, unreadable := recovery.Inspect(readOnly, path)
	if !d.isServer() {
		return r, nil, d.checkEmbedded(unreadable)
	}
	if s, err = d.Salvage(false); err != nil {
		return r, nil, err
	}
	g := recovery.Group{ID: recovery.ID(serverGroup)}
	if unreadable == nil && len(r.Groups) > 0 {
		g = r.Groups[0]
	} else {
		g.Configure(d.snapshotMembers())
		g.Configure(s.members)
	}
	g.Last, g.Committed = s.last, max(g.Committed, s.base)
	for _, published := range s.published {
		for i := range g.Members {
			if m := &g.Members[i]; uint64(m.ID) == published.ID {
				m.Name, m.ClientURLs, m.PeerURLs = published.Name, published.ClientURLs, published.PeerURLs
			}
		}
	}
	r = recovery.NewReport(readOnly, path, id)
	r.Groups, r.Corrupt = []recovery.Group{g}, r.Corrupt || s.corrupt
	r.Store = &recovery.Store{Auth: s.Store.Auth().Enabled(), Unreadable: s.Losses.Summary()}
	r.Store.Revision, _ = s.Store.Revision()
	r.Store.Keys, err = s.Keys()
	return r, s, err
}

// checkEmbedded rejects an application's directory that could not start as a new cluster.
func (d *Dir) checkEmbedded(unreadable error) error {
	c := checker{Dir: d}
	c.problem(d.path, unreadable)
	c.snapshotFiles()
	if err := cmp.Or(d.checkNotApplying(), c.fatal); err != nil || len(c.Problems) == 0 {
		return err
	}
	return fmt.Errorf("%s: %s. Start and stop this member once, which repairs what it can alone, or declare it dead",
		c.Problems[0].Path, c.Problems[0].Error)
}

func (d *Dir) snapshotMembers() (c raft.Configuration) {
	if snapshots, err := d.snapshots(); err == nil {
		for _, m := range snapshots.List(serverGroup) {
			if newer, err := raft.DecodeConfiguration(m.Configuration); err == nil {
				c = newer
			}
		}
	}
	return c
}

// Apply carries out a plan on this directory, and returns its member. It calls confirm before the first change,
// unless the new cluster has already fenced this member. After a crash it is called again.
func (d *Dir) Apply(p *recovery.Plan, confirm func(recovery.ID) error) (member recovery.ID, err error) {
	if err := memberdir.CheckOwnWAL(d.path); err != nil {
		return 0, err
	}
	if d.lock == nil {
		if d.lock, err = vfs.OS().Lock(d.join(datadir.LockName)); err != nil {
			return 0, err
		}
	}
	id, err := host.ReadIdentity(readOnly, d.path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, RestoreOwner(d.path, "")) }()
	member = recovery.ID(id.Member)
	swap := swap{d, p}
	committed, err := swap.install().IsCommitted()
	if err != nil {
		return member, err
	}
	switch cluster := recovery.ID(id.ClusterID); {
	case cluster == p.NewCluster && member != p.Survivor && !p.Rejoins(member):
		return member, fmt.Errorf("%s has already joined the new cluster: there is nothing to apply", d.path)
	case cluster == p.NewCluster:
		return member, errors.Join(swap.finish(), host.ForgetNewCluster(writable, d.path))
	case cluster == p.Chosen().Cluster && committed:
		return member, swap.finish()
	}
	now, s, err := d.Read()
	if s != nil {
		defer s.Close()
	}
	err = cmp.Or(err, p.Check(now))
	needsConfirmation := member == p.Survivor || !now.IsFencedBy(p.NewCluster)
	if err == nil && needsConfirmation {
		err = confirm(member)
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
	if err := d.build(p, member, s); err != nil {
		return member, errors.Join(err, os.RemoveAll(d.join(buildName)))
	}
	return member, swap.start()
}

// build creates the new cluster's directory inside the old one, as a restore does.
func (d *Dir) build(p *recovery.Plan, member recovery.ID, s *Salvaged) error {
	former, err := host.ReadFormer(readOnly, d.path)
	if err := errors.Join(err, os.RemoveAll(d.join(buildName))); err != nil {
		return err
	}
	survivor := restore.Survivor{
		Dir: d.join(buildName), ID: raft.NodeID(member), Cluster: uint64(p.NewCluster),
		Former: append(former, uint64(p.Chosen().Cluster)), Origin: p.Chosen().Origin(),
	}
	if p.Rejoins(member) {
		return survivor.CreateEmpty()
	}
	address := p.Member(member).Address
	if address == "" || transport.CheckAdvertise(address) != nil {
		address = "localhost:2380" // the member lists its advertised address when it starts
	}
	revision, _ := s.Store.Revision()
	return survivor.Create(context.Background(), s.Store, p.Configuration(address), restore.Options{
		Raise: p.Revision - revision, Memory: true, // the server may start with either store
		Verifying: func(done, total int64) { d.Progress("writing and verifying the new cluster", done, total) },
	})
}

// checkNotApplying rejects a directory that has some old and some new files.
func (d *Dir) checkNotApplying() error {
	if state, _ := datadir.Inspect(readOnly, d.path); state.Plan != "" {
		return fmt.Errorf("a recovery was interrupted; complete it with\n  balsa recover apply %s %s",
			shell.Path(state.Plan), shell.Path(d.path))
	}
	return nil
}
