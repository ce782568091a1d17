package server

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/usage"
	"github.com/balsa-raft/balsa/server/usagepb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// usageService is Balsa's own service that says who uses this member: see usagepb.
type usageService struct {
	*member
	turn chan struct{} // holds a token while a call scans the keys, one at a time

	spaces []*space // the last answers, oldest first; only the call that has the turn uses them
}

// space is an answer of Space, which counts for a while.
type space struct {
	question usage.Query
	prefixes []*usagepb.Prefix
	at       time.Time
	until    time.Time
}

const (
	// scanStep is how many keys are scanned before the scan rests. That takes about a millisecond.
	scanStep = 4096
	// scanRests: a scan rests this many times as long as it works, and so leaves most of a processor to others.
	scanRests = 3
	// spaceKept: an answer counts this many times as long as it took to make, but at least for spaceKeptMin.
	spaceKept    = 5
	spaceKeptMin = time.Second
	// spacesMax is how many answers are kept, each for another question.
	spacesMax = 8
	// depthMax is how many separators deep prefixes are looked for.
	depthMax = 8
	// usageKeyBytesMax is how much of a key counts. An answer keeps thousands of keys, and each may have megabytes.
	usageKeyBytesMax = 1024
	// usageEntryBytes is what a recent key takes until the answer is made.
	usageEntryBytes = 2 * usage.RequestKeyMax
)

func newUsage(m *member) *usageService {
	return &usageService{member: m, turn: make(chan struct{}, 1)}
}

func (s *usageService) description() *grpc.ServiceDesc {
	const name = "balsa.usage.Usage"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Space", s.space), etcdapi.UnaryMethod(name, "Requests", s.lately),
		newStates(s.member).method(name),
	}}
}

func asked(r *usagepb.Question) (usage.Query, error) {
	q := usage.Query{Prefix: string(r.Prefix), Separator: r.Separator, Depth: int(r.Depth)}
	q.Separator, q.Depth = cmp.Or(q.Separator, "/"), cmp.Or(q.Depth, depthMax)
	if q.Depth < 0 {
		return q, status.Error(codes.InvalidArgument, "balsa: depth must not be negative")
	}
	if max(len(q.Prefix), len(q.Separator)) > usageKeyBytesMax {
		return q, status.Errorf(codes.InvalidArgument, "balsa: use a prefix and a separator of at most %d bytes",
			usageKeyBytesMax)
	}
	q.Depth = min(q.Depth, depthMax)
	return q, nil
}

// space says what the keys take.
func (s *usageService) space(ctx context.Context, r *usagepb.Question) (*usagepb.SpaceAnswer, error) {
	q, err := asked(r)
	if err != nil {
		return nil, err
	}
	if err := s.ready(ctx, true); err != nil {
		return nil, err
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, etcdapi.ContextError(ctx)
	}
	i := slices.IndexFunc(s.spaces, func(a *space) bool { return a.question == q })
	if i < 0 || time.Now().After(s.spaces[i].until) {
		a, err := s.scan(ctx, q)
		if err != nil {
			return nil, err
		}
		if i >= 0 {
			s.spaces = slices.Delete(s.spaces, i, i+1)
		} else if len(s.spaces) == spacesMax {
			s.spaces = slices.Delete(s.spaces, 0, 1)
		}
		s.spaces = append(s.spaces, a)
		i = len(s.spaces) - 1
	}
	a := s.spaces[i]
	return &usagepb.SpaceAnswer{Prefixes: a.prefixes, AgeMs: time.Since(a.at).Milliseconds()}, nil
}

// scan reads the keys in small steps, each from the store as it is then. What is written meanwhile may be counted
// or not.
func (s *usageService) scan(ctx context.Context, q usage.Query) (*space, error) {
	began := time.Now()
	all := usage.NewPrefixes(q)
	count := func(w kv.Weight) {
		u := usage.Counts{usage.Keys: 1, usage.Bytes: w.Bytes, usage.OldBytes: w.Old}
		if w.Deleted {
			u[usage.Keys] = 0
		}
		if len(w.Key) > usageKeyBytesMax {
			w.Key = strings.Clone(w.Key[:usageKeyBytesMax])
		}
		all.Add(w.Key, &u)
	}
	end := afterPrefix(q.Prefix)
	for next := q.Prefix; ; {
		step := time.Now()
		if next = s.store.Weigh(next, end, scanStep, count); next == "" {
			break
		}
		select {
		case <-time.After(scanRests * time.Since(step)):
		case <-ctx.Done():
			return nil, etcdapi.ContextError(ctx)
		}
	}
	now := time.Now()
	return &space{q, all.Result(1), now, now.Add(max(spaceKeptMin, spaceKept*now.Sub(began)))}, nil
}

// afterPrefix returns the first text that comes after all texts with the prefix, or nothing if there is none.
func afterPrefix(prefix string) string {
	for last := len(prefix) - 1; last >= 0; last-- {
		if prefix[last] < 0xff {
			return prefix[:last] + string([]byte{prefix[last] + 1})
		}
	}
	return ""
}

// lately says what clients have recently asked of this member.
func (s *usageService) lately(ctx context.Context, r *usagepb.Question) (*usagepb.RequestsAnswer, error) {
	q, err := asked(r)
	if err != nil {
		return nil, err
	}
	keys := s.requests.Recent(q.Prefix)
	if err := memory.Of(ctx).Take(int64(len(keys)) * usageEntryBytes); err != nil {
		return nil, err
	}
	all := usage.NewPrefixes(q)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		all.Add(key, keys[key])
	}
	return &usagepb.RequestsAnswer{
		Prefixes: all.Result(usage.RequestSeconds), MemberId: s.config.ID,
		WindowMs: usage.RequestSeconds * 1000, Slow: s.slow.Slowest(),
	}, nil
}
