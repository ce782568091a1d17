package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/vfs"
)

// A start replaces or ignores most of the records that 0.8.0 has added if it cannot read them, so TestReleasedFixtures
// would not notice that.

// TestReleasedKeys: each member has the key that its peers have pinned, and all have the same keys for tokens.
func TestReleasedKeys(t *testing.T) {
	long.Test(t)
	forFixturesSince(t, "0.8.0", "keys", func(t *testing.T, u unpacked) {
		log := u.read(u.only("m0/member/wal/wal-*1"))
		var shared []byte
		for _, name := range []string{"m0", "m1", "m2"} {
			dir := name + "/member"
			seed, _, err := datadir.ReadPeerKey(vfs.OS(), u.path(dir))
			noError(t, err)
			if key := peerkey.NewSecret(seed).Key; !bytes.Contains(log, []byte(key)) {
				t.Errorf("%s has the key %s, which is not pinned", name, key)
			}
			owner := access.TokenKeysOwner{Cluster: u.identity(dir).ClusterID, PeerAddress: "unix://" + name + ":2380"}
			keys, err := owner.Read(vfs.OS(), u.path(dir))
			noError(t, err)
			if len(keys) == 0 || shared != nil && !bytes.Equal(keys, shared) {
				t.Errorf("%s has the token keys %x, and its peer %x", name, keys, shared)
			}
			shared = keys
		}

		// The pins are in force: m0 and m1 admit each other, and not m2 with another key.
		noError(t, datadir.WritePeerKey(vfs.OS(), u.path("m2/member"), peerkey.NewSeed()))
		u.fixture.Serve(t, u.Program, "m0", "m1")
		u.Run(t, "put since new --user=root:secret --endpoints=unix://m1:2379")
		u.Start(t, u.fixture.Server("m2")).AwaitLog(t, "has another peer key")
	})
}

func TestReleasedBackupPolicy(t *testing.T) {
	forFixturesSince(t, "0.8.0", "backup-policy", func(t *testing.T, u unpacked) {
		r, isOwn, err := backuppolicy.Read(vfs.OS(), u.path("m0/member"))
		noError(t, err)
		if p := r.Policy; !isOwn || !strings.HasSuffix(p.URL.Value, "/archive") || p.Interval.Value != 2*time.Hour ||
			p.Retention.Value != 720*time.Hour || p.Retention.Source != backuppolicy.FromFlag {
			t.Errorf("got %+v; of this member: %t", r, isOwn)
		}
	})
}

func TestReleasedRevisionAges(t *testing.T) {
	forFixturesSince(t, "0.8.0", "revision-ages", func(t *testing.T, u unpacked) {
		ages, err := compaction.ReadRevisionAges(vfs.OS(), u.path("m0/member"), u.identity("m0/member"))
		if err != nil || len(ages) == 0 || ages[0].Revision > 3 || ages[0].Age <= 0 || ages[0].Age > time.Minute {
			t.Errorf("got %+v, %v", ages, err)
		}
	})
}

// TestReleasedOriginal: an unpacked directory is not the original. Its record is too old to prove a copy.
func TestReleasedOriginal(t *testing.T) {
	forFixturesSince(t, "0.8.0", "revision-ages", func(t *testing.T, u unpacked) {
		if got := datadir.ProvenanceOf(vfs.OS(), u.path("m0/member")); got != datadir.MayBeCopy {
			t.Errorf("the provenance is %v", got)
		}
	})
}

// revisions returns the revision of the store, and that of the last write of a key.
func (u unpacked) revisions(key string) (store, written int64) {
	u.t.Helper()
	request, _ := json.Marshal(map[string][]byte{"key": []byte(key)}) // it has only bytes
	text, err := u.Post(subject, "/v3/kv/range", string(request))
	noError(u.t, err)
	var response struct {
		Header struct {
			Revision int64 `json:",string"`
		}
		KVs [1]struct {
			Revision int64 `json:"mod_revision,string"`
		}
	}
	noError(u.t, json.Unmarshal([]byte(text), &response))
	return response.Header.Revision, response.KVs[0].Revision
}

// serveAs serves the fixture as the directory of the "disk" store, or of the "memory" store, which has no store files.
func (u unpacked) serveAs(store string) {
	if store == "memory" {
		for _, dir := range []string{"m0/store", "m0/member/store"} {
			noError(u.t, os.RemoveAll(u.path(dir)))
		}
	}
	u.serve("--store=" + store)
}

// TestReleasedNewHistory: the revision is raised if that was due, and only then.
func TestReleasedNewHistory(t *testing.T) {
	long.Test(t)
	const raisedMin = 1e12
	for _, store := range []string{"disk", "memory"} {
		t.Run("due/"+store, func(t *testing.T) {
			forFixturesSince(t, "0.8.0", "history-due-*", func(t *testing.T, u unpacked) {
				u.serveAs(store)
				if revision, written := u.revisions("second"); revision < raisedMin || written != 3 {
					t.Errorf("the store is at revision %d, and the last key at %d", revision, written)
				}
			})
		})
		t.Run("started/"+store, func(t *testing.T) {
			forFixturesSince(t, "0.8.0", "history-started", func(t *testing.T, u unpacked) {
				u.serveAs(store)
				if revision, written := u.revisions("third"); revision < raisedMin || written != revision {
					t.Errorf("the store is at revision %d, and the last key at %d", revision, written)
				}
			})
		})
	}
	t.Run("unforced", func(t *testing.T) {
		forFixturesSince(t, "0.8.0", "history-unforced", func(t *testing.T, u unpacked) {
			u.fixture.Serve(t, u.Program, "m1", "m2")
			u.serve("")
			if revision, _ := u.revisions("second"); revision != 3 {
				t.Errorf("the old cluster is at revision %d", revision)
			}
		})
	})
}

// TestReleasedOverwritten: the restore is served without the old member's later write, and that write is kept.
func TestReleasedOverwritten(t *testing.T) {
	long.Test(t)
	forFixturesSince(t, "0.8.0", "overwritten-*", func(t *testing.T, u unpacked) {
		u.serve("").Kill()
		log, err := os.ReadFile(u.path(u.only("m0/replaced-*/wal/wal-*1")))
		if !bytes.Contains(log, []byte("only in the old member")) {
			t.Errorf("the old member's write is gone: %v", err)
		}
	})
}

func TestReleasedSnapshotSource(t *testing.T) {
	forFixturesSince(t, "0.8.0", "snapshot-source", func(t *testing.T, u unpacked) {
		for name, isUnconfirmed := range map[string]bool{"confirmed.db": false, "unconfirmed.db": true} {
			_, info, err := backup.Read(u.path(name), backup.Options{})
			noError(t, err)
			got := fmt.Sprint(info.Cluster, info.Unconfirmed, info.Keys)
			if want := fmt.Sprint(u.identity("m0/member").ClusterID, isUnconfirmed, 2); got != want {
				t.Errorf("%s: the cluster, the flag and the keys are %s, want %s", name, got, want)
			}
		}
	})
}
