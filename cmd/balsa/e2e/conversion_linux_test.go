package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestConversionChecksDiskSpace: the latest release leaves 8 MiB of keys on a disk with a reserve of 32 MiB. A start
// that has to build the store is rejected with 44 MiB free, and succeeds with 52 MiB.
func TestConversionChecksDiskSpace(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	old, today := released.BuildLatest(t, "./cmd/balsa"), binary(t)
	for name, test := range map[string]struct {
		store                  string
		isRestored, isRejected bool
		isRebuilt              bool // its store is lost after the conversion, and that start is no conversion
		hasSmallKeys           bool // their rows in the store are far larger than their snapshot or log
	}{
		"memory":              {store: "memory", isRejected: true},
		"restored":            {store: "memory", isRestored: true, isRejected: true},
		"small keys":          {store: "memory", isRejected: true, hasSmallKeys: true},
		"restored small keys": {store: "memory", isRestored: true, isRejected: true, hasSmallKeys: true},
		"rebuilt":             {store: "memory", isRebuilt: true},
		"disk":                {store: "disk"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			smallDisk(t, dir, 256)
			n := newTestClusterIn(t, dir, old)
			p := n.make("--store", test.store)
			p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
			n.start(p)
			p.awaitReady(t)
			needs := "49"
			if test.hasSmallKeys {
				putEmptyValues(t, pb.NewKVClient(n.conn(0)), 150_000)
				needs = "(4[7-9]|5[0-2])"
			} else {
				n.putLarge(8, 0)
			}
			want := hashKV(t, n.conn(0), 0).Hash
			noError(t, p.Stop())
			if test.isRestored {
				source := p.Dir + ".source"
				noError(t, os.Rename(p.Dir, source))
				out, err := exec.Command(old, "snapshot", "restore", source, "--data-dir", p.Dir, "--name", p.Name,
					"--initial-advertise-peer-urls", p.Peer, "--store", "memory", "--bump-revision", "0",
				).CombinedOutput()
				if err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			serve := func(program string) {
				t.Helper()
				p.Binary = program
				p.start(t)
				p.awaitReady(t)
				if got := hashKV(t, dialProcess(t, p), 0).Hash; got != want {
					t.Errorf("%s has the hash %d, want %d", program, got, want)
				}
				noError(t, p.Stop())
			}
			if test.isRebuilt { // with ample space, or the member would compact the log
				serve(today)
				noError(t, os.RemoveAll(filepath.Join(p.Dir, "member/store")))
			}
			leaveFree(t, dir, 44<<20)
			if test.isRejected {
				before := readFiles(t, p.Dir)
				got := try(t, "", p.Args...)
				names := regexp.MustCompile("needs " + needs + " MiB of free disk space, and there are 4[34] MiB")
				if got.code != cli.ExitInput || !names.MatchString(got.err) {
					t.Errorf("without the space: %+v", got)
				}
				after := readFiles(t, p.Dir)
				delete(after, filepath.Join(p.Dir, "member/lock")) // a restore leaves none
				if delete(before, filepath.Join(p.Dir, "member/lock")); !maps.Equal(before, after) {
					t.Errorf("the rejected start has changed %v to %v", slices.Sorted(maps.Keys(before)),
						slices.Sorted(maps.Keys(after)))
				}
				serve(old)
				leaveFree(t, dir, 52<<20)
			}
			serve(today)
		})
	}
}

// leaveFree fills a disk up to its last bytes.
func leaveFree(t *testing.T, dir string, bytes int64) {
	t.Helper()
	filler := filepath.Join(dir, "filler")
	noError(t, os.RemoveAll(filler))
	var disk syscall.Statfs_t
	noError(t, syscall.Statfs(dir, &disk))
	noError(t, os.WriteFile(filler, make([]byte, int64(disk.Bavail)*int64(disk.Bsize)-bytes), 0o600))
}

func putEmptyValues(t *testing.T, client pb.KVClient, keys int) {
	for i := 0; i < keys; {
		txn := &pb.TxnRequest{}
		for ; len(txn.Success) < 125; i++ {
			put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: fmt.Appendf(nil, "%08d", i)}}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: put})
		}
		_, err := client.Txn(t.Context(), txn)
		noError(t, err)
	}
}
