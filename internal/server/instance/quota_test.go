package instance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// TestFullCluster: the members have different quotas. The cluster fills up, even through the member with the larger
// quota. Reads and deletes continue, and a restart changes nothing. After a compaction, the space is freed and writes
// resume automatically.
func TestFullCluster(t *testing.T) { simulate(t, testFullCluster) }

func testFullCluster(t *testing.T) {
	configs := initialMembersOf(t, 3)
	var all []*testServer
	for i, c := range configs {
		c.QuotaBackendBytes = []int64{100_000_000, 1_000_000, -1}[i]
		configs[i] = c
		all = append(all, open(t, c))
	}
	for _, s := range all {
		<-s.Ready()
	}
	put := func(s *testServer, key string) error {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		_, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: make([]byte, 50_000)})
		return err
	}
	full := func(s *testServer) bool {
		err := put(s, "k")
		if err != nil && err.Error() != rpctypes.ErrGRPCNoSpace.Error() {
			t.Logf("a put fails: %v", err) // a leader may have changed
		}
		return err != nil && err.Error() == rpctypes.ErrGRPCNoSpace.Error()
	}
	eventually(t, "the cluster to be full", func() bool { return full(all[0]) })
	for i, s := range all {
		if !full(s) {
			t.Errorf("member %d takes a write", i)
		}
		if size := s.Store.Size(); size > 50_000_000 {
			t.Errorf("member %d has %d bytes", i, size)
		}
	}
	got, want := all[2].Store.Alarms(), (kv.Alarm{Type: kv.AlarmNoSpace, Member: configs[1].ID})
	if !slices.Equal(got, []kv.Alarm{want}) {
		t.Errorf("the alarms are %v, want %v", got, want)
	}

	if err := all[1].Server.Close(); err != nil {
		t.Fatal(err)
	}
	all[1] = open(t, configs[1])
	<-all[1].Ready()
	if !full(all[1]) {
		t.Error("after a restart the member accepts a write")
	}
	c := caller{t, all[1].conn}
	if got := c.call("Range", `key:"k" keys_only:true`); !strings.Contains(got, "count:1") {
		t.Error(got)
	}
	if got := c.call("DeleteRange", `key:"k"`); !strings.Contains(got, "deleted:1") {
		t.Error(got)
	}
	current, _ := all[1].Store.Revision()
	c.call("Compact", fmt.Sprintf("revision:%d", current))
	for i, s := range all { // no client writes
		eventually(t, fmt.Sprintf("the space of member %d", i), func() bool { return s.Store.Size() < 10_000 })
	}
	eventually(t, "a write to be accepted", func() bool { return put(all[0], "new") == nil })
	if alarms := all[0].Store.Alarms(); len(alarms) > 0 {
		t.Errorf("there are still alarms: %v", alarms)
	}
}
