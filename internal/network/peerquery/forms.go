package peerquery

import (
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A query is a hello without a sender, whose address field starts with one of these forms. All but the first are
// followed by a stream of bytes. TestFormsAndMethods holds the list: anything new is a field or a method.
const (
	callForm    = "+call:" // see call.go
	logForm     = "+log"
	joinForm    = "+join"
	streamsForm = wire.AboutPeerStreams
	streamForm  = "+group:" // + group, in hexadecimal; it follows streamsForm
)

// AboutToBootstrap is the reason with which an empty server rejects a member while it waits for the other initial
// members. The first member to start gets it at every bootstrap, and logs no warning for it then.
const AboutToBootstrap = "this member is not running: it waits for all initial members"

func hex(group raft.GroupID) string { return strconv.FormatUint(uint64(group), 16) }

// LogReport returns the query for a resume.Report. That is too large for a handshake response, and is sent as JSON.
func LogReport() wire.Hello { return wire.Hello{Address: logForm} }

// IsLogReport reports whether a form is that of LogReport.
func IsLogReport(form string) bool { return form == logForm }

// StreamSupport returns the query that precedes a peer stream, on the same connection.
func StreamSupport() wire.Hello { return wire.Hello{Address: streamsForm} }

// IsStreamSupport reports whether h is the result of StreamSupport.
func IsStreamSupport(h wire.Hello) bool { return h.Question() && h.Address == streamsForm }

// ServeStreamSupport returns a member's response to StreamSupport.
func ServeStreamSupport(cluster uint64, id raft.NodeID, incarnation uint64) wire.HelloReply {
	return wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster, Member: id, Incarnation: incarnation}
}

// StreamGroup returns the query that selects the group of the peer stream that follows. It gets no response.
func StreamGroup(group raft.GroupID) wire.Hello { return wire.Hello{Address: streamForm + hex(group)} }

// ParseStreamGroup reports whether h is a result of StreamGroup.
func ParseStreamGroup(h wire.Hello) (_ raft.GroupID, is bool, _ error) {
	digits, is := strings.CutPrefix(h.Address, streamForm)
	if !is || !h.Question() {
		return 0, false, nil
	}
	group, err := strconv.ParseUint(digits, 16, 64)
	return raft.GroupID(group), true, err
}
