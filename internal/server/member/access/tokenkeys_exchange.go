package access

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

const (
	tokenKeysService = "balsa.TokenKeys"
	// roundTimeout is how long a round waits for the peers, and a client for a round.
	roundTimeout = time.Second
	// roundInterval is the pause between rounds while a peer has not confirmed the keys.
	roundInterval = time.Second
	// attemptsMax and attemptPause outlast a reconnection. The first login follows "auth enable", which causes one.
	attemptsMax, attemptPause = 4, 50 * time.Millisecond
)

// membersView is the input of a round.
type membersView struct {
	held  keySet
	peers []node.Member
}

func (v *membersView) equal(o *membersView) bool {
	return v.held.equal(&o.held) && slices.Equal(v.peers, o.peers)
}

// Refresh implements authn.Keys. Concurrent callers share a round, so invalid tokens cannot flood the peers.
func (r *Ring) Refresh(ctx context.Context) {
	r.mu.Lock()
	done := r.next
	r.mu.Unlock()
	r.wakeUp()
	timeout := roundTimeout
	for _, m := range r.Node.Status().Members {
		timeout = r.Peers.Timeout(m.ID, timeout)
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}

func (r *Ring) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run exchanges and saves the keys until ctx ends.
func (r *Ring) Run(ctx context.Context) {
	for isRequested := false; ; {
		r.round(ctx, isRequested)
		select {
		case <-r.wake:
			isRequested = true
		case <-time.After(wakeup.Until(roundInterval)):
			isRequested = false
		case <-ctx.Done():
			r.save()
			return
		}
	}
}

func (r *Ring) round(ctx context.Context, isRequested bool) {
	if isRequested {
		r.mu.Lock()
		defer close(r.next)
		r.next = make(chan struct{})
		r.mu.Unlock()
	}
	r.save() // a peer that does not respond must not delay this
	a := r.Store.Auth()
	if !r.mayExchange(a) {
		return
	}
	st := r.Node.Status()
	isSelf := func(m node.Member) bool { return m.ID == st.ID }
	view := membersView{r.held.Load().in(a), slices.DeleteFunc(slices.Clone(st.Members), isSelf)}
	if isRequested || !view.equal(&r.confirmed) {
		r.exchange(ctx, view)
		r.save()
	}
}

// exchange sends the keys to all peers, and adds theirs.
func (r *Ring) exchange(ctx context.Context, view membersView) {
	results := make([]codes.Code, len(view.peers))
	var asked sync.WaitGroup
	for i, m := range view.peers {
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, r.Peers.Timeout(m.ID, roundTimeout))
			defer cancel()
			for range attemptsMax {
				results[i] = status.Code(r.exchangeWith(ctx, m.ID, &view.held))
				if results[i] != codes.Unavailable || !wakeup.Sleep(ctx, attemptPause) {
					return
				}
			}
		})
	}
	asked.Wait()
	r.confirmed = view
	if slices.ContainsFunc(results, func(c codes.Code) bool { return c != codes.OK }) {
		r.confirmed = membersView{}
	}
}

func (r *Ring) exchangeWith(ctx context.Context, peer balsa.NodeID, held *keySet) error {
	conn, err := r.Peers.Conn(peer)
	if err != nil {
		return err
	}
	var response wrapperspb.BytesValue
	err = conn.Invoke(ctx, "/"+tokenKeysService+"/Exchange", wrapperspb.Bytes(held.encode()), &response)
	if err != nil {
		return err
	}
	if theirs := decode(response.Value); theirs == nil || !r.add(theirs) {
		return errOtherPeriod
	}
	return nil
}

var errOtherPeriod = status.Error(codes.FailedPrecondition,
	"balsa: the token keys are invalid, or authentication has been disabled since they were created")

// PeerService exchanges keys with other members.
func (r *Ring) PeerService() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{ServiceName: tokenKeysService, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(tokenKeysService, "Exchange", r.serveExchange),
	}}
}

func (r *Ring) serveExchange(ctx context.Context, request *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	theirs := decode(request.Value)
	// At the first login, this member may not have applied the command that enables authentication.
	isAdded := theirs != nil && (r.add(theirs) || r.Reads.AwaitReadable(ctx, false) == nil && r.add(theirs))
	if !isAdded {
		return nil, errOtherPeriod
	}
	held := r.held.Load().in(r.Store.Auth())
	return wrapperspb.Bytes(held.encode()), nil
}
