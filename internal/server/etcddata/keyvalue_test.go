package etcddata

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/keyvalue"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

func FuzzParseKeyValue(f *testing.F) {
	v := kv.Version{Value: []byte("value"), CreateRevision: 2, ModRevision: 300, Version: 4, Lease: -5}
	f.Add(keyvalue.Append(nil, "key", &v))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := parseKeyValue(b)
		var want mvccpb.KeyValue
		if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, &want) != nil {
			return
		}
		encoded, _ := proto.Marshal(&want)
		if err != nil || string(keyvalue.Append(nil, c.Key, &c.Now)) != string(encoded) {
			t.Errorf("got %+v, %v; want %v", c, err, &want)
		}
	})
}
