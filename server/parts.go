package server

import (
	"encoding/binary"
	"sync"

	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// An answer with many keys is encoded while it is read from the store, part by part. So it is in memory once, and not
// as the store's keys, as messages and as bytes. Each part is free as soon as it is sent.

const (
	// partBytes is how much memory a part of an encoded answer takes. With a larger value it takes more.
	partBytes = 256 << 10
	// pageBytes is about how much is read from the store at a time. An answer that is no larger is not encoded in
	// parts.
	pageBytes = 32 << 10
	// keyOverheadBytes is by how much a key and its value can get longer at most when they are encoded.
	keyOverheadBytes = 64
)

// partBuffers keeps the memory of parts that were sent for the next ones.
var partBuffers = sync.Pool{New: func() any {
	b := make([]byte, 0, partBytes)
	return &b
}}

// parts encodes what a pager reads.
type parts struct {
	pages *pager
	kvs   []kv.KeyValue // read, and not encoded yet; none at the end
	keys  int64         // encoded so far
}

// next returns the next keys, encoded as the field kvs of a RangeResponse.
func (p *parts) next() (data []byte, err error) {
	need := spaceFor(p.kvs)
	if need > partBytes {
		data = make([]byte, 0, need)
	} else {
		data = (*partBuffers.Get().(*[]byte))[:0]
	}
	for len(p.kvs) > 0 && spaceFor(p.kvs) <= cap(data)-len(data) {
		data = appendKeys(data, p.kvs)
		p.keys += int64(len(p.kvs))
		if p.kvs, err = p.pages.next(pageBytes); err != nil {
			return nil, err
		}
	}
	return data, nil
}

func spaceFor(kvs []kv.KeyValue) (bytes int) {
	for i := range kvs {
		bytes += len(kvs[i].Key) + len(kvs[i].Value) + keyOverheadBytes
	}
	return bytes
}

// encodedBytes is how many bytes the keys take in an answer.
func encodedBytes(kvs []kv.KeyValue) (bytes int64) {
	for i := range kvs {
		n := proto.Size(keyValue(&kvs[i]))
		bytes += int64(1 + protowire.SizeBytes(n))
	}
	return bytes
}

// kvsField is the number of the field kvs in RangeResponse.
const kvsField = 2

func appendKeys(data []byte, kvs []kv.KeyValue) []byte {
	var message mvccpb.KeyValue // one for all
	for i := range kvs {
		fillKeyValue(&message, &kvs[i])
		data = protowire.AppendTag(data, kvsField, protowire.BytesType)
		data = binary.AppendUvarint(data, uint64(proto.Size(&message)))
		data, _ = proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(data, &message) // cannot fail
	}
	return data
}

// partPool takes the parts that gRPC has sent.
type partPool struct{}

// Get implements mem.BufferPool. Nobody calls it, because each part is one buffer.
func (partPool) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool.
func (partPool) Put(data *[]byte) {
	if cap(*data) == partBytes {
		partBuffers.Put(data)
	}
}

// encodedRange is a RangeResponse whose keys are encoded already. It is sent as that, or as a part of a stream.
type encodedRange struct {
	rest     *pb.RangeResponse // without keys
	keys     int64
	kvs      mem.BufferSlice
	charged  int64 // to the call's account, for kvs
	inStream bool
}

// marshal returns the bytes of the message, with its fields in their order.
func (r *encodedRange) marshal() (mem.BufferSlice, error) {
	head, err := proto.Marshal(&pb.RangeResponse{Header: r.rest.Header})
	if err != nil {
		return nil, err
	}
	tail, err := proto.Marshal(&pb.RangeResponse{More: r.rest.More, Count: r.rest.Count})
	if err != nil {
		return nil, err
	}
	if r.inStream { // a RangeStreamResponse, whose only field is the RangeResponse
		bytes := len(head) + r.kvs.Len() + len(tail)
		head = append(binary.AppendUvarint(protowire.AppendTag(nil, 1, protowire.BytesType), uint64(bytes)), head...)
	}
	all := append(mem.BufferSlice{mem.SliceBuffer(head)}, r.kvs...)
	return append(all, mem.SliceBuffer(tail)), nil
}

// free forgets an answer that is not sent. It may be nil.
func (r *encodedRange) free() {
	if r != nil {
		r.kvs.Free()
	}
}

// size is the length of the message, for the log of slow requests.
func (r *encodedRange) size() int { return r.kvs.Len() + proto.Size(r.rest) }
