package conformance

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/prototext"
)

// fatalToEtcd is a transaction that crashes etcd 3.6 and 3.7. It deletes a key, and then puts it with ignore_value.
// Because of the range end, etcd's check for duplicate keys misses that. etcd then looks up the deleted value, on every
// member, and again after each restart. No random sequence has this transaction: see avoidEtcdCrash.
const fatalToEtcd = `success:{request_delete_range:{key:"a" range_end:"\x00"}} success:{request_put:{key:"a" ` +
	`ignore_value:true}}`

// TestSurvival sends Balsa the transaction that crashes etcd. There is no value to keep, so the value becomes empty.
func TestSurvival(t *testing.T) {
	txn := &pb.TxnRequest{}
	if err := prototext.Unmarshal([]byte(fatalToEtcd), txn); err != nil {
		t.Fatal(err)
	}
	c := balsa(t)
	for i, m := range c.members {
		m.mustSend(t, everything)
		m.mustSend(t, &pb.PutRequest{Key: []byte("a"), Value: []byte("1")})
		m.mustSend(t, txn)
		for j, reader := range c.members {
			r, err := reader.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
			if err != nil || len(r.Kvs) != 1 || len(r.Kvs[0].Value) != 0 || r.Kvs[0].Version != 1 {
				t.Errorf("sent to %s, read from %s: %v, %v", role(i), role(j), r, err)
			}
		}
	}
	balsa(t) // checks that its processes still run
}
