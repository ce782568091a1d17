package membership

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// connectedTo2 is a node whose member 3 is down.
type connectedTo2 struct {
	*lagging
	dropsChanges bool
}

func (connectedTo2) Connections() []node.Connection {
	return []node.Connection{{ID: 2, Connected: true}, {ID: 3}}
}

func (n connectedTo2) ChangeMembers(ctx context.Context, c node.Change) error {
	if n.dropsChanges {
		return nil
	}
	return n.lagging.ChangeMembers(ctx, c)
}

func keyOfSeed(b byte) string { return string(peerkey.NewSecret(peerkey.Seed{b}).Key) }

func TestUpdatePeerKey(t *testing.T) {
	old, fresh := keyOfSeed(2), keyOfSeed(9)
	for name, test := range map[string]struct {
		request      *pb.MemberUpdateRequest
		key          string
		dropsChanges bool
		want         codes.Code
	}{
		"a member that is down":  {request: &pb.MemberUpdateRequest{ID: 3}, key: fresh},
		"the key that it has":    {request: &pb.MemberUpdateRequest{ID: 2}, key: old},
		"a connected member":     {request: &pb.MemberUpdateRequest{ID: 2}, key: fresh, want: codes.FailedPrecondition},
		"this member":            {request: &pb.MemberUpdateRequest{ID: 1}, key: fresh, want: codes.FailedPrecondition},
		"with the key of a peer": {request: &pb.MemberUpdateRequest{ID: 1}, key: old, want: codes.FailedPrecondition},
		"no member":              {request: &pb.MemberUpdateRequest{ID: 4}, key: fresh, want: codes.NotFound},
		"no key":                 {request: &pb.MemberUpdateRequest{ID: 3}, key: "three", want: codes.InvalidArgument},
		"with URLs": {
			request: &pb.MemberUpdateRequest{ID: 3, PeerURLs: []string{"http://a:1"}}, key: fresh,
			want: codes.InvalidArgument,
		},
		"a change that is lost": {request: &pb.MemberUpdateRequest{ID: 3}, key: fresh, dropsChanges: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lagging{}
			l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1", Name: keyOfSeed(3)})
			l.Now.Members[1].Name = old
			succeeds := test.want == codes.OK && !test.dropsChanges
			config := nodetest.Given{Settings: &settings.Settings{Name: "one"}, ID: 1}
			s := newManager(config, connectedTo2{l, test.dropsChanges}, l)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := s.Update(metadata.NewIncomingContext(ctx, metadata.Pairs(peerkey.Metadata, test.key)), test.request)
			if (err == nil) != succeeds || !test.dropsChanges && status.Code(err) != test.want {
				t.Errorf("%s: got %v", name, err)
			}
			for _, m := range l.Now.Members {
				if m.Name == fresh != (succeeds && test.key == fresh && uint64(m.ID) == test.request.ID) {
					t.Errorf("%s: the members are %+v", name, l.Now.Members)
				}
			}
			if len(l.Now.Members) != 3 || test.key == old && len(l.Changes) > 0 && l.Changes[0].Members != nil {
				t.Errorf("%s: the changes are %+v", name, l.Changes)
			}
		})
	}
}

// TestAwaitPeerKeys: a member that has started without a pin could be impersonated once authentication is on.
func TestAwaitPeerKeys(t *testing.T) {
	for third, waits := range map[node.Member]bool{
		{ID: 3}: false, {ID: 3, Incarnation: 3, Name: keyOfSeed(3)}: false, {ID: 3, Incarnation: 3}: true,
	} {
		synctest.Test(t, func(t *testing.T) {
			l, since := &lagging{}, time.Now()
			_, l.Before = nodetest.Three(third)
			if l.member().AwaitPeerKeys(t.Context()); time.Since(since) >= pinWait != waits {
				t.Errorf("%+v: it has waited for %v", third, time.Since(since))
			}
		})
	}
}
