package transport

import (
	"io"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// timeouts returns how long the lane's connections may be silent, and after how much silence the dialer pings.
func (l *lane) timeouts() (idle, interval time.Duration) {
	if l.class == wire.Control {
		idle = l.peer.t.config.RTT.Timeout(controlIdleTimeout, rtt.Handshake)
		return idle, idle / idleChecks
	}
	idle = l.peer.t.config.IdleTimeout
	return idle, min(pingInterval, idle/idleChecks)
}

// watch reads keepalives and requests pings until the peer stops responding. On an on-demand lane it also returns after
// IdleTimeout with nothing to send. It sets no write deadline: it closes the connection when it returns, which unblocks
// a stuck write.
func (l *lane) watch(conn net.Conn) {
	idle, interval := l.timeouts()
	timeoutIntervals := int(idle / interval)
	var b [64]byte
	defer l.roundTrip.Store(0)
	l.peer.noteContact()
	for silent := 0; ; {
		conn.SetReadDeadline(time.Now().Add(interval))
		n, err := conn.Read(b[:])
		if n > 0 {
			silent = 0
			l.peer.noteContact()
			l.handlePongs(b[:n])
			continue
		}
		if isTimeout(err) {
			aborted := l.out.abortIfIdle(timeoutIntervals)
			if aborted {
				break
			}
			l.out.wantPing()
			silent++
			if silent < timeoutIntervals {
				continue
			}
			err = errIdleTimeout
		}
		if err == io.EOF {
			err = errClosedByPeer
		}
		l.out.abort(unwrapOpError(err))
		break
	}
	conn.Close()
}

// handlePongs processes the peer's keepalive bytes.
func (l *lane) handlePongs(pongs []byte) {
	if l.class != wire.Main {
		return
	}
	if slices.Contains(pongs, pongControl) {
		l.peer.openControl()
	}
	report, now := l.peer.t.config.RoundTrip, time.Now()
	took, timed := l.recordPongs(pongs, now)
	// A little early, or every second ping of an idle connection would be left out.
	if report != nil && timed && now.Sub(l.reportedAt) >= roundTripInterval*3/4 {
		l.reportedAt = now
		report(l.peer.id, took)
	}
}

// recordPongs returns the longest round trip among the responses. It requests a ping if writes have carried none.
func (l *lane) recordPongs(pongs []byte, now time.Time) (longest time.Duration, timed bool) {
	o := &l.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.path.heard(now, pongs)
	for _, b := range pongs {
		switch b {
		case pongControl:
			o.path.hasControl = true
		case pongResponse:
			took, ok := o.path.pong(now)
			longest, timed = max(longest, took), timed || ok
		}
	}
	if timed {
		l.roundTrip.Store(int64(max(o.path.roundTrip(), 1)))
		l.peer.lastRoundTrip.Store(l.roundTrip.Load())
	}
	isMeasured := o.path.piggyback || l.peer.t.config.RoundTrip != nil
	if isMeasured && now.Sub(o.path.pingedAt) >= roundTripInterval {
		o.ping = true
		o.cond.Signal()
	}
	return longest, timed
}
