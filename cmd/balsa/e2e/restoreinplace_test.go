package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestRestoreInPlace restores so much that the store is the only copy. Two such members form a cluster, also if one has
// --store memory, and another joins.
func TestRestoreInPlace(t *testing.T) {
	long.Test(t)
	t.Parallel()
	s, want := memdisk.NewStore(), map[string]string{}
	noError(t, s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for i := range 600 {
			key := fmt.Sprintf("%03d", i*7%600)
			want[key] = strings.Repeat(key, 20_000)
			c := kv.Command{Put: &kv.PutRequest{Key: []byte(key), Value: []byte(want[key])}}
			yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, c, nil))
		}
	}))
	file := filepath.Join(t.TempDir(), "db")
	_, err := backup.WriteEtcd(file, s.Revisions(), nil)
	noError(t, err)

	c := newTestCluster(t)
	all := []*process{c.make(), c.make(), c.make()}
	for i, store := range []string{"disk", "memory"} {
		p := all[i]
		p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer,
			"--initial-cluster", all[0].Name+"="+all[0].Peer+","+all[1].Name+"="+all[1].Peer)
		c.restore(p, file, "--skip-hash-check")
		if _, err := os.Stat(filepath.Join(p.Dir, "member/store")); err != nil {
			t.Errorf("--store %s: the disk store: %v", store, err)
		}
		p.Args = append(p.Args, "--store", store)
		c.start(p)
	}
	all[0].awaitReady(t)
	all[2].Args = append(all[2].Args, "--initial-advertise-peer-urls", all[2].Peer, "--join", "http://"+all[0].Client)
	c.start(all[2])
	c.awaitReady(t)
	for _, conn := range c.conns {
		expectKeys(t, conn, want)
	}
}
