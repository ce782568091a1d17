package host

import "sync/atomic"

// unsafeRejoin is the host's part of raft.Config.UnsafeRejoin (docs/adr/0025). A member that has lost its data is
// rejected as usual while a quorum of the others can replace it. It is admitted only once there is no leader for
// rejoinTimeouts. The next leader then records its incarnation.
type unsafeRejoin struct {
	enabled bool        // constant
	open    atomic.Bool // Admit accepts any incarnation
	led     int         // owned by the shard: ticks with a leader since then
}

// rejoinTimeouts, in election timeouts, is longer than an ordinary election takes.
const rejoinTimeouts = 3

// tickRejoin is called by the shard, after checkRemoval has updated g.silence.
func (g *Group) tickRejoin() {
	r, timeout := &g.rejoin, g.raft.ElectionTicks()
	switch {
	case !r.enabled:
	case g.silence > rejoinTimeouts*timeout:
		r.open.Store(true)
		r.led = 0
	case g.silence == 0 && r.open.Load():
		// A member that the leader has not admitted must lose this connection, or it would never be replaced.
		if r.led++; r.led > timeout {
			r.open.Store(false)
			g.host.transport.Recheck()
		}
	}
}
