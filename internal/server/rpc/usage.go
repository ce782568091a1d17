package rpc

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// usageService is Balsa's own service for usage statistics: see usagepb.
type usageService struct {
	config     *member.Config
	store      part.Store
	recentKeys *usage.RecentKeys
	slowLog    *usage.SlowLog
	clients    *admit.Tracker
	reads      *reads.Barrier

	states *states
	Turn   chan struct{} // holds a token while a call scans the keys, one at a time

	Spaces []*space // cached results, oldest first; guarded by Turn
}

// NewUsage returns the service of a member.
func NewUsage(m *member.Member) *usageService {
	return &usageService{
		config: &m.Config, store: m.Store, recentKeys: m.RecentKeys, slowLog: m.SlowLog, reads: m.Reads,
		clients: m.Clients, states: newStates(m), Turn: make(chan struct{}, 1),
	}
}

// space is a cached result of Space.
type space struct {
	query    usage.Query
	prefixes []*usagepb.Prefix
	at       time.Time
	Until    time.Time
}

const (
	// spaceCacheFactor is how long a result is cached, as a multiple of the time it took to compute; at least
	// spaceCacheMin.
	spaceCacheFactor = 5
	spaceCacheMin    = time.Second
	// SpacesMax is how many results are cached, each for a different query.
	SpacesMax = 8
	// depthMax is the maximum prefix depth, in separators.
	depthMax = 8
	// UsageKeyBytesMax is the length to which keys are truncated. A result keeps thousands, and each may have
	// megabytes.
	UsageKeyBytesMax = 1024
	// usageEntryBytes is the memory of a recent key while the response is built.
	usageEntryBytes = 2 * usage.RequestKeyMax
)

func (s *usageService) description() *grpc.ServiceDesc {
	const name = "balsa.usage.Usage"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Space", s.Space), etcdapi.UnaryMethod(name, "Requests", s.recentRequests),
		s.states.method(name),
	}}
}

func parseQuery(r *usagepb.Question) (usage.Query, error) {
	q := usage.Query{Prefix: string(r.Prefix), Separator: r.Separator, Depth: int(r.Depth)}
	q.Separator, q.Depth = cmp.Or(q.Separator, "/"), cmp.Or(q.Depth, depthMax)
	if q.Depth < 0 {
		return q, status.Error(codes.InvalidArgument, "balsa: depth must not be negative")
	}
	if max(len(q.Prefix), len(q.Separator)) > UsageKeyBytesMax {
		return q, status.Errorf(codes.InvalidArgument, "balsa: use a prefix and a separator of at most %d bytes",
			UsageKeyBytesMax)
	}
	q.Depth = min(q.Depth, depthMax)
	return q, nil
}

// Space reports the space used by key prefix.
func (s *usageService) Space(ctx context.Context, r *usagepb.Question) (*usagepb.SpaceAnswer, error) {
	q, err := parseQuery(r)
	if err != nil {
		return nil, err
	}
	if err := s.reads.AwaitReadable(ctx, true); err != nil {
		return nil, err
	}
	select {
	case s.Turn <- struct{}{}:
		defer func() { <-s.Turn }()
	case <-ctx.Done():
		return nil, etcdapi.ContextError(ctx)
	}
	i := slices.IndexFunc(s.Spaces, func(a *space) bool { return a.query == q })
	if i < 0 || time.Now().After(s.Spaces[i].Until) {
		a, err := s.scan(ctx, q)
		if err != nil {
			return nil, err
		}
		if i >= 0 {
			s.Spaces = slices.Delete(s.Spaces, i, i+1)
		} else if len(s.Spaces) == SpacesMax {
			s.Spaces = slices.Delete(s.Spaces, 0, 1)
		}
		s.Spaces = append(s.Spaces, a)
		i = len(s.Spaces) - 1
	}
	a := s.Spaces[i]
	return &usagepb.SpaceAnswer{Prefixes: a.prefixes, AgeMs: time.Since(a.at).Milliseconds()}, nil
}

func (s *usageService) scan(ctx context.Context, q usage.Query) (*space, error) {
	started := time.Now()
	all := usage.NewPrefixes(q)
	count := func(w kv.Weight) {
		u := usage.Counts{usage.Keys: 1, usage.Bytes: w.Bytes, usage.OldBytes: w.Old}
		if w.Deleted {
			u[usage.Keys] = 0
		}
		if len(w.Key) > UsageKeyBytesMax {
			w.Key = strings.Clone(w.Key[:UsageKeyBytesMax])
		}
		all.Add(w.Key, &u)
	}
	if !reports.WeighKeys(ctx, s.store, q.Prefix, prefixEnd(q.Prefix), count) {
		return nil, etcdapi.ContextError(ctx)
	}
	now := time.Now()
	return &space{q, all.Result(1), now, now.Add(max(spaceCacheMin, spaceCacheFactor*now.Sub(started)))}, nil
}

// prefixEnd returns the smallest string that sorts after all strings with the prefix, or "" if there is none.
func prefixEnd(prefix string) string {
	for last := len(prefix) - 1; last >= 0; last-- {
		if prefix[last] < 0xff {
			return prefix[:last] + string([]byte{prefix[last] + 1})
		}
	}
	return ""
}

// recentRequests reports the recent request rates by key prefix, the slow requests, and the busiest clients.
func (s *usageService) recentRequests(ctx context.Context, r *usagepb.Question) (*usagepb.RequestsAnswer, error) {
	q, err := parseQuery(r)
	if err != nil {
		return nil, err
	}
	keys := s.recentKeys.Recent(q.Prefix)
	if err := budget.Of(ctx).Take(int64(len(keys)) * usageEntryBytes); err != nil {
		return nil, err
	}
	all := usage.NewPrefixes(q)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		all.Add(key, keys[key])
	}
	return &usagepb.RequestsAnswer{
		Prefixes: all.Result(usage.RequestSeconds), MemberId: s.config.ID,
		WindowMs: usage.RequestSeconds * 1000, Slow: s.slowLog.Slowest(), Clients: s.busiestClients(),
	}, nil
}

func (s *usageService) busiestClients() (all []*usagepb.Client) {
	_, busiest := s.clients.Load()
	for _, c := range busiest {
		all = append(all, &usagepb.Client{
			Name: strings.ToValidUTF8(c.Name, "?"), BusiestPrefix: c.Prefix,
			Requests: c.Requests, Traffic: c.Bytes, ScannedKeys: c.ScannedKeys, Refusals: c.Rejected + c.Refused,
			MemoryBytes: c.Memory, Streams: c.Streams,
		})
	}
	return all
}
