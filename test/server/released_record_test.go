package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// recordDataDirs records this release's data directories for TestReleasedDataDirs: every kind of data that servers
// write, in a snapshot and in the log after it.
func recordDataDirs(t *testing.T) {
	c := newStored(t, t.TempDir())
	c.open()
	cluster := func() pb.ClusterClient { return pb.NewClusterClient(c.conns[0]) }
	c.write("first")
	joined := c.grow()
	c.write("second")
	call(c, cluster().MemberRemove, &pb.MemberRemoveRequest{ID: joined})
	for i, m := range c.members { // the addresses in their settings override those that the cluster has recorded
		call(c, cluster().MemberUpdate, &pb.MemberUpdateRequest{ID: m.ID, PeerURLs: []string{invalidURL(i)}})
	}
	learner := call(c, cluster().MemberAdd,
		&pb.MemberAddRequest{PeerURLs: []string{invalidURL(20), invalidURL(21)}, IsLearner: true})
	revision := call(c, pb.NewKVClient(c.conns[0]).Range, &pb.RangeRequest{Key: []byte("k")}).Header.Revision
	call(c, pb.NewKVClient(c.conns[0]).Compact, &pb.CompactionRequest{Revision: revision - 20})
	c.close()
	c.snapshot()

	c.open()
	call(c, cluster().MemberRemove, &pb.MemberRemoveRequest{ID: learner.Member.ID})
	call(c, cluster().MemberAdd,
		&pb.MemberAddRequest{PeerURLs: []string{invalidURL(30), invalidURL(31)}, IsLearner: true})
	c.write("third")
	call(c, pb.NewKVClient(c.conns[0]).Compact, &pb.CompactionRequest{Revision: revision - 10})
	want := c.content(0)
	c.expect(want)
	released.Record(t, "server.txt", want)
	c.close()
	if err := os.RemoveAll(filepath.Join(c.dir, "d")); err != nil {
		t.Fatal(err)
	}
	released.RecordFolder(t, "server", c.dir)
}

// write makes changes of each kind.
func (c *stored) write(what string) {
	c.t.Helper()
	store := func(i int) pb.KVClient { return pb.NewKVClient(c.conns[i%len(c.conns)]) }
	for i := range 12 {
		call(c, store(i).Put,
			&pb.PutRequest{Key: fmt.Appendf(nil, "key/%d", i%5), Value: fmt.Appendf(nil, "%s %d", what, i)})
	}
	call(c, store(0).Put, &pb.PutRequest{Key: []byte("bytes"), Value: []byte{0, 0xff, '\n', '"'}})
	call(c, store(1).Put, &pb.PutRequest{Key: []byte("key/1"), IgnoreValue: true})
	call(c, store(2).DeleteRange, &pb.DeleteRangeRequest{Key: []byte("key/3"), RangeEnd: []byte("key/5")})
	put := func(key, value string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key),
			Value: []byte(value)}}}
	}
	call(c, store(0).Txn, &pb.TxnRequest{
		Compare: []*pb.Compare{{Result: pb.Compare_GREATER, Target: pb.Compare_VERSION, Key: []byte("key/0"),
			TargetUnion: &pb.Compare_Version{Version: 2}}},
		Success: []*pb.RequestOp{put("txn/1", what), put("txn/2", what), {Request: &pb.RequestOp_RequestDeleteRange{
			RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("key/2")},
		}}},
		Failure: []*pb.RequestOp{put("never", what)},
	})
	call(c, store(1).DeleteRange, &pb.DeleteRangeRequest{Key: []byte("bytes")})
}

// grow adds a fourth member, which joins as a learner and becomes a voter, and returns its id.
func (c *stored) grow() uint64 {
	c.t.Helper()
	config := c.config("d")
	config.ListenPeer = loopback.Address(c.t)
	cluster := pb.NewClusterClient(c.conns[0])
	added := call(c, cluster.MemberAdd,
		&pb.MemberAddRequest{PeerURLs: []string{"http://" + config.ListenPeer, invalidURL(13)}, IsLearner: true})
	config.ID, config.Join = added.Member.ID, added.Header.ClusterId
	c.start(config)
	c.awaitReady()
	for end := time.Now().Add(storedTimeout); ; time.Sleep(10 * time.Millisecond) {
		_, err := cluster.MemberPromote(c.t.Context(), &pb.MemberPromoteRequest{ID: config.ID})
		if err == nil {
			return config.ID
		}
		if time.Now().After(end) {
			c.t.Fatalf("the learner is not promoted: %v", err)
		}
	}
}

// snapshot makes the members take a snapshot early. Normally they do that after 64 MiB.
func (c *stored) snapshot() {
	c.t.Helper()
	var members []balsa.Member
	addresses := map[balsa.NodeID]string{}
	for _, m := range c.members {
		address := loopback.Address(c.t)
		members, addresses[balsa.NodeID(m.ID)] = append(members,
			balsa.Member{ID: balsa.NodeID(m.ID), Address: address}), address
	}
	var nodes []*balsa.Node[kv.Command, kv.Response]
	for i, m := range c.members {
		node, err := balsa.Open(c.t.Context(), balsa.Config{
			Dir: filepath.Join(c.dir, m.Name), ID: members[i].ID, ClusterID: c.clusterID(), Members: members,
			Addresses:        addresses,
			SnapshotLogBytes: 1, LogTailBytes: 1, Logger: slog.New(slog.DiscardHandler),
		}, teststore.Volatile(memdisk.NewStore()))
		if err != nil {
			c.t.Fatal(err)
		}
		defer node.Close()
		nodes = append(nodes, node)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), storedTimeout)
	defer cancel()
	for i, node := range nodes {
		for n := 0; node.Status().FirstIndex == 1; n++ {
			if _, err := node.Propose(ctx,
				kv.Command{Put: &kv.PutRequest{Key: []byte("snapshot"), Value: fmt.Append(nil, i, n)}}); err != nil {
				c.t.Fatalf("member %d takes no snapshot: %v", i, err)
			}
		}
	}
}
