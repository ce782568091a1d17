package hashicorp_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestFirstServerRestartsWithoutData(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		a := c.bootstrap(1)
		alone := c.configuration()
		a.add(c.server().start())
		a.add(c.server().start())
		a.stop()
		c.in(raft.Leader).put("a")
		a.conf.HeartbeatTimeout, a.conf.ElectionTimeout = time.Second, time.Second // the defaults
		if err := a.start().BootstrapCluster(alone).Error(); err != raft.ErrCantBootstrap {
			is(t, err, nil)
		}
		is(t, a.Apply([]byte("lost"), 0).Error(), raft.ErrNotLeader)
		a.has("a")
	})
}

func TestAllServersRestartInMemory(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		c.bootstrap(3).put("lost")
		for _, s := range c.servers {
			s.has("lost")
		}
		c.servers[1].stop() // so that the first server cannot catch up
		for _, s := range c.servers {
			s.stop()
			s.start().BootstrapCluster(c.configuration()).Error()
		}
		c.in(raft.Leader).put("a")
		for _, s := range c.servers {
			s.has("a")
		}
	})
}
