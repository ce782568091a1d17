package transport

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// tracking is a handler that supports stamps.
type tracking struct {
	handler
	verdict error
	stale   *atomic.Bool // a handshake is needed; may be nil
}

func (h tracking) Stamps() stamp.Tracker                  { return h }
func (tracking) LogReport() []byte                        { return nil }
func (tracking) Latest() stamp.Stamp                      { return stamp.Stamp{Position: 1, Start: 2} }
func (tracking) Record(raft.NodeID, uint64, stamp.Stamp)  {}
func (tracking) Recorded(raft.NodeID, uint64) stamp.Stamp { return stamp.Stamp{} }
func (tracking) Fingerprints() []lineage.Fingerprint      { return nil }
func (h tracking) Verify(raft.NodeID, stamp.Stamp) error  { return h.verdict }
func (h tracking) NeedsHandshake(raft.NodeID) bool        { return h.stale != nil && h.stale.Load() }

func (h tracking) Compare(raft.NodeID, []lineage.Fingerprint) {
	if h.stale != nil {
		h.stale.Store(false)
	}
}

// connectPair starts two members with these handlers. Each sends the other a packet.
func connectPair(t *testing.T, one, two func(handler) Handler) []*member {
	network, peers := memnet.New().Host("a"), map[raft.NodeID]string{1: "a:1", 2: "a:2"}
	var members []*member
	for i, wrap := range []func(handler) Handler{one, two} {
		m := &member{id: raft.NodeID(i + 1), got: make(chan delivery, 1), logs: &logs{}}
		m.unreachable = make(chan raft.NodeID, 1000)
		config := Config{ID: m.id, ClusterID: 1, Listen: peers[m.id], Network: network}
		config.Logger = newSilentLogger()
		var err error
		if m.Transport, err = Listen(config, wrap(handler{t.Context(), m})); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		members = append(members, m)
	}
	for _, m := range members {
		m.SetPeer(3-m.id, peers[3-m.id])
		m.Send(3-m.id, numbered(1))
	}
	time.Sleep(3 * time.Second)
	return members
}

func TestHandshakeOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stale atomic.Bool
		wrap := func(h handler) Handler { return tracking{handler: h, stale: &stale} }
		members := connectPair(t, wrap, wrap)
		members[1].next(t)
		stale.Store(true)
		for range 2 {
			members[0].Send(2, numbered(2))
			members[1].next(t)
			time.Sleep(time.Second)
		}
		if stale.Load() {
			t.Error("there was no new handshake")
		}
	})
}

// TestStamps: no packet passes to or from a reverted member, and a member without stamps is sent none.
func TestStamps(t *testing.T) {
	current := func(h handler) Handler { return tracking{handler: h} }
	for name, c := range map[string]struct {
		peer    func(handler) Handler
		packets int
	}{
		"current":  {current, 1},
		"no host":  {func(h handler) Handler { return h }, 1},
		"reverted": {func(h handler) Handler { return tracking{h, errors.New("reverted"), nil} }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			members := connectPair(t, current, c.peer)
			for _, m := range members {
				if len(m.got) != c.packets || c.packets > 0 && len(m.unreachable) > 0 {
					t.Errorf("%s: member %d got %d packets and lost %d connections",
						name, m.id, len(m.got), len(m.unreachable))
				}
			}
		})
	}
}

func FuzzStamp(f *testing.F) {
	encode := func(s stamp.Stamp) []byte {
		frame := appendStamp(nil, s)
		seal(frame)
		return frame
	}
	frame := encode(stamp.Stamp{Position: 1, Start: 2})
	if want := []byte{4: 1, 12: 2, 19: 0}; !bytes.Equal(frame[frameHeadBytes:], want) {
		f.Errorf("the frame is %x, want the payload %x", frame, want)
	}
	f.Add(frame)
	frame = appendFingerprints(nil, []lineage.Fingerprint{{Group: 1, Term: 2, Index: 3, Sum: 4}})
	seal(frame)
	f.Add(frame)
	f.Fuzz(func(t *testing.T, b []byte) {
		if prints, err := readFingerprints(bytes.NewReader(b)); err == nil {
			again := appendFingerprints(nil, prints)
			if seal(again); !bytes.HasPrefix(b, again) {
				t.Errorf("%x is read as %v", b, prints)
			}
		}
		if s, ok := decodeStamp(b); ok && !bytes.Equal(encode(s), b) {
			t.Errorf("%x is read as %v", b, s)
		}
	})
}
