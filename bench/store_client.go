package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	storeConnections = 8
	keyBytes         = 32
	valueBytes       = 256
	txnOps           = 128 // the server's default limit
	txnBytesMax      = 1 << 20
	fillClients      = 8
)

// storeClient calls the members of a cluster round-robin. It encodes requests itself and does not decode most
// responses, because it shares the CPUs with the servers.
type storeClient struct {
	conns  []*grpc.ClientConn // the first ones connect to one member each, in order
	lean   []*leanConn        // for small requests, after connect
	spread int                // how many of the connections carry the load
	turn   atomic.Uint64
}

// next returns the index of the connection for the next request.
func (c *storeClient) next() int { return int(c.turn.Add(1) % uint64(c.spread)) }

// kv returns a client for the next request.
func (c *storeClient) kv() pb.KVClient { return pb.NewKVClient(c.conns[c.next()]) }

// connect opens the lean connections.
func (c *storeClient) connect(members []*serverProcess) error {
	for i := range storeConnections {
		conn, err := dialLean(members[i%len(members)].address())
		if err != nil {
			return err
		}
		c.lean = append(c.lean, conn)
	}
	return nil
}

// dialServers connects to the members round-robin. token is empty unless authentication is enabled.
func dialServers(members []*serverProcess, connections int, token bearerToken) (*storeClient, error) {
	c := &storeClient{spread: connections}
	for i := range max(connections, len(members)) {
		conn, err := members[i%len(members)].dial(token)
		if err != nil {
			c.close()
			return nil, err
		}
		c.conns = append(c.conns, conn)
	}
	return c, nil
}

func (p *serverProcess) dial(token bearerToken) (*grpc.ClientConn, error) {
	const window = 4 << 20 // a small one would cost both sides CPU for window updates
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(p.engine.certs.client()),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.WaitForReady(true)),
		// A start is measured by the first response, so a client must reconnect without a long backoff.
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: callTimeout, Backoff: backoff.Config{
			BaseDelay: 5 * time.Millisecond, Multiplier: 1, MaxDelay: 5 * time.Millisecond,
		}}),
	}
	if token != "" {
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	return grpc.NewClient("passthrough:///"+p.address(), options...)
}

func (c *storeClient) close() {
	for _, conn := range c.conns {
		conn.Close()
	}
	for _, conn := range c.lean {
		conn.close()
	}
}

// ready waits until a member serves a linearizable read.
func (c *storeClient) ready(ctx context.Context, member int) error {
	for {
		_, err := pb.NewKVClient(c.conns[member]).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(5 * time.Millisecond) // there is no leader yet
	}
}

// grantLease grants a lease, because production clusters have leases.
func (c *storeClient) grantLease(ctx context.Context) error {
	_, err := pb.NewLeaseClient(c.conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})
	return err
}

// rawCodec sends pre-encoded requests, and discards responses.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (rawCodec) Unmarshal(mem.BufferSlice, any) error { return nil }

// The methods for call.
const (
	methodPut   = "/etcdserverpb.KV/Put"
	methodRange = "/etcdserverpb.KV/Range"
	methodTxn   = "/etcdserverpb.KV/Txn"
)

// call sends a request to the next member.
func (c *storeClient) call(ctx context.Context, method string, request []byte) error {
	turn := c.next()
	if c.lean != nil && len(request) <= leanBytesMax {
		return c.lean[turn].call(ctx, method, request)
	}
	return c.conns[turn].Invoke(ctx, method, request, nil, grpc.ForceCodecV2(rawCodec{}))
}

// randomBytes is the source of values. It is so large that compression finds no repeats.
var randomBytes = sync.OnceValue(func() []byte {
	b := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{1}).Read(b)
	return b
})

func randomValue(size int) []byte {
	all := randomBytes()
	at := rand.IntN(len(all) - size)
	return all[at : at+size]
}

func appendStoreKey(b []byte, n uint64) []byte { return fmt.Appendf(b, "bench/%0*d", keyBytes-6, n) }

// appendPut appends a PutRequest with a new value.
func appendPut(b []byte, key uint64, size int) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, 1, protowire.BytesType), keyBytes)
	b = appendStoreKey(b, key)
	return protowire.AppendBytes(protowire.AppendTag(b, 2, protowire.BytesType), randomValue(size))
}

// putAny returns a function that puts a value of the given size to a random key.
func (c *storeClient) putAny(keys uint64, size int) func(context.Context) error {
	return func(ctx context.Context) error {
		return c.call(ctx, methodPut, appendPut(make([]byte, 0, keyBytes+size+16), rand.Uint64N(keys), size))
	}
}

// getAny returns a function that gets a random key.
func (c *storeClient) getAny(keys uint64) func(context.Context) error {
	return func(ctx context.Context) error {
		b := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.BytesType), keyBytes)
		return c.call(ctx, methodRange, appendStoreKey(b, rand.Uint64N(keys)))
	}
}

// putAll puts n keys in transactions, from several clients. keyOf returns the i-th key; within a transaction they
// must differ.
func (c *storeClient) putAll(ctx context.Context, n uint64, size, ops, clients int, keyOf func(i uint64) uint64) error {
	each := uint64(max(1, min(ops, txnBytesMax/(size+keyBytes))))
	var claimed atomic.Uint64
	var all sync.WaitGroup
	errs := make([]error, clients)
	for i := range clients {
		all.Go(func() {
			var put, request []byte
			for errs[i] == nil {
				from := claimed.Add(each) - each
				if from >= n {
					return
				}
				request = make([]byte, 0, cap(request)) // gRPC may still refer to the previous buffer
				for k := from; k < min(from+each, n); k++ {
					put = appendPut(put[:0], keyOf(k), size)
					// TxnRequest.success, a RequestOp with request_put
					head := protowire.SizeTag(2) + protowire.SizeBytes(len(put))
					request = protowire.AppendVarint(protowire.AppendTag(request, 2, protowire.BytesType), uint64(head))
					request = protowire.AppendBytes(protowire.AppendTag(request, 2, protowire.BytesType), put)
				}
				errs[i] = c.call(ctx, methodTxn, request)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// inOrder is the key order of a fill.
func inOrder(i uint64) uint64 { return i }

// scattered returns a key order that looks random, and visits every key once before it repeats one.
func scattered(keys uint64) func(uint64) uint64 {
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

// compact discards all superseded revisions.
func (c *storeClient) compact(ctx context.Context) error {
	kv := pb.NewKVClient(c.conns[0])
	now, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	if err != nil {
		return err
	}
	_, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: now.Header.Revision})
	if status.Code(err) == codes.OutOfRange { // nothing was written since the last compaction
		err = nil
	}
	return err
}

// compactEvery compacts until ctx ends, as Kubernetes does every five minutes. Without it the history grows.
func (c *storeClient) compactEvery(ctx context.Context, d time.Duration) error {
	for ticker := time.NewTicker(d); ; {
		select {
		case <-ctx.Done():
			ticker.Stop()
			return nil
		case <-ticker.C:
			if err := c.compact(ctx); err != nil && ctx.Err() == nil {
				return fmt.Errorf("compact: %w", err)
			}
		}
	}
}
