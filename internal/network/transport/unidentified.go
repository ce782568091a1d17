package transport

import (
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// unidentifiedConn is an accepted connection that has not identified itself yet.
type unidentifiedConn struct {
	net.Conn
	host     string
	sentData atomic.Bool  // it has sent something
	group    raft.GroupID // the group whose listener it requested, or zero
	deadline time.Time    // of the handshake; zero once it is set on the connection
}

func (s *unidentifiedConn) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 && !s.sentData.Load() {
		s.sentData.Store(true)
	}
	if n > 0 {
		s.extendDeadline()
	}
	return n, err
}

// extendDeadline replaces the deadline for the first bytes with that of the handshake, once.
func (s *unidentifiedConn) extendDeadline() {
	if !s.deadline.IsZero() {
		s.SetDeadline(s.deadline)
		s.deadline = time.Time{}
	}
}

// trackUnidentified registers conn as unidentified. It returns nil if the transport is closed.
func (t *Transport) trackUnidentified(conn net.Conn) *unidentifiedConn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	if len(t.unidentified) >= unidentifiedMax {
		i := oldestOfLargestGroup(t.unidentified)
		evicted := t.unidentified[i]
		evicted.Close()
		t.unidentified = slices.Delete(t.unidentified, i, i+1)
		t.rejected.Add(1)
		t.rejectLog.Warn("too many unidentified connections on the peer port; closed one",
			"from", evicted.host, "limit", unidentifiedMax)
	}
	s := &unidentifiedConn{Conn: conn, host: hostOf(conn)}
	t.unidentified = append(t.unidentified, s)
	return s
}

// oldestOfLargestGroup picks the connection to evict. It groups connections by host, and by whether they have sent
// data. If the oldest overall were evicted, a flood would close a peer's connection before its handshake completes.
func oldestOfLargestGroup(all []*unidentifiedConn) int {
	type group struct {
		host     string
		sentData bool
	}
	sizes, oldest := map[group]int{}, 0
	for i, largest := len(all)-1, 0; i >= 0; i-- {
		g := group{all[i].host, all[i].sentData.Load()}
		sizes[g]++
		if sizes[g] >= largest {
			largest, oldest = sizes[g], i
		}
	}
	return oldest
}

func (t *Transport) untrackUnidentified(s *unidentifiedConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.unidentified, s); i >= 0 {
		t.unidentified = slices.Delete(t.unidentified, i, i+1)
	}
}
