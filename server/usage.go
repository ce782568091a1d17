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
	question question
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
	usageEntryBytes = 2 * requestKeyMax
)

func newUsage(m *member) *usageService {
	return &usageService{member: m, turn: make(chan struct{}, 1)}
}

func (s *usageService) description() *grpc.ServiceDesc {
	const name = "balsa.usage.Usage"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		ownMethod(name, "Space", s.space), ownMethod(name, "Requests", s.lately), newStates(s.member).method(name),
	}}
}

func asked(r *usagepb.Question) (question, error) {
	q := question{prefix: string(r.Prefix), separator: r.Separator, depth: int(r.Depth)}
	q.separator, q.depth = cmp.Or(q.separator, "/"), cmp.Or(q.depth, depthMax)
	if q.depth < 0 {
		return q, status.Error(codes.InvalidArgument, "balsa: depth must not be negative")
	}
	if max(len(q.prefix), len(q.separator)) > usageKeyBytesMax {
		return q, status.Errorf(codes.InvalidArgument, "balsa: use a prefix and a separator of at most %d bytes",
			usageKeyBytesMax)
	}
	q.depth = min(q.depth, depthMax)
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
		return nil, contextError(ctx)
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
func (s *usageService) scan(ctx context.Context, q question) (*space, error) {
	began := time.Now()
	all := newPrefixes(q)
	count := func(w kv.Weight) {
		u := use{useKeys: 1, useBytes: w.Bytes, useOld: w.Old}
		if w.Deleted {
			u[useKeys] = 0
		}
		if len(w.Key) > usageKeyBytesMax {
			w.Key = strings.Clone(w.Key[:usageKeyBytesMax])
		}
		all.add(w.Key, &u)
	}
	end := afterPrefix(q.prefix)
	for next := q.prefix; ; {
		step := time.Now()
		if next = s.store.Weigh(next, end, scanStep, count); next == "" {
			break
		}
		select {
		case <-time.After(scanRests * time.Since(step)):
		case <-ctx.Done():
			return nil, contextError(ctx)
		}
	}
	now := time.Now()
	return &space{q, all.answer(1), now, now.Add(max(spaceKeptMin, spaceKept*now.Sub(began)))}, nil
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
	keys := s.requests.lately(q.prefix)
	if err := memory.Of(ctx).Take(int64(len(keys)) * usageEntryBytes); err != nil {
		return nil, err
	}
	all := newPrefixes(q)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		all.add(key, keys[key])
	}
	return &usagepb.RequestsAnswer{
		Prefixes: all.answer(requestSeconds), MemberId: s.config.ID,
		WindowMs: requestSeconds * 1000, Slow: s.slow.slowest(),
	}, nil
}
