package api_test

import (
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestTwoClosesInABubble: time passes while the second Close waits for the first to transfer leadership. Otherwise this
// hangs.
func TestTwoClosesInABubble(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		first, _ := g.start(1), g.start(2)
		g.change(first.ChangeMembers, 1, 2)
		g.net.BothWays("1", "2", memnet.Link{Delay: time.Millisecond})
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { first.Close() })
		}
		both.Wait()
	})
}
