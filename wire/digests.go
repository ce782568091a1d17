package wire

import (
	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
)

// digestsTag is the term of a ForwardProposals to group 0 that carries a raft.Digests. Members of 0.1.0 and 0.2.0 drop
// that, because no group has ID 0. They would close the connection on a new kind.
const digestsTag = 20

func appendDigests(b []byte, g raft.GroupID, m raft.Digests) []byte {
	must.Be1(g == 0, "digests are sent to group 0, not to %d", uint64(g))
	b = uvarints(head(b, kindForwardProposals, 0), digestsTag, uint64(m.Group), 0)
	return appendCommands(b, [][]byte{m.Report})
}

// unwrapDigests returns the raft.Digests that p carries, or else its message as it is.
func unwrapDigests(p Packet) raft.Message {
	m, ok := p.Message.(raft.ForwardProposals)
	if !ok || p.Group != 0 || m.Term != digestsTag || m.Seq != 0 || len(m.Commands) != 1 {
		return p.Message
	}
	return raft.Digests{Group: raft.GroupID(m.Stream), Report: m.Commands[0]}
}
