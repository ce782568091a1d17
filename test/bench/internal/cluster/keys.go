package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	KeyPrefix = "bench/"
	KeyBytes  = 32

	txnBytesMax = 1 << 20
)

// Key returns the n-th key.
func Key(n uint64) []byte { return appendKey(nil, n) }

func appendKey(b []byte, n uint64) []byte {
	return fmt.Appendf(b, KeyPrefix+"%0*d", KeyBytes-len(KeyPrefix), n)
}

// PutOp returns a put as an operation of a transaction.
func PutOp(put *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

// PutAny returns an operation that puts a value of the given size to a random key.
func (c *Client) PutAny(keys uint64, size int) load.Op {
	return func(ctx context.Context, _ load.Call) error {
		request := appendPut(make([]byte, 0, KeyBytes+size+16), rand.Uint64N(keys), size)
		return c.call(ctx, pb.KV_Put_FullMethodName, request)
	}
}

// GetAny returns an operation that gets a random key.
func (c *Client) GetAny(keys uint64) load.Op {
	return func(ctx context.Context, _ load.Call) error {
		return c.call(ctx, pb.KV_Range_FullMethodName, appendKeyField(nil, rand.Uint64N(keys)))
	}
}

// TxnAny returns an operation that compares the version of a random key, which must exist, and puts the key.
func (c *Client) TxnAny(keys uint64, size int) load.Op {
	return func(ctx context.Context, _ load.Call) error {
		key := Key(rand.Uint64N(keys))
		response, err := c.KV().Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER,
				TargetUnion: &pb.Compare_Version{}}},
			Success: []*pb.RequestOp{PutOp(&pb.PutRequest{Key: key, Value: RandomValue(size)})},
		})
		if err == nil && !response.Succeeded {
			return fmt.Errorf("key %s is missing", key)
		}
		return err
	}
}

// Fill describes puts in transactions.
type Fill struct {
	Puts    uint64
	Size    int                   // of a value
	Order   func(i uint64) uint64 // the i-th key, which must be unique in its transaction; nil: i
	PerTxn  int                   // zero: the server's default limit
	Clients int                   // zero: a default
}

// Fill sends the puts as fast as the members accept them.
func (c *Client) Fill(ctx context.Context, f Fill) error {
	if f.Order == nil {
		f.Order = func(i uint64) uint64 { return i }
	}
	perTxn := uint64(max(1, min(cmp.Or(f.PerTxn, 128), txnBytesMax/(f.Size+KeyBytes))))
	txns := (f.Puts + perTxn - 1) / perTxn
	err := load.ForEach(int(txns), cmp.Or(f.Clients, 8), func(txn int) error {
		from := uint64(txn) * perTxn
		return c.call(ctx, pb.KV_Txn_FullMethodName, f.request(from, min(from+perTxn, f.Puts)))
	})
	if err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	return nil
}

// request encodes a TxnRequest with the puts in [from, to).
func (f Fill) request(from, to uint64) []byte {
	const successField, requestPutField = 2, 2
	request := make([]byte, 0, int(to-from)*(KeyBytes+f.Size+24))
	var put, op []byte
	for i := from; i < to; i++ {
		put = appendPut(put[:0], f.Order(i), f.Size)
		op = appendField(op[:0], requestPutField, put)
		request = appendField(request, successField, op)
	}
	return request
}

// appendPut appends a PutRequest with a new value.
func appendPut(b []byte, key uint64, size int) []byte {
	const valueField = 2
	return appendField(appendKeyField(b, key), valueField, RandomValue(size))
}

// appendKeyField appends the first field of a PutRequest or a RangeRequest.
func appendKeyField(b []byte, key uint64) []byte {
	b = protowire.AppendTag(b, 1, protowire.BytesType)
	b = protowire.AppendVarint(b, KeyBytes)
	return appendKey(b, key)
}

func appendField(b []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}

// call sends an encoded request to the next member, and discards the response, because the clients share the CPUs with
// the servers.
func (c *Client) call(ctx context.Context, method string, request []byte) error {
	return c.next().Invoke(ctx, method, request, nil, grpc.ForceCodecV2(rawCodec{}))
}

// rawCodec sends pre-encoded requests, and discards responses.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (rawCodec) Unmarshal(mem.BufferSlice, any) error { return nil }

// randomBytes is the source of values. It is so large that compression finds no repeats.
var randomBytes = sync.OnceValue(func() []byte {
	b := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{1}).Read(b)
	return b
})

// RandomValue returns incompressible bytes, which the caller must not change.
func RandomValue(size int) []byte {
	all := randomBytes()
	at := rand.IntN(len(all) - size)
	return all[at : at+size]
}

// Scattered returns a key order that looks random, and visits every key once before it repeats one.
func Scattered(keys uint64) func(uint64) uint64 {
	step := uint64(float64(keys)*0.618) | 1
	for gcd(step, keys) != 1 {
		step += 2
	}
	return func(i uint64) uint64 { return i % keys * step % keys }
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// PrefixEnd returns the end of the range of all keys with a prefix that ends with a slash.
func PrefixEnd(prefix string) []byte { return []byte(prefix[:len(prefix)-1] + "0") }
