package transport

import (
	"net"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// stranger is an accepted connection that has not identified itself yet.
type stranger struct {
	net.Conn
	host  string
	spoke atomic.Bool  // it has sent something
	group raft.GroupID // whose listener it has asked for; zero: none
}

func (s *stranger) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 && !s.spoke.Load() {
		s.spoke.Store(true)
	}
	return n, err
}

// meet takes conn in as a stranger. It returns nil if the transport is closed.
func (t *Transport) meet(conn net.Conn) *stranger {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	if len(t.strangers) >= strangersMax {
		i := oldestOfLargestGroup(t.strangers)
		evicted := t.strangers[i]
		evicted.Close()
		t.strangers = slices.Delete(t.strangers, i, i+1)
		t.refused.Add(1)
		t.refusals.Warn("too many unidentified connections on the peer port; closed one",
			"from", evicted.host, "limit", strangersMax)
	}
	s := &stranger{Conn: conn, host: hostOf(conn)}
	t.strangers = append(t.strangers, s)
	return s
}

// oldestOfLargestGroup groups connections by their host, and by whether they have sent something. If simply the oldest
// were closed, a flood would close a peer's connection before the round trips of its handshake have ended.
func oldestOfLargestGroup(all []*stranger) int {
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

func (t *Transport) forget(s *stranger) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.strangers, s); i >= 0 {
		t.strangers = slices.Delete(t.strangers, i, i+1)
	}
}
