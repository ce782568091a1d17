package conformance

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

// disarmAll disarms all alarms.
func (m *member) disarmAll(t testing.TB) {
	t.Helper()
	all, err := m.maintenance.Alarm(t.Context(), &pb.AlarmRequest{})
	if err != nil {
		t.Fatalf("%s: %v", m.name, err)
	}
	for _, a := range all.Alarms {
		if _, err := m.maintenance.Alarm(t.Context(),
			&pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm}); err != nil {
			t.Fatalf("%s: %v", m.name, err)
		}
	}
}

// sortAlarms puts alarms in a fixed order: etcd lists them in any order.
func sortAlarms(response proto.Message) {
	if r, ok := response.(*pb.AlarmResponse); ok {
		slices.SortFunc(r.Alarms, func(a, b *pb.AlarmMember) int {
			return cmp.Or(cmp.Compare(a.Alarm, b.Alarm), cmp.Compare(a.MemberID, b.MemberID))
		})
	}
}

// TestFullCluster fills a cluster of three, checks what still works, frees space as etcd's manual describes, and
// continues. etcd and Balsa must respond identically.
func TestFullCluster(t *testing.T) {
	t.Parallel() // it has its own clusters
	const quota = "--quota-backend-bytes=4000000"
	clusters := []*dynamicCluster{
		newDynamicCluster(t, "fulle", []string{etcdProgram()}, "--unsafe-no-fsync", "--log-level=fatal", quota),
		newDynamicCluster(t, "fullb", balsaServer(), quota),
	}
	results := make([]string, len(clusters))
	var both sync.WaitGroup
	for i, c := range clusters {
		c.startThree(t)
		both.Go(func() { results[i] = fillUp(t, c) })
	}
	both.Wait()
	if results[0] != results[1] {
		t.Errorf("etcd reports\n%s\nand Balsa\n%s", results[0], results[1])
	}
	if !strings.Contains(results[0], "database space exceeded") {
		t.Errorf("the clusters were not full:\n%s", results[0])
	}
}

func fillUp(t *testing.T, c *dynamicCluster) string {
	var results strings.Builder
	record := func(what string, err error) { fmt.Fprintf(&results, "%s: %v\n", what, err) }
	ctx, cancel := context.WithTimeout(t.Context(), 4*waitTimeout)
	defer cancel()
	value := string(bytes.Repeat([]byte("v"), 40_000))
	first := c.at(t, 0)
	var err error
	puts := 0
	for ; err == nil && puts < 1000; puts++ {
		_, err = first.Put(ctx, "k", value)
	}
	record("filled", err)
	if puts < 20 || puts > 200 {
		t.Errorf("%s: full after %d puts of 40 kB", c.name, puts)
	}
	for _, i := range three {
		at := c.at(t, i)
		_, err := at.Put(ctx, "a", "1")
		record("put", err)
		_, err = at.Txn(ctx).Then(clientv3.OpTxn(nil, nil, []clientv3.Op{clientv3.OpPut("a", "1")})).Commit()
		record("txn", err)
		_, err = at.Grant(ctx, 60)
		record("grant", err)
		r, err := at.Get(ctx, "k", clientv3.WithCountOnly())
		record("get", err)
		fmt.Fprintln(&results, r.Count)
		_, err = at.Txn(ctx).If(clientv3.Compare(clientv3.Version("k"), "=", 0)).Then(clientv3.OpDelete("z")).Commit()
		record("txn without puts", err)
		alarms, err := at.AlarmList(ctx)
		record("alarms", err)
		fmt.Fprintln(&results, len(alarms.Alarms) > 0 && alarms.Alarms[0].Alarm == pb.AlarmType_NOSPACE)
	}
	deleted, err := first.Delete(ctx, "k")
	record("delete", err)
	_, err = first.Compact(ctx, deleted.Header.Revision)
	record("compact", err)
	for _, i := range three {
		_, _ = first.Defragment(ctx, c.client(i)) // only etcd needs this
	}
	_, err = first.AlarmDisarm(ctx, &clientv3.AlarmMember{})
	record("disarm", err)
	for _, i := range three {
		_, err = c.at(t, i).Put(ctx, "a", value)
		record("put", err)
	}
	return results.String()
}
