package peerquery

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A query is a hello whose address field has one of these forms, or an address to look up. A release that does not
// know a form takes it for an address: it finds no member, and sends the index of its configuration. Numbers are
// hexadecimal. docs/internals/formats.md has the responses.
const (
	selfForm      = ""
	labelsForm    = "&" // 0.8.0 takes a peer for too old if it does not respond to this with its ID
	memberForm    = "#" // + member
	connectedForm = "@" // + address
	versionForm   = "%" // + group
	entriesForm   = "!" // + group
	nextGroupForm = "&%x.%x"
	replaceForm   = wire.AsMember + "%x.%x.%x"
	originForm    = "+origin" // a response holds only two numbers, so a Migration takes two queries
	revisionForm  = "+origin.revision"
	restoreForm   = "+restore"
	joinerForm    = "+joiner"
	doubtForm     = "+doubt"
	archivedForm  = "+archived:%x.%x.%x"
	backupForm    = "+backup:%x.%x.%t"
	logForm       = "+log"
	releaseForm   = "+release"
	sessionsForm  = "+sessions"
	keyForm       = "+key:" // + key
	joinForm      = "+join"
	streamsForm   = wire.AboutConversations
	streamForm    = "+group:" // + group; it follows streamsForm
)

// AboutToBootstrap is the reason with which an empty server rejects a member while it waits for the other initial
// members. The first member to start gets it at every bootstrap, and logs no warning for it then.
const AboutToBootstrap = "this member is not running: it waits for all initial members"

// The states of a replacement.
const (
	NotListed ReplacementState = iota // or the peer is catching up
	NoLeader
	Pending   // there is a leader
	Connected // there is a connection to the member's listed incarnation
	Committed
)

// The states of an archive. It is zero before the first check.
const ArchiveEmpty, ArchiveHasBackup ArchiveState = 1, 2

const hasNoEntries, hasEntries raft.Index = 1, 2

// Serve returns the fields of a running member's response. It implements transport.Config.Find.
func Serve(r Responder, form string) (member raft.NodeID, incarnation uint64, last raft.Index) {
	self := r.Identify()
	prefix, argument := form[:min(1, len(form))], form[min(1, len(form)):]
	number, _ := strconv.ParseUint(argument, 16, 64)
	switch {
	case form == selfForm || form == labelsForm:
		return fieldsOf(self)
	case form == doubtForm:
		return memberIf(r.DoubtsBootstrap(), self.Member), 0, self.Version
	case form == releaseForm:
		return serveRelease(self)
	case form == sessionsForm:
		return serveSessionSupport(self.Member, r.SessionSupport())
	case form == originForm || form == revisionForm:
		return serveMigration(r, form)
	case strings.HasPrefix(form, keyForm):
		return servePin(r, form)
	case prefix == memberForm:
		return fieldsOf(r.FindID(raft.NodeID(number)))
	case prefix == connectedForm:
		return fieldsOf(r.FindConnected(argument))
	case prefix == versionForm:
		if version, isStarted := r.CommandVersion(raft.GroupID(number)); isStarted {
			return self.Member, self.Incarnation, raft.Index(version)
		}
		return 0, 0, self.Version
	case prefix == entriesForm && r.HasEntries(raft.GroupID(number)):
		return self.Member, self.Incarnation, hasEntries
	case prefix == entriesForm:
		return self.Member, self.Incarnation, hasNoEntries
	}
	if q, is := parseReplace(form); is {
		a := r.Replace(q)
		return memberIf(a.State != NotListed, q.Member), a.Incarnation, raft.Index(a.State)
	}
	if member, after, is := parseNextGroup(form); is {
		g := r.NextGroup(member, after)
		return memberIf(g.Group != 0, member), uint64(g.LearnerAt), raft.Index(g.Group)
	}
	if group, q, is := parseArchived(form); is {
		return serveArchived(r.Archived(group, q))
	}
	if group, q, is := parseBackup(form); is {
		return memberIf(r.KnowsBackup(group, q), self.Member), 0, 0
	}
	return fieldsOf(r.FindAddress(form))
}

func fieldsOf(l Lookup) (raft.NodeID, uint64, raft.Index) { return l.Member, l.Incarnation, l.Version }

func memberIf(isFound bool, member raft.NodeID) raft.NodeID {
	if !isFound {
		return 0
	}
	return member
}

func hex(group raft.GroupID) string { return strconv.FormatUint(uint64(group), 16) }

// FindAddress looks up the member that is listed at an address.
func (p Peer) FindAddress(address string) (Lookup, error) {
	a, err := p(address)
	return Lookup{Cluster: a.ClusterID, Member: a.Member, Incarnation: a.Incarnation, Version: a.At}, err
}

// Identify returns the peer itself, with the incarnation of its directory.
func (p Peer) Identify() (Lookup, error) { return p.FindAddress(selfForm) }

// FindID looks up a member by its ID.
func (p Peer) FindID(id raft.NodeID) (Lookup, error) { return p.FindAddress(memberForm + id.Hex()) }

// FindConnected looks up the member to which the peer is connected at an address.
func (p Peer) FindConnected(address string) (Lookup, error) {
	return p.FindAddress(connectedForm + address)
}

// CommandVersion returns the peer's ID, and the command version that it supports for a group. Both are zero if it has
// not started the group.
func (p Peer) CommandVersion(group raft.GroupID) (raft.NodeID, uint32, error) {
	a, err := p(versionForm + hex(group))
	if a.Member == 0 {
		return 0, 0, err
	}
	return a.Member, uint32(a.At), nil
}

// HasEntries returns false only if the given member responds, and confirms that it has no entries of a group.
func (p Peer) HasEntries(cluster uint64, member raft.NodeID, group raft.GroupID) bool {
	a, _ := p(entriesForm + hex(group))
	return a.ClusterID != cluster || a.Member != member || a.At != hasNoEntries
}

// Replace requests a replacement, or asks for its state. Only q.Member may send it: see Sender.
func (p Peer) Replace(q Replace) (Replacement, error) {
	a, err := p(q.form())
	if a.ClusterID != q.Cluster || a.Member != q.Member {
		return Replacement{}, err
	}
	return Replacement{ReplacementState(a.At), a.Incarnation}, err
}

func (q Replace) form() string {
	return fmt.Sprintf(replaceForm, uint64(q.Member), q.Cluster, q.Incarnation)
}

// parseReplace accepts only what form returns, so that the transport has verified the same member.
func parseReplace(form string) (q Replace, ok bool) {
	_, err := fmt.Sscanf(form, replaceForm, (*uint64)(&q.Member), &q.Cluster, &q.Incarnation)
	return q, err == nil && q.form() == form
}

// Sender returns the member whose certificate a query needs, if it needs one.
func Sender(form string) (member raft.NodeID, isRestricted bool) {
	rest, isRestricted := strings.CutPrefix(form, wire.AsMember)
	digits, _, _ := strings.Cut(rest, ".")
	id, _ := strconv.ParseUint(digits, 16, 64)
	return raft.NodeID(id), isRestricted
}

// NextGroup returns the next higher group that lists a member of the cluster.
func (p Peer) NextGroup(cluster uint64, member raft.NodeID, after raft.GroupID) (Group, error) {
	a, err := p(fmt.Sprintf(nextGroupForm, uint64(member), uint64(after)))
	if a.ClusterID != cluster || a.Member != member {
		return Group{}, err
	}
	return Group{Group: raft.GroupID(a.At), LearnerAt: raft.Index(a.Incarnation)}, err
}

func parseNextGroup(form string) (member raft.NodeID, after raft.GroupID, ok bool) {
	_, err := fmt.Sscanf(form, nextGroupForm, (*uint64)(&member), (*uint64)(&after))
	return member, after, err == nil
}

// The member field of the response to Archived has these flags, above 32 bits of checksum.
const hasProgress, deletesObjects raft.NodeID = 1 << 32, 1 << 33

// Archived asks the leader of a group how far it has archived the log. Any other member returns zero.
func (p Peer) Archived(cluster uint64, group raft.GroupID, q ArchivedQuery) Archived {
	a, _ := p(fmt.Sprintf(archivedForm, uint64(group), q.History, q.FullMicros))
	if a.ClusterID != cluster || a.Member&hasProgress == 0 {
		return Archived{}
	}
	return Archived{a.At, uint32(a.Member), a.Incarnation, a.Member&deletesObjects != 0}
}

func parseArchived(form string) (group raft.GroupID, q ArchivedQuery, ok bool) {
	_, err := fmt.Sscanf(form, archivedForm, (*uint64)(&group), &q.History, &q.FullMicros)
	return group, q, err == nil
}

func serveArchived(a Archived) (raft.NodeID, uint64, raft.Index) {
	flags := memberIf(a.Index != 0, hasProgress) | memberIf(a.Deletes, deletesObjects)
	return flags | raft.NodeID(a.Sum), a.Writer, a.Index
}

// BackupQuery asks whether an archive has had a backup of a group.
type BackupQuery struct {
	Archive uint64 // a hash of its location
	IsKnown bool   // the sender knows that it has, so a peer that does not should ask in turn
}

// KnowsBackup reports whether a member of the cluster knows that the archive has had a backup. One of 0.8.0 never does.
func (p Peer) KnowsBackup(cluster uint64, group raft.GroupID, q BackupQuery) bool {
	a, _ := p(fmt.Sprintf(backupForm, uint64(group), q.Archive, q.IsKnown))
	return a.ClusterID == cluster && a.Member != 0
}

func parseBackup(form string) (group raft.GroupID, q BackupQuery, ok bool) {
	_, err := fmt.Sscanf(form, backupForm, (*uint64)(&group), &q.Archive, &q.IsKnown)
	return group, q, err == nil
}

// Migration returns where the peer's cluster continues etcd's history, if it knows that. isMigrated is false unless its
// directory blocks etcd.
func (p Peer) Migration() (m lineage.Migration, isMigrated bool, _ error) {
	a, err := p(originForm)
	if a.Member == 0 || a.At == 0 {
		return m, a.Member != 0, err
	}
	b, err := p(revisionForm)
	if err != nil {
		return m, false, err
	}
	return lineage.Migration{Index: uint64(a.At), Term: a.Incarnation, Revision: b.Incarnation}, true, nil
}

func serveMigration(r Responder, form string) (raft.NodeID, uint64, raft.Index) {
	switch m, isMigrated := r.Migration(); {
	case !isMigrated:
		return 0, 0, 0
	case form == revisionForm:
		return r.Identify().Member, m.Revision, raft.Index(m.Index)
	default:
		return r.Identify().Member, m.Term, raft.Index(m.Index)
	}
}

// Restore asks whether the peer has an empty directory, and waits for an automatic restore or a bootstrap.
func (p Peer) Restore() (_ Restore, isWaiting bool, _ error) {
	a, err := p(restoreForm)
	if a.Member == 0 {
		return Restore{}, false, err
	}
	r := Restore{Member: a.Member, Prepared: a.ClusterID, Archive: ArchiveState(a.At), Bootstraps: a.Incarnation}
	return r, true, nil
}

// ServeRestore responds to Peer.Restore, and ignores other forms.
func ServeRestore(w io.Writer, form string, r Restore) {
	if form == restoreForm {
		a := wire.Answer{
			Verdict: wire.Told, Member: r.Member, ClusterID: r.Prepared, Incarnation: r.Bootstraps,
			At: raft.Index(r.Archive),
		}
		w.Write(wire.AppendAnswer(nil, a)) // if that fails, the peer asks again
	}
}

// DoubtsBootstrap reports whether a running member has yet to rule out that its cluster has data. The Lookup has its
// cluster and the index of its configuration.
func (p Peer) DoubtsBootstrap() (_ Lookup, doubts bool, _ error) {
	l, err := p.FindAddress(doubtForm)
	return l, l.Member != 0, err
}

// IsEmptyJoiner reports whether the peer is the server with this name, has an empty directory, and waits to join.
func (p Peer) IsEmptyJoiner(name string) bool {
	a, _ := p(joinerForm)
	return a.Member != 0 && a.Incarnation == hashOfName(name)
}

// ServeEmptyJoiner responds to Peer.IsEmptyJoiner, and ignores other forms.
func ServeEmptyJoiner(w io.Writer, form, name string) {
	if form == joinerForm {
		a := wire.Answer{Verdict: wire.Told, Member: 1, Incarnation: hashOfName(name)}
		w.Write(wire.AppendAnswer(nil, a)) // if that fails, the peer asks again
	}
}

func hashOfName(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.LittleEndian.Uint64(sum[:])
}

// LogReport returns the query for a resume.Report. That is too large for a handshake response, and is sent as JSON.
func LogReport() wire.Hello { return wire.Hello{Address: logForm} }

// IsLogReport reports whether a form is that of LogReport.
func IsLogReport(form string) bool { return form == logForm }

// Nonce is a query that a waiting server sends to an address, to see whether it arrives at its own peer port. To a
// member it is a lookup of an unknown address.
type Nonce struct{ form string }

// NewNonce returns a query that no other server sends.
func NewNonce() Nonce { return Nonce{rand.Text()} }

// Is reports whether a form is that of this nonce.
func (n Nonce) Is(form string) bool { return form == n.form }

// SendNonce sends a nonce. Only another server than the sender responds.
func (p Peer) SendNonce(n Nonce) (Lookup, error) { return p.FindAddress(n.form) }

// StreamSupport returns the query that precedes a peer stream, on the same connection.
func StreamSupport() wire.Hello { return wire.Hello{Address: streamsForm} }

// IsStreamSupport reports whether h is the result of StreamSupport.
func IsStreamSupport(h wire.Hello) bool { return h.Question() && h.Address == streamsForm }

// ServeStreamSupport returns a member's response to StreamSupport.
func ServeStreamSupport(cluster uint64, id raft.NodeID, incarnation uint64) wire.Answer {
	return wire.Answer{Verdict: wire.Told, ClusterID: cluster, Member: id, Incarnation: incarnation}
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
