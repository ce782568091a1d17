package transport

import (
	"net"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// unidentifiedConn is an accepted connection that has not identified itself yet.
type unidentifiedConn struct {
	net.Conn
	host  string
	spoke atomic.Bool  // it has sent something
	group raft.GroupID // whose listener it has asked for; zero: none
}

func (s *unidentifiedConn) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 && !s.spoke.Load() {
		s.spoke.Store(true)
	}
	return n, err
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
		t.refused.Add(1)
		t.rejectLog.Warn("too many unidentified connections on the peer port; closed one",
			"from", evicted.host, "limit", unidentifiedMax)
	}
	s := &unidentifiedConn{Conn: conn, host: hostOf(conn)}
	t.unidentified = append(t.unidentified, s)
	return s
}

// oldestOfLargestGroup groups connections by their host, and by whether they have sent something. If simply the oldest
// were closed, a flood would close a peer's connection before the round trips of its handshake have ended.
func oldestOfLargestGroup(all []*unidentifiedConn) int {
	type group struct {
		host  string
		spoke bool
	}
	sizes, oldest := map[group]int{}, 0
	for i, largest := len(all)-1, 0; i >= 0; i-- {
		g := group{all[i].host, all[i].spoke.Load()}
		if sizes[g]++; sizes[g] >= largest {
			largest, oldest = sizes[g], i
		}
	}
	return oldest
}

func (t *Transport) forget(s *unidentifiedConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.unidentified, s); i >= 0 {
		t.unidentified = slices.Delete(t.unidentified, i, i+1)
	}
}
