package wire

import (
	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// digestsTag is the Term that marks a ForwardProposals to group 0 as a raft.Digests. No group has ID 0.
const digestsTag = 20

func appendDigests(b []byte, g raft.GroupID, m raft.Digests) []byte {
	must.Be1(g == 0, "digests are sent to group 0, not to %d", uint64(g))
	b = uvarints(head(b, kindForwardProposals, 0), digestsTag, uint64(m.Group), 0)
	return appendCommands(b, [][]byte{m.Report})
}

// unwrapDigests returns the raft.Digests that p carries, or else p.Message unchanged.
func unwrapDigests(p Packet) raft.Message {
	m, ok := p.Message.(raft.ForwardProposals)
	if !ok || p.Group != 0 || m.Term != digestsTag || m.Seq != 0 || len(m.Commands) != 1 {
		return p.Message
	}
	return raft.Digests{Group: raft.GroupID(m.Stream), Report: m.Commands[0]}
}
