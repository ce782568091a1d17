package backups

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestMarkerAfterUpgrade: the archive in a record of 0.8.0 counts as one that has had a backup. No other does, so that
// a first upload can still succeed after a restart.
func TestMarkerAfterUpgrade(t *testing.T) {
	for _, test := range []struct {
		url                          string
		isReleased, isForced, marked bool
	}{
		{url: "/a", isReleased: true, marked: true}, {url: "/a"}, {url: "/b", isReleased: true},
		{url: "/a", isReleased: true, isForced: true},
	} {
		fsys := memfs.New()
		err := fsys.MkdirAll("data")
		_, opened := datadir.Open(fsys, "data", datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3})
		recorded := backuppolicy.Policy{}.WithFlags(backuppolicy.Flags{URL: "/a"})
		err = errors.Join(err, opened, backuppolicy.Write(fsys, "data", recorded, backuppolicy.Place{}))
		body, read := datadir.BackupPolicyFile.Read(fsys, "data")
		if test.isReleased {
			body = bytes.Replace(body, []byte(`,"markers":true`), nil, 1)
		}
		if test.isForced {
			body = bytes.Replace(body, []byte(`"cluster":"1"`), []byte(`"cluster":"9"`), 1)
		}
		a := &node.Archive{Store: unusableStore{}}
		a.Settings.URL = test.url
		err = errors.Join(err, read, datadir.BackupPolicyFile.Write(fsys, "data", body))
		_, loaded := LoadPolicy(PolicyConfig{
			Flags: backuppolicy.Flags{URL: test.url}, Archive: a, FS: fsys, Dir: "data",
			Complete: func(a node.Archive) *node.Archive { return &a }, Logger: slog.New(slog.DiscardHandler),
		})
		facts, read := datadir.ReadFacts(fsys, "data")
		marked := facts.BackedUp[0] == a.Location()
		if err := errors.Join(err, loaded, read); err != nil || marked != test.marked {
			t.Errorf("%+v: marked is %v: %v", test, marked, err)
		}
	}
}
