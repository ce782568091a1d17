package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// memberSecrets has the key of each member, by its ID. The first is no member's.
var memberSecrets = sync.OnceValue(func() (all [4]*peerkey.Secret) {
	for i := range all {
		all[i] = peerkey.NewSecret(peerkey.Seed{byte(i)})
	}
	return all
})

// pinnedKeys is the peerkey.Policy of a server with one member's key.
type pinnedKeys struct {
	key        raft.NodeID
	isRequired atomic.Bool
	isRevoked  atomic.Bool // it knows no key any more
	onlyAsks   bool        // it needs no key for a response

	mu        sync.Mutex
	claims    []peerkey.Claim
	verified  map[peerkey.Key]bool // Check accepts only these
	demanders []raft.NodeID
}

func keysOf(key raft.NodeID, isRequired bool) *pinnedKeys {
	k := &pinnedKeys{key: key, verified: map[peerkey.Key]bool{}}
	k.isRequired.Store(isRequired)
	return k
}

func (k *pinnedKeys) Secret() *peerkey.Secret { return memberSecrets()[k.key] }
func (k *pinnedKeys) IsRequired() bool        { return k.isRequired.Load() }
func (k *pinnedKeys) VerifiesResponses() bool { return k.IsRequired() && !k.onlyAsks }

func (k *pinnedKeys) Check(member raft.NodeID, key peerkey.Key) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch holder := holderOfKey(key); {
	case key == "":
		return peerkey.ErrNoKey
	case holder == 0 || k.isRevoked.Load() || !k.verified[key]:
		return errors.New("unknown key")
	case member != 0 && member != holder:
		return peerkey.ErrOtherKey
	}
	return nil
}

func holderOfKey(key peerkey.Key) raft.NodeID {
	all := memberSecrets()
	return raft.NodeID(max(0, slices.IndexFunc(all[:], func(s *peerkey.Secret) bool { return s.Key == key })))
}

func (k *pinnedKeys) Verify(_ context.Context, claim peerkey.Claim) error {
	k.mu.Lock()
	k.claims, k.verified[claim.Key] = append(k.claims, claim), true
	k.mu.Unlock()
	return k.Check(claim.Member, claim.Key)
}

func (k *pinnedKeys) ObserveDemand(member raft.NodeID, key peerkey.Key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if member != 0 && member == holderOfKey(key) {
		k.demanders = append(k.demanders, member)
	}
}

// startWithKeys starts members 1 and 2. keys may be nil.
func startWithKeys(t *testing.T, n *memory, first, second *pinnedKeys, change func(*Config)) (one, two *member) {
	start := func(id, other raft.NodeID, keys *pinnedKeys) *member {
		return n.start(t, id, fmt.Sprintf("n%d:1", id), func(c *Config) {
			c.Advertise, c.Peers = fmt.Sprintf("n%d:1", id), map[raft.NodeID]string{other: fmt.Sprintf("n%d:1", other)}
			c.Admit = func(raft.NodeID, uint64) error { return nil }
			c.Serve = func(string) (wire.HelloReply, bool) {
				return wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster, Member: id}, true
			}
			if keys != nil {
				c.Keys = keys
			}
			if change != nil {
				change(c)
			}
		})
	}
	return start(1, 2, first), start(2, 1, second)
}

// TestKeyDecidesWhatPasses: member 1 requires keys, and a server runs as member 2.
func TestKeyDecidesWhatPasses(t *testing.T) {
	for name, test := range map[string]struct {
		keys                  *pinnedKeys
		isMember, isAnyMember bool
		verdict               wire.Verdict
	}{
		"its key":              {keysOf(2, true), true, true, wire.Accepted},
		"it requires none":     {keysOf(2, false), true, true, wire.Accepted},
		"another member's key": {keysOf(3, false), false, true, wire.WrongIncarnation},
		"an unknown key":       {keysOf(0, false), false, false, wire.UnknownSender},
		"no key":               {nil, false, false, wire.ProveKey},
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			own := keysOf(1, true)
			one, two := startWithKeys(t, n, own, test.keys, nil)
			defer one.Listener().Close()
			defer two.Listener().Close()
			if sent, received := exchange(one, two); sent != test.isMember || received != test.isMember {
				t.Errorf("%s: sent %t, received %t", name, sent, received)
			}
			r, ok := errors.AsType[*rejectedError](two.peer(t, 1).LastErr)
			if !test.isMember && (!ok || r.verdict != test.verdict) {
				t.Errorf("%s: it is told %v", name, two.peer(t, 1).LastErr)
			}
			for _, pair := range [][2]*member{{one, two}, {two, one}} {
				conn, err := pair[0].Dial(t.Context(), pair[1].id)
				if (err == nil) != test.isMember {
					t.Errorf("%s, a stream of n%d: %v", name, pair[0].id, err)
				} else if err == nil {
					conn.Close()
				}
			}
			if _, err := one.Ask(t.Context(), "n2:1", ""); (err == nil) != test.isAnyMember {
				t.Errorf("%s, its response: %v", name, err)
			}
			if m := one.meeting(t.Context(), 2, "n2:1", true); m.IsMember() != test.isAnyMember ||
				one.meeting(t.Context(), 3, "n2:1", true).IsMember() {
				t.Errorf("%s: Vet takes it for a member: %t", name, m.IsMember())
			}
			if _, err := two.Ask(t.Context(), "n1:1", ""); err != nil {
				t.Errorf("%s, its query: %v", name, err)
			}
			// A server that could not be verified cannot change the members.
			replace := peerquery.Replace{Member: 2, Cluster: cluster, Incarnation: 5}
			if _, err := peerquery.At(t.Context(), two, "n1:1").Replace(replace); (err == nil) != test.isMember {
				t.Errorf("%s, its replacement: %v", name, err)
			}
		})
	}
}

// TestClaims: an address proves something only if this member has dialed it.
func TestClaims(t *testing.T) {
	key := memberSecrets()[2].Key
	dialed := peerkey.Claim{Member: 2, Key: key, Address: "n2:1", IsDialed: true}
	for name, test := range map[string]struct {
		dialer raft.NodeID
		do     func(context.Context, *member)
		want   peerkey.Claim
	}{
		"accepted": {dialer: 2, want: peerkey.Claim{Member: 2, Key: key, Address: "n2:1"}},
		"dialed":   {dialer: 1, want: dialed},
		"asked": {
			do:   func(ctx context.Context, m *member) { m.Ask(ctx, "n2:1", "") },
			want: peerkey.Claim{Key: key, Address: "n2:1", IsDialed: true},
		},
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			own := keysOf(1, true)
			one, _ := startWithKeys(t, n, own, keysOf(2, false), func(c *Config) {
				if c.ID != test.dialer {
					c.Peers = nil
				}
			})
			if test.do != nil {
				test.do(t.Context(), one)
			}
			time.Sleep(time.Second)
			own.mu.Lock()
			defer own.mu.Unlock()
			if len(own.claims) == 0 || own.claims[0] != test.want {
				t.Errorf("%s: the claims are %+v", name, own.claims)
			}
		})
	}
}

// TestDemandIsObserved: a member that has missed "auth enable" learns of it in either direction, and only then.
func TestDemandIsObserved(t *testing.T) {
	for _, dialer := range []raft.NodeID{1, 2} {
		for _, isRequired := range []bool{true, false} {
			inMemory(t, func(t *testing.T, n *memory) {
				first, second := keysOf(1, isRequired), keysOf(2, false)
				startWithKeys(t, n, first, second, func(c *Config) {
					c.Advertise = "" // so nobody dials back
					if c.ID != dialer {
						c.Peers = nil
					}
				})
				time.Sleep(time.Second)
				for keys, want := range map[*pinnedKeys]bool{first: false, second: isRequired} {
					keys.mu.Lock()
					if len(keys.demanders) > 0 != want {
						t.Errorf("n%d dials, and n%d has seen demands of %v", dialer, keys.key, keys.demanders)
					}
					keys.mu.Unlock()
				}
			})
		}
	}
}

// TestRecheckEndsConnectionsWithoutAKey: they were opened before keys were required, or before a removal.
func TestRecheckEndsConnectionsWithoutAKey(t *testing.T) {
	for _, key := range []raft.NodeID{0, 2} {
		inMemory(t, func(t *testing.T, n *memory) {
			own := keysOf(1, key == 2)
			one, two := startWithKeys(t, n, own, keysOf(key, false), nil)
			if sent, received := exchange(one, two); !sent || !received {
				t.Fatalf("at first: sent %t, received %t", sent, received)
			}
			own.isRequired.Store(true)
			own.isRevoked.Store(true)
			one.Recheck()
			if sent, received := exchange(one, two); sent || received {
				t.Errorf("with key %d: sent %t, received %t", key, sent, received)
			}
		})
	}
}

// TestResponseNeedsNoKey: a second bootstrap must believe the peers of the first.
func TestResponseNeedsNoKey(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		own := keysOf(1, true)
		own.onlyAsks = true
		one, _ := startWithKeys(t, n, own, keysOf(0, false), nil)
		_, err := one.Ask(t.Context(), "n2:1", "")
		if err != nil || !one.meeting(t.Context(), 2, "n2:1", true).IsMember() {
			t.Errorf("got %v", err)
		}
	})
}

// TestOnlyAVerifiedCertificateReplacesAKey: it also lets a server join at the peer port, but not that of a library.
func TestOnlyAVerifiedCertificateReplacesAKey(t *testing.T) {
	verified := secured(t, testcerts.NewCA(t), "127.0.0.1")
	unverified, optional := *verified, *verified
	unverified.Unverified, optional.OrClear = true, true
	for name, test := range map[string]struct {
		own, theirs       *TLS
		isLibrary         bool
		isAdmitted, joins bool
	}{
		"verified":         {own: verified, theirs: verified, isAdmitted: true, joins: true},
		"unverified":       {own: &unverified, theirs: verified},
		"without TLS":      {},
		"TLS is optional":  {own: &optional},
		"a library's port": {own: verified, theirs: verified, isLibrary: true, isAdmitted: true},
	} {
		m := start1(t, 1, func(c *Config) {
			if c.TLS = test.own; !test.isLibrary {
				c.Keys = keysOf(1, true)
			}
		})
		l, dialer := m.Listener(), Config{TLS: test.theirs}
		conn, err := dialer.Connect(t.Context(), m.Addr())
		if err != nil {
			t.Fatal(err)
		}
		_, a, err := (*peerkey.Secret)(nil).Exchange(conn, wire.Hello{ClusterID: cluster, From: 2, To: 1})
		if conn.Close(); err != nil || (a.Verdict == wire.Accepted) != test.isAdmitted {
			t.Errorf("%s: got %+v, %v", name, a, err)
		}
		if conn, err = peerquery.DialAsJoiner(t.Context(), dialer, m.Addr()); (err == nil) != test.joins {
			t.Errorf("%s, as a joiner: got %v", name, err)
		} else if err == nil {
			conn.Close()
		}
		l.Close()
	}
}

// TestRejectedHellosAreReported: a held member must learn of those that may come from its own cluster's past.
func TestRejectedHellosAreReported(t *testing.T) {
	for h, want := range map[wire.Hello]string{
		{ClusterID: cluster, To: 1}:                         "",
		{ClusterID: cluster + 1, To: 1}:                     "other cluster: true, related member: false",
		{ClusterID: cluster + 1, To: 3}:                     "other cluster: true, related member: false",
		{ClusterID: cluster, To: 3}:                         "other cluster: false, related member: true",
		{ClusterID: lineage.RecoveredID(cluster, 1), To: 3}: "other cluster: true, related member: true",
		{ClusterID: lineage.RecoveredID(cluster, 1), To: 1}: "other cluster: true, related member: false",
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			reports := make(chan string, 2)
			report := func(m Meeting) {
				reports <- fmt.Sprintf("other cluster: %t, related member: %t", m.IsOtherCluster, m.IsForRelatedMember)
				if m.Peer != 2 || m.Address != "n2:1" {
					t.Errorf("the meeting is %+v", m)
				}
			}
			m := n.start(t, 1, "n1:1", func(c *Config) { c.Misdirected = report })
			h.From, h.Address = 2, "n2:1"
			n.dialAs(t, m, h).readResponse()
			time.Sleep(time.Second)
			got := ""
			for len(reports) > 0 {
				got += <-reports
			}
			if got != want {
				t.Errorf("%+v: got %q", h, got)
			}
		})
	}
}
