package transport

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// startChecking starts two members. The first gets the results of its checks from check.
func startChecking(t *testing.T, n *memory, check func() error) (one, two *member) {
	one = n.start(t, 1, "n1:1", func(c *Config) {
		c.Peers = map[raft.NodeID]string{2: "n2:1"}
		c.CheckRelease = func(context.Context, uint64, raft.NodeID, string) error { return check() }
	})
	return one, n.start1(t, 2, "n2:1", map[raft.NodeID]string{1: "n1:1"})
}

// exchange reports whether a packet passes in each direction.
func exchange(one, two *member) (sent, received bool) {
	time.Sleep(3 * backoffMax)
	before := [2]int{len(one.got), len(two.got)}
	one.Send(2, numbered(1))
	two.Send(1, numbered(1))
	time.Sleep(3 * backoffMax)
	synctest.Wait()
	return len(two.got) > before[1], len(one.got) > before[0]
}

func TestReleaseDecidesWhatPasses(t *testing.T) {
	for result, want := range map[error][2]bool{
		nil:                    {true, true},
		peerquery.ErrUndecided: {true, true},
		peerquery.ErrTooOld:    {false, false},
		io.EOF:                 {false, true}, // its advertised address may be wrong
	} {
		inMemory(t, func(t *testing.T, n *memory) {
			one, two := startChecking(t, n, func() error { return result })
			if sent, received := exchange(one, two); [2]bool{sent, received} != want {
				t.Errorf("%v: sent %v, received %v", result, sent, received)
			}
			defer two.Listener().Close()
			conn, err := one.Dial(t.Context(), 2)
			if err == nil {
				conn.Close()
			}
			isOld := result == peerquery.ErrTooOld
			if errors.Is(one.peer(t, 2).LastErr, ErrRejected) != isOld || errors.Is(err, ErrNoPeerStreams) != isOld {
				t.Errorf("%v: the last error is %v, and that of a stream %v", result, one.peer(t, 2).LastErr, err)
			}
			if logged := one.logs.count("too old") > 0 && two.logs.count("too old") > 0; logged != isOld {
				t.Errorf("%v: both have logged it: %v", result, logged)
			}
		})
	}
}

func TestUndecidedReleaseIsCheckedAgain(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		var hasLog atomic.Bool
		one, two := startChecking(t, n, func() error {
			return map[bool]error{false: peerquery.ErrUndecided, true: peerquery.ErrTooOld}[hasLog.Load()]
		})
		exchange(one, two)
		hasLog.Store(true)
		if sent, received := exchange(one, two); sent || received {
			t.Errorf("sent %v, received %v", sent, received)
		}
	})
}

// TestReleaseIsCheckedForEachProcess: the peer is upgraded, and rolled back.
func TestReleaseIsCheckedForEachProcess(t *testing.T) {
	inMemory(t, func(t *testing.T, n *memory) {
		var isOld atomic.Bool
		one, two := startChecking(t, n, func() error { return map[bool]error{true: peerquery.ErrTooOld}[isOld.Load()] })
		for _, next := range []bool{true, false, true} {
			two.Close()
			isOld.Store(next)
			two = n.start1(t, 2, "n2:1", map[raft.NodeID]string{1: "n1:1"})
			if sent, received := exchange(one, two); sent == next || received == next {
				t.Errorf("too old: %v; sent %v, received %v", next, sent, received)
			}
		}
	})
}
