package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Members compare digests in every run. These messages have their own random source, and arrive when the receiver's
// timer fires. So they add no step to a run, and bypass traces and the message filters of scenes.

// digestTraffic is the state of that exchange in a run.
type digestTraffic struct {
	rand       *rand.Rand
	inFlight   []digestPacket
	misapplied bool // some member has really diverged
}

type digestPacket struct {
	from, to *Member
	due      time.Duration
	bytes    []byte
}

var digestsOf = NewNote[digestTraffic]()

// digest returns the digest of the command that was just applied.
func (r *Register) digest() host.Digest {
	d := host.Digest{Version: 1, Sum: r.State}
	if r.Misapplies {
		r.Misapplies, digestsOf.Of(r.M.W).misapplied = false, true
		d.Sum++
	}
	return d
}

// sendDigests sends a digest packet. During the fault phase it drops, delays, reorders and duplicates them.
func (m *Member) sendDigests(to raft.NodeID, p wire.Packet) {
	w, t, receiver := m.W, digestsOf.Of(m.W), m.W.Member(to)
	if !receiver.Up || w.Network.Link(m.ID, to).Cut {
		return
	}
	if t.rand == nil {
		t.rand = w.Stream(plan.OfDigests, 1, 0)
	}
	copies, latency := 1, LatencyCalm
	if w.Chaos {
		copies, latency = t.rand.IntN(3), loop.Pick(t.rand, LatencyCalm, 10*time.Second)
	}
	for range copies {
		due := w.Now + loop.Between(t.rand, 0, latency)
		t.inFlight = append(t.inFlight, digestPacket{m, receiver, due, wire.AppendPacket(nil, p)})
	}
}

func (m *Member) receiveDigests() {
	w, t := m.W, digestsOf.Of(m.W)
	t.inFlight = slices.DeleteFunc(t.inFlight, func(sent digestPacket) bool {
		if sent.to != m || sent.due > w.Now {
			return false
		}
		if p, err := wire.DecodePacket(sent.bytes); err != nil {
			w.Fail("Assertion", "a packet from n%d to n%d cannot be decoded: %v", sent.from.ID, m.ID, err)
		} else if !w.Network.arePartitioned(sent.from, m) {
			m.Host.Receive(sent.from.ID, []wire.Packet{p})
		}
		return true
	})
}

// checkDivergenceLog fails the run on a false positive that stops no member.
func (m *Member) checkDivergenceLog(message string) {
	if strings.Contains(message, "members have diverged") ||
		strings.Contains(message, "member has diverged") && !digestsOf.Of(m.W).misapplied {
		m.W.Fail("Assertion", "n%d wrongly logs: %s", m.ID, message)
	}
}
