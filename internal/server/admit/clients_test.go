package admit

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestClientsAreForgotten: one-off clients from many addresses leak no memory.
func TestClientsAreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := NewTracker(ClientLimits{RequestRate: 1}, nil, nil)
		stays := s.Get(ClientName{Address: "stays"}, Connections)
		for i := range 100 * sweepMin {
			c := s.Get(ClientName{Address: fmt.Sprint(i)}, Streams)
			if i%2 == 0 {
				c.AllowRequest(1)
			}
			EndCall(c)
			time.Sleep(time.Millisecond)
		}
		if n := len(s.known); n > 2*sweepMin {
			t.Errorf("%d clients are known", n)
		}
		if s.Get(ClientName{Address: "stays"}, Connections) != stays {
			t.Error("a client with a connection was forgotten")
		}
	})
}
