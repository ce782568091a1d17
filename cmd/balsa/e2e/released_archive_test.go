package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/loopback"
	"github.com/balsa-raft/balsa/internal/released"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// recordArchive records an encrypted archive and its key. It has keys, leases, users and a compaction both in the full
// backup and in the log after it.
func recordArchive(t *testing.T) {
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
	recipient, identity := newAgeKey(t)
	archive := filepath.Join(filepath.Dir(identity), "archive")
	s = startStored(t, dir, "--backup-url", archive, "--backup-recipients", recipient)
	await(t, "the full backup", func() bool {
		got := try(t, "", "status", "-wtext", "--endpoints", s.client, "--user=root:root-pw")
		return strings.Contains(got.out, "the newest")
	})
	write("second", 0x20, storedCompaction)
	released.Record(t, "server-archive.txt", s.content())
	s.stop()
	released.RecordFolder(t, "server-archive", filepath.Dir(archive))
}

// TestReleasedArchive restores the archive of each release after 0.2.0, and one in the first format.
func TestReleasedArchive(t *testing.T) {
	if released.Recording() != "" {
		recordArchive(t)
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
	expectArchived(t, released.Unpack(t, read("server-archive.tar.gz")), string(read("server-archive.txt")))
	for _, r := range released.Since(t, "0.2.0")[1:] {
		expectArchived(t, r.Folder(t, "server-archive"), r.Text(t, "server-archive.txt"))
	}
}

func expectArchived(t *testing.T, recorded, want string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	got := try(t, "", "backup", "restore", filepath.Join(recorded, "archive"), "--data-dir", dir, "--bump-revision=0",
		"--identity", filepath.Join(recorded, "key.txt"), "--initial-advertise-peer-urls=http://"+loopback.Address(t))
	if got.code != cli.ExitOK {
		t.Fatalf("restore: %+v", got)
	}
	expectStored(t, dir, want)
}
