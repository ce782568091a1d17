package access

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var peerKey = bytes.Repeat([]byte{7}, keyBytes)

func peerKeyOf(period string) []byte { return (&keySet{[]byte(period), [][]byte{peerKey}}).encode() }

func (m *member) hasPeerKey() bool {
	return slices.ContainsFunc(m.ring.Valid(m.Auth()), func(key []byte) bool { return bytes.Equal(key, peerKey) })
}

// scriptedPeers gives one response to each exchange.
type scriptedPeers struct {
	*cluster
	grpc.ClientConnInterface
	respond func() ([]byte, error)
	calls   atomic.Int64
}

func (p *scriptedPeers) Conn(balsa.NodeID) (grpc.ClientConnInterface, error) { return p, nil }

func (p *scriptedPeers) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) (err error) {
	p.calls.Add(1)
	response.(*wrapperspb.BytesValue).Value, err = p.respond()
	return err
}

// startBeside starts member 1, whose peers all respond alike.
func (c *cluster) startBeside(respond func() ([]byte, error)) (*member, *scriptedPeers) {
	m, peers := c.start(1, newDisk(c.t), "a"), &scriptedPeers{cluster: c, respond: respond}
	time.Sleep(roundInterval / 2) // its first round has ended
	synctest.Wait()
	m.ring.Peers = peers
	m.ring.Refresh(c.t.Context())
	return m, peers
}

// TestKeysOfAPeer: in a request and in a response, only those of the current period count.
func TestKeysOfAPeer(t *testing.T) {
	current := peerKeyOf("in the archive")
	for name, test := range map[string]struct {
		sent []byte
		want bool
	}{
		"current":              {current, true},
		"of another period":    {peerKeyOf("earlier"), false},
		"without a period":     {peerKeyOf(""), false},
		"truncated":            {current[:len(current)-1], false},
		"only a length":        {current[:1], false},
		"a part of the period": {current[:current[0]], false},
		"empty":                {nil, false},
		"too many":             {append(slices.Clone(current), make([]byte, keysMax*keyBytes)...), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newCluster(t, 7, 1).start(1, newDisk(t), "a")
			m.login()
			response, err := m.ring.serveExchange(t.Context(), wrapperspb.Bytes(test.sent))
			if (err == nil) != test.want || (response != nil) != test.want || m.hasPeerKey() != test.want {
				t.Errorf("%s, in a request: %v; it has the key: %t", name, err, m.hasPeerKey())
			}

			m, peers := newCluster(t, 7, 2).startBeside(func() ([]byte, error) { return test.sent, nil })
			time.Sleep(10 * roundInterval)
			// Without the retries, a peer that was behind would never get this member's keys.
			if isRetried := peers.calls.Load() > 5; m.hasPeerKey() != test.want || isRetried == test.want {
				t.Errorf("%s, in a response: %d calls; it has the key: %t", name, peers.calls.Load(), m.hasPeerKey())
			}
		})
	}
}

// TestKeysEndWithTheirPeriod: a member neither accepts nor sends them afterwards.
func TestKeysEndWithTheirPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 2)
		m, peers := c.startBeside(func() ([]byte, error) { return peerKeyOf("in the archive"), nil })
		c.change(auth.Change{Op: auth.Disable})
		peers.calls.Store(0)
		if m.ring.Refresh(t.Context()); peers.calls.Load() > 0 {
			t.Error("it sends keys while authentication is off")
		}
		c.enable("another")
		none := keySet{period: []byte("another")}
		response, err := m.ring.serveExchange(t.Context(), wrapperspb.Bytes(none.encode()))
		if err != nil || bytes.Contains(response.Value, peerKey) || m.hasPeerKey() {
			t.Errorf("the old key is still there: %v", err)
		}
	})
}

// catchUp is a linearizable read.
type catchUp func() error

func (f catchUp) AwaitReadable(_ context.Context, serializable bool) error {
	if serializable {
		return nil
	}
	return f()
}

// TestLaggingMemberCatchesUp: the first login may overtake the command that enables authentication.
func TestLaggingMemberCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 1)
		c.change(auth.Change{Op: auth.Disable})
		m := c.start(1, newDisk(t), "a")
		noLeader := catchUp(func() error { return errors.New("no leader") })
		m.ring.Reads = noLeader
		if _, err := m.ring.serveExchange(t.Context(), wrapperspb.Bytes(peerKeyOf("next"))); err == nil {
			t.Error("it has accepted the keys of a period that it does not know")
		}
		m.ring.Reads = catchUp(func() error { c.enable("next"); return nil })
		_, err := m.ring.serveExchange(t.Context(), wrapperspb.Bytes(peerKeyOf("next")))
		if err != nil || !m.hasPeerKey() {
			t.Errorf("it lacks the key: %v", err)
		}
		m.ring.Reads = noLeader
		if _, err := m.ring.serveExchange(t.Context(), wrapperspb.Bytes(peerKeyOf("next"))); err != nil {
			t.Errorf("it needs a leader for the current period: %v", err)
		}
	})
}

// TestExchangeOutlastsAReconnection: "auth enable" causes one, just before the first login.
func TestExchangeOutlastsAReconnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := attemptsMax - 1
		m, _ := newCluster(t, 7, 2).startBeside(func() ([]byte, error) {
			if failures--; failures >= 0 {
				return nil, status.Error(codes.Unavailable, "connecting")
			}
			return peerKeyOf("in the archive"), nil
		})
		if !m.hasPeerKey() {
			t.Error("the round has ended without the peer's key")
		}
	})
}

// TestKeysReachEachNewDirectory: a member sends its keys unasked, or they could be lost with it.
func TestKeysReachEachNewDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 2)
		m, peers := c.startBeside(func() ([]byte, error) { return peerKeyOf("in the archive"), nil })
		setPeers := func(peers ...node.Member) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.members = append(c.members[:1:1], peers...)
		}
		expect := func(after string, want int64) {
			t.Helper()
			time.Sleep(5 * roundInterval)
			if got := peers.calls.Swap(0); got != want {
				t.Errorf("%d calls after %s, want %d", got, after, want)
			}
		}
		expect("the start", 2)
		setPeers(node.Member{ID: 2, Incarnation: 5})
		expect("a replacement", 1)
		setPeers(node.Member{ID: 2, Incarnation: 5}, node.Member{ID: 3})
		expect("an addition", 2)
		m.ring.add(&keySet{c.Auth().TokenKey(), [][]byte{make([]byte, keyBytes)}})
		expect("a new key", 2)
	})
}

// TestLoginIsDurableAtOnce: the token must outlive its issuer, and a power failure of all members.
func TestLoginIsDurableAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCluster(t, 7, 2), newDisk(t).(*memfs.FS)
		if err := disk.SyncDir("."); err != nil {
			t.Fatal(err)
		}
		first, second, since := c.start(1, disk, "a"), c.start(2, newDisk(t), "b"), time.Now()
		token := first.login()
		crashed := disk.CrashClone(memfs.CrashConfig{})
		if len(second.ring.Valid(c.Auth())) != 1 || time.Since(since) >= roundTimeout {
			t.Errorf("after %v, the peer has %d keys", time.Since(since), len(second.ring.Valid(c.Auth())))
		}
		newCluster(t, 7, 1).start(1, crashed, "a").expect(true, "after a power failure", token)
	})
}

// TestUnknownKeyIsAskedFor: also if all peers have confirmed the keys, because one of them may have created another.
func TestUnknownKeyIsAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		response := (&keySet{period: []byte("in the archive")}).encode()
		m, _ := newCluster(t, 7, 2).startBeside(func() ([]byte, error) { return response, nil })
		response = peerKeyOf("in the archive")
		if m.ring.Refresh(t.Context()); !m.hasPeerKey() {
			t.Error("it has not asked")
		}
	})
}

// TestKeysReachAPeerThatWasDown: it may never ask, if it has missed nothing else.
func TestKeysReachAPeerThatWasDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 7, 2)
		first, second := c.start(1, newDisk(t), "a"), c.start(2, newDisk(t), "b")
		time.Sleep(3 * roundInterval)
		c.set(2, nil, false)
		first.login()
		time.Sleep(3 * roundInterval)
		c.set(2, second, true)
		if time.Sleep(3 * roundInterval); len(second.ring.Valid(c.Auth())) != 1 {
			t.Error("it lacks the key")
		}
	})
}

func TestKeysAreSavedAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCluster(t, 7, 1), newDisk(t).(*memfs.FS)
		m := c.start(1, disk, "a")
		disk.SetHook(func(memfs.Op, string) error { return syscall.ENOSPC })
		token := m.login()
		m.expect(true, "on a full disk", token)
		m.login()
		disk.SetHook(nil)
		m.stop()
		m = c.start(1, disk, "a")
		if m.expect(true, "after a restart", token); len(m.ring.Valid(c.Auth())) != 1 {
			t.Errorf("two logins have created %d keys", len(m.ring.Valid(c.Auth())))
		}
	})
}

// TestCopyDeletesTheOriginalsKeys: whoever has the copy could otherwise still sign for the original.
func TestCopyDeletesTheOriginalsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newDisk(t)
		original := newCluster(t, 7, 1).start(1, disk, "a")
		token := original.login()
		original.stop()
		newCluster(t, 8, 1).start(1, disk, "a").stop()
		newCluster(t, 7, 1).start(1, disk, "a").expect(false, "the original's token", token)
	})
}
