package offline

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/raft"
)

// Report reads all of the directory, and describes it for a recovery plan.
func (d *Dir) Report() (recovery.Report, error) {
	r, s, err := d.Read()
	if s != nil {
		s.Close()
	}
	if err == nil {
		r.AddFingerprints(readOnly)
		r.BackupURL = d.backupURL()
	}
	return r, err
}

// backupURL returns the value of recovery.Report.BackupURL.
func (d *Dir) backupURL() string {
	record, isOwn, err := backuppolicy.Read(readOnly, d.path)
	switch {
	case err != nil:
		return recovery.UnknownBackupURL
	case isOwn:
		return record.Policy.URL.Value
	}
	return ""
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
	r.Replica = g.IsReplica(r.Member)
	r.Store = &recovery.Store{Auth: s.Store.Auth().Enabled(), Unreadable: s.Losses.Summary()}
	r.Store.MayBeCopy = datadir.ProvenanceOf(readOnly, d.path) != datadir.IsOriginal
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
