package instance

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// callFrom is the context of a call from an address.
func callFrom(ctx context.Context, ip string) context.Context {
	return peer.NewContext(ctx, &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(ip), Port: 1}})
}

// TestOneClientDoesNotStarveOthers: a client that retries logins in a tight loop does not starve another one.
func TestOneClientDoesNotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := authn.NewPasswords(settings.BcryptCostMin)
		for range cap(p.Working) {
			p.Working <- struct{}{}
		}
		var mu sync.Mutex
		var served []string
		rejected := 0
		login := func(ip string) {
			err := p.Work(callFrom(t.Context(), ip), authn.Job{}, func() {
				mu.Lock()
				defer mu.Unlock()
				served = append(served, ip)
			})
			if err == rpctypes.ErrGRPCRequestTooManyRequests {
				mu.Lock()
				defer mu.Unlock()
				rejected++
			} else if err != nil {
				t.Error(err)
			}
		}
		for range 2 * authn.LoginsWaitingMax {
			go login("10.0.0.1")
		}
		synctest.Wait()
		go login("10.0.0.2")
		synctest.Wait()
		for range cap(p.Working) {
			<-p.Working
		}
		synctest.Wait()
		if limit := authn.LoginsWaitingMax / 4; len(served) != limit+1 || rejected != 2*authn.LoginsWaitingMax-limit {
			t.Errorf("%d were served, and %d rejected", len(served), rejected)
		}
		if before := slices.Index(served, "10.0.0.2"); before < 0 || before > 2*cap(p.Working) {
			t.Errorf("%d logins were served before the other client's", before)
		}
	})
}
