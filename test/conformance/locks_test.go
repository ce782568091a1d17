package conformance

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// lockCalls calls etcd's Lock and Election services, and records the results.
type lockCalls struct {
	t      *testing.T
	member *member
	locks  lock.LockClient
	votes  election.ElectionClient
	leases []int64
	before int64 // the revision before the first call
	ended  []string
}

// blockedWait is the timeout of a call that is expected to block.
const blockedWait = 300 * time.Millisecond

// TestLockServices makes the same calls against etcd and Balsa.
func TestLockServices(t *testing.T) {
	newPair(t).reset(t) // a lock without a name waits for every key that starts with a slash
	var ended [2][]string
	for i, m := range []*member{etcd(t).members[0], balsa(t).members[1]} {
		c := newLockCalls(t, m)
		c.takeLocks()
		c.elect()
		ended[i] = c.ended
	}
	if len(ended[0]) < 35 {
		t.Errorf("only %d calls were compared", len(ended[0]))
	}
	for i, want := range ended[0] {
		if got := ended[1][i]; got != want {
			t.Errorf("--- etcd:\n%s\n--- balsa:\n%s", want, got)
		}
	}
}

func newLockCalls(t *testing.T, m *member) *lockCalls {
	c := &lockCalls{t: t, member: m, locks: lock.NewLockClient(m.conn), votes: election.NewElectionClient(m.conn)}
	for range 4 {
		r, err := pb.NewLeaseClient(m.conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 600})
		if err != nil {
			t.Fatal(err)
		}
		c.leases = append(c.leases, r.ID)
	}
	r, err := m.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("before locks")})
	if err != nil {
		t.Fatal(err)
	}
	c.before = r.Header.Revision
	return c
}

var (
	lockRevisions = regexp.MustCompile(`\b(revision|create_revision|mod_revision|rev):(\d+)`)
	otherLeases   = regexp.MustCompile(`\b([0-9a-f]{13,16}\b|lease:\d+)`)
	lockTerms     = regexp.MustCompile(`raft_term:\d+`)
)

// mask replaces what differs between servers: leases, terms, and the starting revision.
func (c *lockCalls) mask(s string) string {
	for i, id := range c.leases {
		name := fmt.Sprintf("LEASE%d", i)
		s = strings.NewReplacer(fmt.Sprintf("%x", id), name, fmt.Sprint(id), name).Replace(s)
	}
	s = lockRevisions.ReplaceAllStringFunc(s, func(found string) string {
		name, number, _ := strings.Cut(found, ":")
		n, _ := strconv.ParseInt(number, 10, 64)
		return fmt.Sprintf("%s:+%d", name, n-c.before)
	})
	return lockTerms.ReplaceAllString(otherLeases.ReplaceAllString(s, "ANOTHER"), "raft_term:N")
}

func (c *lockCalls) note(what string, response proto.Message, err error) {
	c.noteLater(what, response, err)()
}

// noteLater returns a function that records the response. It is for concurrent calls.
func (c *lockCalls) noteLater(what string, response proto.Message, err error) func() {
	how := fmt.Sprintf("%v", status.Code(err))
	switch status.Code(err) {
	case codes.OK:
		response = proto.Clone(response)
		maskHeader(response)
		how = text(response)
	case codes.DeadlineExceeded, codes.Canceled: // from either the client's gRPC or the server
	default:
		how += ": " + status.Convert(err).Message()
	}
	return func() { c.ended = append(c.ended, what+": "+c.mask(how)) }
}

// queue returns the keys of a queue.
func (c *lockCalls) queue(name string) (keys []string) {
	c.t.Helper()
	r, err := c.member.kv.Range(c.t.Context(), &pb.RangeRequest{Key: []byte(name + "/"), RangeEnd: []byte(name + "0"),
		KeysOnly: true})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, kv := range r.Kvs {
		keys = append(keys, c.mask(string(kv.Key)))
	}
	return keys
}

// await waits until a queue has these keys.
func (c *lockCalls) await(name string, want ...string) {
	c.t.Helper()
	var got []string
	for end := time.Now().Add(waitTimeout); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		got = c.queue(name)
		if slices.Sort(got); slices.Equal(got, want) {
			return
		}
	}
	c.t.Fatalf("%s: the queue %s is %q, and not %q", c.member.name, name, got, want)
}

func (c *lockCalls) lock(wait time.Duration, name string, lease int64) (note func()) {
	ctx, cancel := context.WithTimeout(c.t.Context(), wait)
	defer cancel()
	r, err := c.locks.Lock(ctx, &lock.LockRequest{Name: []byte(name), Lease: lease})
	return c.noteLater("lock "+name, r, err)
}

func (c *lockCalls) unlock(key string) {
	r, err := c.locks.Unlock(c.t.Context(), &lock.UnlockRequest{Key: []byte(key)})
	c.note("unlock "+c.mask(key), r, err)
}

// later starts a blocking call, and returns a function that waits for it and records its result.
func later(call func() (note func())) (join func()) {
	ended := make(chan func(), 1)
	go func() { ended <- call() }()
	return func() { (<-ended)() }
}

func (c *lockCalls) takeLocks() {
	l := c.leases
	c.lock(waitTimeout, "l", l[0])()
	c.lock(waitTimeout, "l", l[0])() // this lease already holds the lock
	c.lock(blockedWait, "l", l[1])()
	c.await("l", "l/LEASE0") // a call that timed out leaves no key
	c.lock(waitTimeout, "", l[0])()
	c.lock(waitTimeout, "unknown lease", 12345)()
	c.lock(waitTimeout, "new lease", 0)()
	c.await("new lease", "new lease/ANOTHER")

	join := later(func() func() { return c.lock(waitTimeout, "l", l[1]) })
	c.await("l", "l/LEASE0", "l/LEASE1")
	c.unlock(fmt.Sprintf("l/%x", l[0]))
	join()

	join = later(func() func() { return c.lock(waitTimeout, "l", l[2]) })
	c.await("l", "l/LEASE1", "l/LEASE2")
	if _, err := pb.NewLeaseClient(c.member.conn).LeaseRevoke(c.t.Context(),
		&pb.LeaseRevokeRequest{ID: l[2]}); err != nil {
		c.t.Fatal(err)
	}
	c.unlock(fmt.Sprintf("l/%x", l[1]))
	join() // the lock's lease no longer exists

	c.unlock("nothing")
	c.unlock("")
}

func (c *lockCalls) campaign(wait time.Duration, name, value string, lease int64) (
	leader *election.LeaderKey, note func(),
) {
	ctx, cancel := context.WithTimeout(c.t.Context(), wait)
	defer cancel()
	r, err := c.votes.Campaign(ctx, &election.CampaignRequest{Name: []byte(name), Lease: lease, Value: []byte(value)})
	return r.GetLeader(), c.noteLater("campaign "+name+" "+value, r, err)
}

func (c *lockCalls) leader(name string) {
	r, err := c.votes.Leader(c.t.Context(), &election.LeaderRequest{Name: []byte(name)})
	c.note("leader "+name, r, err)
}

func (c *lockCalls) proclaim(what string, k *election.LeaderKey) {
	r, err := c.votes.Proclaim(c.t.Context(), &election.ProclaimRequest{Leader: k, Value: []byte(what)})
	c.note("proclaim with "+what, r, err)
}

func (c *lockCalls) resign(what string, k *election.LeaderKey) {
	r, err := c.votes.Resign(c.t.Context(), &election.ResignRequest{Leader: k})
	c.note("resign with "+what, r, err)
}

func (c *lockCalls) elect() {
	l := c.leases
	c.leader("e")
	campaign := func(wait time.Duration, name, value string, lease int64) *election.LeaderKey {
		k, note := c.campaign(wait, name, value, lease)
		note()
		return k
	}
	campaign(waitTimeout, "e", "a", l[0])
	campaign(waitTimeout, "e", "a", l[0])
	k := campaign(waitTimeout, "e", "b", l[0])
	c.leader("e")
	campaign(blockedWait, "e", "c", l[1])
	c.await("e", "e/LEASE0")
	campaign(waitTimeout, "unknown lease", "a", 12345)
	campaign(waitTimeout, "no lease", "a", 0)

	listening, stop := context.WithCancel(c.t.Context())
	stream, err := c.votes.Observe(listening, &election.LeaderRequest{Name: []byte("e")})
	if err != nil {
		c.t.Fatal(err)
	}
	observed := func() {
		r, err := stream.Recv()
		c.note("observed", r, err)
	}
	observed()
	c.proclaim("its key", k)
	observed()

	changed := func(change func(*election.LeaderKey)) *election.LeaderKey {
		other := proto.Clone(k).(*election.LeaderKey)
		change(other)
		return other
	}
	for _, wrong := range []struct {
		what string
		key  *election.LeaderKey
	}{{"no key", nil}, {"an empty key", &election.LeaderKey{}},
		{"another revision", changed(func(k *election.LeaderKey) { k.Rev++ })}} {
		c.proclaim(wrong.what, wrong.key)
		c.resign(wrong.what, wrong.key)
	}
	c.proclaim("an unknown lease", changed(func(k *election.LeaderKey) { k.Lease = 999 }))
	c.proclaim("no lease", changed(func(k *election.LeaderKey) { k.Lease = 0 }))
	observed()

	join := later(func() func() { _, note := c.campaign(waitTimeout, "e", "next", l[3]); return note })
	c.await("e", "e/LEASE0", "e/LEASE3")
	c.resign("its key", k)
	join()
	observed()
	c.resign("its key, again", k)
	c.leader("e")
	stop()
	observed()
}
