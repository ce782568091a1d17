package usage

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// RecentKeys records the keys that clients have used in the last seconds: all of them at low rates, and otherwise a
// sample. A use is sampled in proportion to its weight, so that one large list among many small reads is not missed.
type RecentKeys struct {
	// threshold is that of the current second.
	threshold atomic.Int64

	mu      sync.Mutex
	seconds [RequestSeconds + 1]requestSecond
}

// requestSecond is the sample of one second.
type requestSecond struct {
	unix int64
	// threshold is a power of two. A lighter use is kept with the probability weight/threshold.
	threshold int64
	kept      []request
}

// Use is what a client has done with a key, or with a range that starts at it. It has neither reads nor writes for a
// watch, and for a part of a streamed range.
type Use struct {
	Client             *fair.Ledger
	Reads, Writes      int64
	Bytes, ScannedKeys int64
}

// These cost about as much as one small request.
const bytesPerRequest, keysPerRequest = 8 << 10, 128

func (u *Use) cost() int64 { return 1 + u.Bytes/bytesPerRequest + u.ScannedKeys/keysPerRequest }

// weight is the cost, rounded down to a power of two.
func (u *Use) weight() int64 { return 1 << (bits.Len64(uint64(u.cost())) - 1) }

type request struct {
	key []byte
	Use
}

// standsFor returns how many uses one that was kept represents.
func (s *requestSecond) standsFor(q *request) int64 { return max(1, s.threshold/q.weight()) }

const (
	// RequestSeconds is the window over which rates are measured.
	RequestSeconds = 10
	// requestsMax is the sample size per second.
	requestsMax = 1024
	// RequestKeyMax is how many bytes of a key are kept.
	RequestKeyMax = 256
)

// Count records the keys that a unary call has read or written, and the number of keys that it has scanned.
func (r *RecentKeys) Count(c *rpcinfo.Call, client *fair.Ledger, scannedKeys int64) {
	use := Use{Client: client, Bytes: int64(c.ResponseBytes), ScannedKeys: scannedKeys}
	switch m := c.Request.(type) {
	case *pb.RangeRequest:
		use.Reads = 1
		Record(r, m.Key, use)
	case *pb.PutRequest:
		use.Writes = 1
		use.Bytes += int64(len(m.Value))
		Record(r, m.Key, use)
	case *pb.DeleteRangeRequest:
		use.Writes = 1
		Record(r, m.Key, use)
	case *pb.TxnRequest:
		response, _ := c.Response.(*pb.TxnResponse)
		r.countTxn(m, response, &use)
	}
}

// countTxn records the operations of the branch that was taken, or of the first branch if the transaction failed. If
// the branch is empty, it records the keys of the compares. The first operation that is not a put takes the response
// and the scans, which are in rest, unless a compare has a range.
func (r *RecentKeys) countTxn(m *pb.TxnRequest, response *pb.TxnResponse, rest *Use) {
	take := func(reads, writes int64) Use {
		use := *rest
		*rest = Use{Client: use.Client}
		use.Reads = reads
		use.Writes = writes
		return use
	}
	branch := m.Success
	if response != nil && !response.Succeeded {
		branch = m.Failure
	}
	for _, compare := range m.Compare {
		if len(compare.GetRangeEnd()) > 0 && len(branch) > 0 {
			Record(r, compare.GetKey(), take(0, 0))
		}
	}
	for i, op := range branch {
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			Record(r, op.RequestRange.GetKey(), take(1, 0))
		case *pb.RequestOp_RequestPut:
			put := op.RequestPut
			Record(r, put.GetKey(), Use{Client: rest.Client, Writes: 1, Bytes: int64(len(put.GetValue()))})
		case *pb.RequestOp_RequestDeleteRange:
			Record(r, op.RequestDeleteRange.GetKey(), take(0, 1))
		case *pb.RequestOp_RequestTxn:
			var inner *pb.TxnResponse
			if i < len(response.GetResponses()) {
				inner = response.Responses[i].GetResponseTxn()
			}
			if op.RequestTxn != nil {
				r.countTxn(op.RequestTxn, inner, rest)
			}
		}
	}
	if len(branch) == 0 {
		for _, compare := range m.Compare {
			Record(r, compare.GetKey(), take(1, 0))
		}
	}
}

// Record adds a use of a key to the sample. The caller must not change the key afterwards.
func Record[Key string | []byte](r *RecentKeys, key Key, use Use) {
	threshold := r.threshold.Load()
	if weight := use.weight(); weight < threshold && rand.Int64N(threshold) >= weight {
		return
	}
	if len(key) > RequestKeyMax {
		r.keep(request{append([]byte(nil), key[:RequestKeyMax]...), use}) // a subslice would keep the whole key
		return
	}
	r.keep(request{[]byte(key), use})
}

func (r *RecentKeys) keep(q request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.second(time.Now().Unix())
	s.kept = append(s.kept, q)
	for len(s.kept) == requestsMax {
		s.thin()
		r.threshold.Store(s.threshold)
	}
}

// second returns the sample of the current second, and resets it if the second is new. The caller holds the mutex.
func (r *RecentKeys) second(now int64) *requestSecond {
	s := &r.seconds[now%int64(len(r.seconds))]
	if s.unix != now {
		clear(s.kept)
		*s = requestSecond{unix: now, threshold: 1, kept: s.kept[:0]}
		r.threshold.Store(1)
	}
	return s
}

// thin doubles the threshold, and drops each lighter use with probability 1/2.
func (s *requestSecond) thin() {
	s.threshold *= 2
	s.kept = slices.DeleteFunc(s.kept, func(q request) bool { return q.weight() < s.threshold && rand.IntN(2) == 0 })
}

// visit calls f with each use of the last complete seconds, and how many it represents.
func (r *RecentKeys) visit(seconds int64, f func(q *request, times int64)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now().Unix()
	r.second(now) // resets the threshold: otherwise, after a busy second, requests of this one would be missed
	for i := range r.seconds {
		s := &r.seconds[i]
		if s.unix < now-seconds || s.unix >= now {
			continue
		}
		for j := range s.kept {
			f(&s.kept[j], s.standsFor(&s.kept[j]))
		}
	}
}

// Recent returns the uses of the keys with a prefix during the last RequestSeconds.
func (r *RecentKeys) Recent(prefix string) map[string]*Counts {
	all := map[string]*Counts{}
	r.visit(RequestSeconds, func(q *request, times int64) {
		if !strings.HasPrefix(string(q.key), prefix) {
			return
		}
		sum := all[string(q.key)]
		if sum == nil {
			sum = &Counts{}
			all[string(q.key)] = sum
		}
		sum.add(&Counts{
			reads: times * q.Reads, writes: times * q.Writes, traffic: times * q.Bytes, scanned: times * q.ScannedKeys,
		})
	})
	return all
}
