package starter

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/vfs"
)

// TestRepairInDryRunCommitsNoForce: the dry run precedes the check that the quorum is lost. A repair usually commits
// the staged files, which would force a second cluster beside the one that still runs.
func TestRepairInDryRunCommitsNoForce(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		config := p.config("a", "a")
		c := &loader.Server{Settings: config.Settings, Deps: config.Deps}
		c.ForceNew = true
		loader.UseDiskStore(&c.Settings, &c.Deps, 1<<20, 1<<20)
		dir, err := datadir.MemberDir(vfs.OS(), c.Dir)
		p.must(err)
		before, err := host.ReadIdentity(vfs.OS(), dir)
		p.must(err)

		stage := stagefs.New(vfs.OS())
		defer stage.Discard()
		_, err = host.ForceNewCluster(stage, dir, before.ClusterID+1, func(host.DataDir) error { return nil })
		p.must(err)
		// The disk fails after the force has read it. A segment's header has no entry, so a sole member can repair it.
		segment, err := stage.Open(filepath.Join(dir, datadir.WALDir, "wal-0000000000000001"))
		p.must(err)
		_, err = segment.WriteAt([]byte("corrupt"), 20)
		p.must(errors.Join(err, segment.Close()))
		p.must(dryRunRecovery(c, stage, dir))

		if old, err := stage.List(filepath.Join(dir, datadir.EvidenceDir)); len(old) == 0 {
			p.Fatalf("the dry run has not repaired the WAL: %v", err)
		}
		if after, err := host.ReadIdentity(vfs.OS(), dir); after != before {
			p.Errorf("the dry run has changed the identity from %+v to %+v: %v", before, after, err)
		}
	})
}
