package ranges

import (
	"encoding/binary"
	"sync"

	"github.com/balsa-raft/balsa/internal/encoding/keyvalue"
	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A response with many keys is encoded part by part while it is read from the store. So it is in memory once, instead
// of as store records, as messages and as bytes. Each part is freed as soon as it is sent.

const (
	// PartBytes is the size of a part of an encoded response. A part with a larger value is larger.
	PartBytes = 256 << 10
	// PageBytes is the approximate size read before encoding starts. A response up to this size is not encoded in
	// parts.
	PageBytes = 32 << 10
	// keyOverheadBytes is the maximum encoding overhead of a key and its value.
	keyOverheadBytes = 64
)

// partBuffers recycles the buffers of sent parts.
var partBuffers = sync.Pool{New: func() any {
	b := make([]byte, 0, PartBytes)
	return &b
}}

// Encoder encodes what a pager reads.
type Encoder struct {
	Pages *Pager
	KVs   []kv.KeyValue // read but not yet encoded; empty at the end
	Keys  int64         // encoded so far
}

// Next returns the next keys, encoded as the field kvs of a RangeResponse.
func (p *Encoder) Next() (data []byte, err error) {
	need := SpaceFor(p.KVs)
	if need > PartBytes {
		data = make([]byte, 0, need)
	} else {
		data = (*partBuffers.Get().(*[]byte))[:0]
	}
	for i := range p.KVs {
		data = keyvalue.AppendField(data, kvsField, p.KVs[i].Key, versionOf(&p.KVs[i]))
	}
	if p.Keys, p.KVs = p.Keys+int64(len(p.KVs)), nil; p.Pages.Ended {
		return data, nil
	}
	err = p.Pages.scan(func(key []byte, v *kv.Version) bool {
		space := len(key) + len(v.Value) + keyOverheadBytes
		switch {
		case len(p.KVs) > 0:
			return false
		case space <= cap(data)-len(data):
			data = keyvalue.AppendField(data, kvsField, key, (*keyvalue.Version)(v))
			p.Keys++
		case p.Pages.covers(int64(space + keyInPageBytes)):
			p.KVs = []kv.KeyValue{copyOf(key, v)}
		default:
			return false
		}
		return true
	})
	if err == nil && len(p.KVs) == 0 { // the next key is large, and has to be charged
		p.KVs, err = p.Pages.Next(0)
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

func versionOf(k *kv.KeyValue) *keyvalue.Version {
	return &keyvalue.Version{
		Value: k.Value, CreateRevision: k.CreateRevision, ModRevision: k.ModRevision, Version: k.Version,
		Lease: k.Lease,
	}
}

func SpaceFor(kvs []kv.KeyValue) (bytes int) {
	for i := range kvs {
		bytes += len(kvs[i].Key) + len(kvs[i].Value) + keyOverheadBytes
	}
	return bytes
}

// EncodedBytes returns the size of the keys in an encoded response.
func EncodedBytes(kvs []kv.KeyValue) (bytes int64) {
	for i := range kvs {
		bytes += int64(keyvalue.FieldBytes(len(kvs[i].Key), versionOf(&kvs[i])))
	}
	return bytes
}

// kvsField is the number of the field kvs in RangeResponse.
const kvsField = 2

// PartPool recycles the parts that gRPC has sent.
type PartPool struct{}

// Get implements mem.BufferPool. It is never called, because each part is one buffer.
func (PartPool) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool.
func (PartPool) Put(data *[]byte) {
	if cap(*data) == PartBytes {
		partBuffers.Put(data)
	}
}

// Response is a RangeResponse whose keys are already encoded. It is sent as a unary response, or as part of a stream.
type Response struct {
	Rest     *pb.RangeResponse // without keys
	Keys     int64
	KVs      mem.BufferSlice
	Charged  int64 // bytes charged to the call's account for KVs
	InStream bool
}

// Marshal returns the encoded message, with its fields in field number order.
func (r *Response) Marshal() (mem.BufferSlice, error) {
	head, err := proto.Marshal(&pb.RangeResponse{Header: r.Rest.Header})
	if err != nil {
		return nil, err
	}
	tail, err := proto.Marshal(&pb.RangeResponse{More: r.Rest.More, Count: r.Rest.Count})
	if err != nil {
		return nil, err
	}
	if r.InStream { // a RangeStreamResponse, whose only field is the RangeResponse
		bytes := len(head) + r.KVs.Len() + len(tail)
		head = append(binary.AppendUvarint(protowire.AppendTag(nil, 1, protowire.BytesType), uint64(bytes)), head...)
	}
	all := append(mem.BufferSlice{mem.SliceBuffer(head)}, r.KVs...)
	return append(all, mem.SliceBuffer(tail)), nil
}

// Free releases a response that is not sent. r may be nil.
func (r *Response) Free() {
	if r != nil {
		r.KVs.Free()
	}
}
