package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// archives are the names of the recorded archives, and whether each is encrypted.
var archives = map[string]bool{"server-archive": true, "server-archive-plain": false}

// recordArchive records an archive, with its key if it is encrypted. It has keys, leases, users and a compaction both
// in the full backup and in the log after it.
func recordArchive(t *testing.T, name string, encrypted bool) {
	dir := filepath.Join(t.TempDir(), "data")
	s := startStored(t, dir)
	write := func(half string, lease int64, compaction int) {
		for id := lease; id < lease+2; id++ {
			callStored(s, pb.NewLeaseClient(s.conn).LeaseGrant, &pb.LeaseGrantRequest{ID: id, TTL: 3600 + id})
			s.do(fmt.Sprintf("put leased/%x v --lease %[1]x", id))
		}
		s.do("put a "+half, "put gone "+half, "del gone", fmt.Sprintf("lease revoke %x", lease),
			"user add "+half+":"+half+"-pw", "role add "+half, "user grant-role "+half+" "+half,
			"role grant-permission "+half+" readwrite --prefix "+half+"/", fmt.Sprint("compact ", compaction))
	}
	write("first", 0x10, storedCompaction-1)
	s.do("user add root:root-pw", "role add root", "user grant-role root root", "auth enable")
	s.stop()
	recorded, flags := t.TempDir(), []string(nil)
	if encrypted {
		recipient, identity := newAgeKey(t)
		recorded, flags = filepath.Dir(identity), []string{"--backup-recipients", recipient}
	}
	s = startStored(t, dir, append(flags, "--backup-url", filepath.Join(recorded, "archive"))...)
	await(t, "the full backup", func() bool {
		got := try(t, "", "status", "-wtext", "--endpoints", s.client, "--user=root:root-pw")
		return strings.Contains(got.out, "the newest")
	})
	write("second", 0x20, storedCompaction)
	released.Record(t, name+".txt", s.content())
	s.stop()
	released.RecordFolder(t, name, recorded)
}

// TestReleasedArchive restores the archives of each release from 0.3.0 on, and one in the first format.
func TestReleasedArchive(t *testing.T) {
	long.Test(t)
	if released.Recording() != "" {
		for name, encrypted := range archives {
			recordArchive(t, name, encrypted)
		}
		return
	}
	t.Parallel()
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join("testdata", "archive-v1", name))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	expectArchived(t, released.Unpack(t, read("server-archive.tar.gz")), true, string(read("server-archive.txt")))
	for _, r := range released.Since(t, "0.3.0") {
		for name, encrypted := range archives {
			t.Run(r.Name+"/"+name, func(t *testing.T) {
				t.Parallel()
				expectArchived(t, r.Folder(t, name), encrypted, r.Text(t, name+".txt"))
			})
		}
	}
}

func expectArchived(t *testing.T, recorded string, encrypted bool, want string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	args := []string{"backup", "restore", filepath.Join(recorded, "archive"), "--data-dir", dir, "--bump-revision=0",
		"--initial-advertise-peer-urls=http://" + loopback.Address(t)}
	if encrypted {
		args = append(args, "--identity", filepath.Join(recorded, "key.txt"))
	}
	if got := try(t, "", args...); got.code != cli.ExitOK {
		t.Fatalf("restore: %+v", got)
	}
	expectStored(t, dir, want)
}
