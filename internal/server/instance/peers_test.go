package instance

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestServersCallEachOther: members call each other over a connection that all callers share. It reconnects to a member
// that was restarted.
func TestServersCallEachOther(t *testing.T) { simulate(t, testServersCallEachOther) }

func testServersCallEachOther(t *testing.T) {
	one := startInitialMember(t, nil)
	two := one.join(t, false)
	to := balsa.NodeID(two.config.ID)
	call := func(options ...grpc.CallOption) error {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		c, err := one.Peers.Conn(to)
		if err != nil {
			return err
		}
		if again, _ := one.Peers.Conn(to); again != c {
			t.Error("callers do not share the connection")
		}
		var level wrapperspb.UInt32Value
		if err := c.Invoke(ctx, "/balsa.Levels/Understood", &emptypb.Empty{}, &level, options...); err != nil {
			return c.(*part.PeerConn).Explain(err)
		}
		if level.Value != kv.LevelMax {
			t.Errorf("it understands level %d", level.Value)
		}
		return nil
	}
	if err := call(); err != nil {
		t.Fatal(err)
	}
	if err := two.Server.Close(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the cause of a failure", func() bool {
		err := call()
		if err == nil {
			t.Fatal("a closed server responded")
		}
		return strings.Contains(err.Error(), "connection refused") && !strings.Contains(err.Error(), "rpc error")
	})
	two = open(t, two.config)
	if err := call(grpc.WaitForReady(true)); err != nil {
		t.Errorf("after a restart: %v", err)
	}

	<-two.Ready()
	if err := one.Membership.ChangeMembers(t.Context(), func(r membership.Roster, _ bool) (node.Change, error) {
		return node.Change{Members: r.Without(two.config.ID)}, nil
	}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "one member", func() bool { return len(one.Status().Members) == 1 })
	if _, err := one.Peers.Conn(7); err != nil || len(one.peerTransport.Conns) != 1 {
		t.Errorf("%v; there are connections to %d members, and the first was removed", err,
			len(one.peerTransport.Conns))
	}
	if err := one.Server.Close(); err != nil {
		t.Fatal(err)
	}
	if err := call(); !errors.Is(err, balsa.ErrClosed) {
		t.Errorf("called by a server that is closed: %v", err)
	}
}
