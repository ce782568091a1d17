package access

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// cluster has members that share one auth state, and call each other directly.
type cluster struct {
	part.Store
	part.Peers
	t  *testing.T
	id uint64

	mu      sync.Mutex
	users   *auth.State
	members []node.Member
	running map[balsa.NodeID]*member
}

type member struct {
	*cluster
	part.Node
	id     balsa.NodeID
	ring   *Ring
	tokens *authn.Tokens
	stop   func()
}

func newCluster(t *testing.T, id uint64, size int) *cluster {
	c := &cluster{t: t, id: id, users: auth.New(), running: map[balsa.NodeID]*member{}}
	for i := range size {
		c.members = append(c.members, node.Member{ID: balsa.NodeID(i + 1)})
	}
	c.pin(somePin)
	c.change(auth.Change{Op: auth.UserAdd, User: auth.Root},
		auth.Change{Op: auth.UserGrantRole, User: auth.Root, Role: auth.Root})
	c.enable("in the archive")
	return c
}

func (c *cluster) Timeout(_ balsa.NodeID, least time.Duration) time.Duration { return least }

var somePin = string(peerkey.NewSecret(peerkey.Seed{}).Key)

// pin sets the pin of the first member.
func (c *cluster) pin(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.Clone(c.members)
	c.members[0].Name = name
}

func (c *cluster) change(all ...auth.Change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, change := range all {
		var err error
		if c.users, err = c.users.Change(&change); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *cluster) enable(key string) {
	c.change(auth.Change{Op: auth.SetTokenKey, Key: []byte(key)}, auth.Change{Op: auth.Enable})
}

func (c *cluster) Auth() *auth.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.users
}

func (c *cluster) AwaitReadable(context.Context, bool) error { return nil }

func (m *member) Status() node.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return node.Status{ID: m.id, Cluster: m.cluster.id, Members: m.members}
}

func (c *cluster) Conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, isUp := c.running[to]
	if !isUp {
		return nil, status.Error(codes.Unavailable, "down")
	}
	return conn{to: m}, nil
}

type conn struct {
	grpc.ClientConnInterface
	to *member
}

func (c conn) Invoke(ctx context.Context, _ string, request, response any, _ ...grpc.CallOption) error {
	got, err := c.to.ring.serveExchange(ctx, request.(*wrapperspb.BytesValue))
	response.(*wrapperspb.BytesValue).Value = got.GetValue()
	return err
}

func (c *cluster) set(id balsa.NodeID, m *member, isUp bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[id] = m; !isUp {
		delete(c.running, id)
	}
}

func newDisk(t *testing.T) vfs.FS {
	disk := memfs.New()
	if err := disk.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	return disk
}

func newTokens(keys authn.Keys) *authn.Tokens {
	simple, _ := authn.NewSigner("simple")
	return authn.NewTokens(simple, keys, time.Hour)
}

func (c *cluster) start(id balsa.NodeID, disk vfs.FS, address string) *member {
	m := &member{cluster: c, id: id}
	m.ring = NewRing(nodetest.Given{
		FS: disk, MemberDir: "data", Node: m, Store: c, Peers: c,
		Settings: &settings.Settings{AdvertisePeer: address},
	}.Base(), c)
	m.tokens = newTokens(m.ring)
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.ring.Run(ctx) })
	m.stop = func() { c.set(id, nil, false); cancel(); running.Wait() }
	c.set(id, m, true)
	synctest.Wait()
	return m
}

func (m *member) login() string {
	token, err := m.tokens.Issue(m.t.Context(), m.Auth(), auth.Root)
	if err != nil {
		m.t.Fatal(err)
	}
	return token
}

func (m *member) expect(want bool, what, token string) {
	m.t.Helper()
	if _, err := m.tokens.Check(m.t.Context(), m.Auth(), token); (err == nil) != want {
		m.t.Errorf("member %d, %s: got %v, want it to be accepted: %v", m.id, what, err, want)
	}
}

// TestTokensOutliveTheirIssuer: a client keeps its token through a failover, a restart of all, and a replacement.
func TestTokensOutliveTheirIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCluster(t, 7, 3), newDisk(t)
		first, second := c.start(1, newDisk(t), "a"), c.start(2, disk, "b")
		token := first.login()
		first.stop()
		second.expect(true, "after a failover", token)
		second.stop()
		second = c.start(2, disk, "b")
		second.expect(true, "after a restart", token)
		third := c.start(3, newDisk(t), "c")
		second.stop()
		third.expect(true, "at a new member", token)

		c.change(auth.Change{Op: auth.Disable})
		c.enable("another")
		third.expect(false, "after authentication was disabled", token)
		third.expect(true, "after a new login", third.login())
	})
}

// TestKeysConverge: members that have each created a key accept all of them at once.
func TestKeysConverge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 2)
		first := c.start(1, newDisk(t), "a")
		c.set(1, nil, false)
		fromFirst := first.login()
		second := c.start(2, memfs.New(), "b") // it cannot save its keys
		fromSecond := second.login()
		first.expect(true, "the second's token", fromSecond)
		second.expect(true, "the first's token", fromFirst)
	})
}

func TestCopyHasOtherKeys(t *testing.T) {
	for _, of := range []struct {
		cluster uint64
		address string
	}{{8, "a"}, {7, "b"}} {
		synctest.Test(t, func(t *testing.T) {
			disk := newDisk(t)
			original := newCluster(t, 7, 1).start(1, disk, "a")
			token := original.login()
			copied := newCluster(t, of.cluster, 1).start(1, disk, of.address)
			copied.expect(false, "the original's token", token)
			original.expect(false, "the copy's token", copied.login())
		})
	}
}

// replicatedKey signs as anyone who has a backup can.
type replicatedKey struct{}

func (replicatedKey) Valid(a *auth.State) [][]byte         { return [][]byte{a.TokenKey()} }
func (replicatedKey) Prepare(context.Context, *auth.State) {}
func (replicatedKey) Refresh(context.Context)              {}

// TestNoExchangeWithoutPins: until the first pin, any process could respond at a peer's address, or ask for the keys.
// The replicated key is not valid then either.
func TestNoExchangeWithoutPins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 2)
		forged := (&member{cluster: c, tokens: newTokens(replicatedKey{})}).login()
		c.pin("")
		first, second := c.start(1, newDisk(t), "a"), c.start(2, newDisk(t), "b")
		first.expect(false, "a token from the replicated key", forged)
		token := first.login()
		first.expect(true, "its own token", token)
		second.expect(false, "before the first pin", token)
		planted := keySet{c.Auth().TokenKey(), [][]byte{make([]byte, keyBytes)}}
		if _, err := first.ring.serveExchange(t.Context(), wrapperspb.Bytes(planted.encode())); err == nil {
			t.Error("a key was exchanged while the peer port may be open")
		}

		c.pin(somePin)
		second.expect(true, "after the first pin", token)
		second.expect(false, "a token from the replicated key", forged)
	})
}

// TestNoExchangeWithoutAuthentication: a key that a stranger has sent or read then must not sign tokens later.
func TestNoExchangeWithoutAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 1)
		c.change(auth.Change{Op: auth.Disable})
		planted := keySet{keys: [][]byte{make([]byte, keyBytes)}}
		if _, err := c.start(1, newDisk(t), "a").ring.serveExchange(t.Context(),
			wrapperspb.Bytes(planted.encode())); err == nil {
			t.Error("the key was accepted")
		}
	})
}

func TestKeysAreBounded(t *testing.T) {
	set := &keySet{}
	for i := range keysMax + 1 {
		set = set.union(&keySet{keys: [][]byte{bytes.Repeat([]byte{byte(i)}, keyBytes)}})
	}
	if got := decode(set.encode()); len(set.keys) != keysMax || got == nil || !got.equal(set) {
		t.Errorf("%d keys are read back as %v", len(set.keys), got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add((&keySet{[]byte("period"), [][]byte{make([]byte, keyBytes)}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if set := decode(b); set != nil && !bytes.Equal(set.encode(), b) {
			t.Errorf("%x is decoded as %v", b, set)
		}
	})
}
