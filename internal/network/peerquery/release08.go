package peerquery

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// This file sends and serves the queries of 0.8.0, for the rolling upgrade. It goes once 0.8.0 is no longer a peer.
//
// Such a query has one of these forms, or is an address to look up. The response is a wire.HelloReply with the verdict
// wire.QueryResult, whose four numbers have other meanings for each form. A running member takes a form that it does
// not know, such as a call, for an address. A waiting server closes the connection instead. Numbers are hexadecimal.
const (
	selfForm      = ""
	labelsForm    = "&" // 0.8.0 takes a peer for too old if it does not respond to this with its ID
	memberForm    = "#" // + member
	connectedForm = "@" // + address
	versionForm   = "%" // + group
	entriesForm   = "!" // + group
	nextGroupForm = "&%x.%x"
	replaceForm   = wire.AsMember + "%x.%x.%x"
	originForm    = "+origin" // a response holds only two numbers, so a migration takes two queries
	revisionForm  = "+origin.revision"
	restoreForm   = "+restore"
	joinerForm    = "+joiner"
	doubtForm     = "+doubt"
	archivedForm  = "+archived:%x.%x.%x"
	releaseForm   = "+release"
	keyForm       = "+key:" // + key
)

const hasNoEntries, hasEntries raft.Index = 1, 2

// The member field of the response to archivedForm has these flags, above 32 bits of checksum.
const hasProgress, deletesObjects raft.NodeID = 1 << 32, 1 << 33

// flags lists the fields in the order of their bits.
func (p *Pin) flags() []*bool { return []*bool{&p.HasKeys, &p.IsRequired, &p.IsPinned, &p.HasLeader} }

func serve08(r Responder, form string) wire.HelloReply {
	d := r.Describe()
	a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: d.Cluster}
	a.Member, a.Incarnation, a.At = fields08(r, d, form)
	return a
}

// fields08 returns the response to one of the forms of 0.8.0, as HelloReply's Member, Incarnation and At. Each form
// gives these fields another meaning.
func fields08(r Responder, d lineage.Description, form string) (raft.NodeID, uint64, raft.Index) {
	prefix, argument := form[:min(1, len(form))], form[min(1, len(form)):]
	number, _ := strconv.ParseUint(argument, 16, 64)
	switch {
	case form == selfForm || form == labelsForm:
		return fieldsOf(d.Self())
	case form == doubtForm:
		return memberIf(d.Phase == lineage.PhaseHeld, d.Member), 0, d.Index
	case form == releaseForm:
		major, minor := ownRelease()
		return d.Member, major, raft.Index(minor)
	case (form == originForm || form == revisionForm) && !d.IsMigrated:
		return 0, 0, 0
	case form == originForm:
		return d.Member, d.Migration.Term, raft.Index(d.Migration.Index)
	case form == revisionForm:
		return d.Member, d.Migration.Revision, raft.Index(d.Migration.Index)
	case strings.HasPrefix(form, keyForm):
		return fieldsOfPin(r.FindKey(peerkey.Parse(strings.TrimPrefix(form, keyForm))))
	case prefix == memberForm:
		return fieldsOf(d.FindID(raft.NodeID(number)))
	case prefix == connectedForm:
		return fieldsOf(r.FindConnected(argument))
	case prefix == versionForm:
		if version, isStarted := r.CommandVersion(raft.GroupID(number)); isStarted {
			return d.Member, d.Incarnation, raft.Index(version)
		}
		return 0, 0, d.Index
	case prefix == entriesForm && r.HasEntries(raft.GroupID(number)):
		return d.Member, d.Incarnation, hasEntries
	case prefix == entriesForm:
		return d.Member, d.Incarnation, hasNoEntries
	}
	if q, is := parseReplace08(form); is {
		a := r.Replace(q)
		return memberIf(a.State != NotListed, q.Member), a.Incarnation, raft.Index(a.State)
	}
	var member raft.NodeID
	var group raft.GroupID
	if _, err := fmt.Sscanf(form, nextGroupForm, (*uint64)(&member), (*uint64)(&group)); err == nil {
		g := r.NextGroup(member, group)
		return memberIf(g.Group != 0, member), uint64(g.LearnerAt), raft.Index(g.Group)
	}
	var q ArchivedQuery
	if _, err := fmt.Sscanf(form, archivedForm, (*uint64)(&group), &q.History, &q.FullMicros); err == nil {
		a := r.Archived(group, q)
		flags := memberIf(a.Index != 0, hasProgress) | memberIf(a.Deletes, deletesObjects)
		return flags | raft.NodeID(a.Sum), a.Writer, a.Index
	}
	return fieldsOf(r.FindAddress(form))
}

// serveWaiting08 responds to no other form, because 0.8.0 would take that response for a running member's.
func serveWaiting08(d lineage.Description, form string) (_ wire.HelloReply, responds bool) {
	a := wire.HelloReply{Verdict: wire.QueryResult, Member: d.Member, At: raft.Index(d.Archive)}
	switch {
	case form == restoreForm && d.Phase == lineage.PhaseRestoring:
		a.ClusterID = d.Cluster
	case form == restoreForm && d.Phase == lineage.PhaseEmpty:
		a.Incarnation = d.Cluster
	case form == joinerForm && d.Phase == lineage.PhaseJoining:
		a.Member, a.Incarnation = 1, d.Name
	default:
		return wire.HelloReply{}, false
	}
	return a, true
}

func fieldsOf(l Lookup) (raft.NodeID, uint64, raft.Index) { return l.Member, l.Incarnation, l.Version }

func fieldsOfPin(pin Pin) (member raft.NodeID, flags uint64, version raft.Index) {
	for bit, flag := range pin.flags() {
		if *flag {
			flags |= 1 << bit
		}
	}
	return pin.Member, flags, pin.Version
}

func memberIf(isFound bool, member raft.NodeID) raft.NodeID {
	if !isFound {
		return 0
	}
	return member
}

func (q Replace) form08() string {
	return fmt.Sprintf(replaceForm, uint64(q.Member), q.Cluster, q.Incarnation)
}

func parseReplace08(form string) (q Replace, ok bool) {
	_, err := fmt.Sscanf(form, replaceForm, (*uint64)(&q.Member), &q.Cluster, &q.Incarnation)
	return q, err == nil && q.form08() == form
}

// release08 is a peer that has not understood a call.
type release08 Peer

// queriesMax bounds the concurrent queries of one description. A peer evicts connections if too many are unidentified.
const queriesMax = 8

// errChanged means that several responses of a peer do not describe one configuration.
var errChanged = errors.New("the peer's configuration has changed between two queries")

// describe assembles a description. Its queries are concurrent, or a slow link would outlast the caller's deadline.
func (p release08) describe(own lineage.Record, addresses []string) (lineage.Description, error) {
	d := lineage.Description{Phase: lineage.PhaseRunning, IsPartial: true}
	addresses = slices.DeleteFunc(append([]string{own.Address()}, addresses...), func(a string) bool { return a == "" })
	forms := append(slices.Clone(addresses), selfForm, memberForm+own.Member.Hex())
	for _, m := range own.Membership.Members {
		if m.ID != own.Member {
			forms = append(forms, memberForm+m.ID.Hex())
		}
	}
	found := make([]Lookup, len(forms))
	var queries []func() error
	for i, form := range forms {
		queries = append(queries, func() (err error) { found[i], err = p.lookup(form); return err })
	}
	var doubt Lookup
	var pin Pin
	queries = append(queries,
		func() (err error) { doubt, err = p.lookup(doubtForm); return err },
		func() (err error) { pin, err = p.findKey(""); return err },
		func() (err error) { d.Migration, d.IsMigrated, err = p.migration(); return err })
	if err := concurrently(queries); err != nil {
		return lineage.Description{}, err
	}
	self := found[len(addresses)]
	d.Cluster, d.Member, d.Incarnation, d.Index = self.Cluster, self.Member, self.Incarnation, self.Version
	d.HasLeader, d.RequiresKeys = pin.HasLeader, pin.IsRequired
	// A member that has got its log between two queries must not count as one without.
	if doubt.Cluster != d.Cluster || doubt.Version != d.Index {
		return lineage.Description{}, errChanged
	}
	if doubt.Member != 0 {
		d.Phase = lineage.PhaseHeld
	}
	for i, l := range found {
		switch {
		case d.Member == 0 && d.Index > 0: // 0.1.0 would seem not to list any member
			return lineage.Description{}, ErrTooOld
		case l.Cluster != d.Cluster || l.Version != d.Index:
			return lineage.Description{}, errChanged
		case l.Member == 0, i == len(addresses):
		case i < len(addresses):
			d.Members = append(d.Members, lineage.Listed{ID: l.Member, Incarnation: l.Incarnation, Address: forms[i]})
		case d.FindID(l.Member).Member == 0:
			d.Members = append(d.Members, lineage.Listed{ID: l.Member, Incarnation: l.Incarnation})
		}
	}
	return d, nil
}

// concurrently returns the error of the first query that has one.
func concurrently(queries []func() error) error {
	errs := make([]error, len(queries))
	for first := 0; first < len(queries); first += queriesMax {
		var running sync.WaitGroup
		for i := first; i < min(first+queriesMax, len(queries)); i++ {
			running.Go(func() { errs[i] = queries[i]() })
		}
		running.Wait()
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return errs[i]
		}
	}
	return nil
}

// describeWaiting is for a server that has closed the connection of a call. It returns that error again unless the
// server responds to one of the two forms.
func (p release08) describeWaiting(closed error) (lineage.Description, error) {
	var restore, joiner wire.HelloReply
	_ = concurrently([]func() error{ // an error leaves the response zero
		func() (err error) { restore, err = p(restoreForm); return err },
		func() (err error) { joiner, err = p(joinerForm); return err },
	})
	d := lineage.Description{Member: restore.Member, Archive: lineage.ArchiveState(restore.At)}
	switch {
	case restore.Member != 0 && restore.Incarnation != 0:
		d.Phase, d.Cluster = lineage.PhaseEmpty, restore.Incarnation
	case restore.Member != 0:
		d.Phase, d.Cluster = lineage.PhaseRestoring, restore.ClusterID
	case joiner.Member != 0:
		d = lineage.Description{Phase: lineage.PhaseJoining, Name: joiner.Incarnation}
	default:
		return lineage.Description{}, closed
	}
	return d, nil
}

// release tells 0.8.0 from earlier releases, which do not know releaseForm. verdict is as in Release.
func (p release08) release() (_ Lookup, verdict, err error) {
	named, err := p.lookup(releaseForm)
	if err != nil || named.Member != 0 {
		return named, nil, err
	}
	self, err := p.identify()
	// These releases respond with zeros while they wait for their replacement.
	if err != nil || self.Cluster == 0 || self.Member == 0 && self.Version == 0 {
		return self, ErrUndecided, err
	}
	// That wait may have ended between the two queries, and the peer would be rejected until its next restart.
	if named, err = p.lookup(releaseForm); err != nil || named.Member != 0 {
		return named, nil, err
	}
	return self, ErrTooOld, nil
}

func (p release08) lookup(form string) (Lookup, error) {
	a, err := p(form)
	return Lookup{Cluster: a.ClusterID, Member: a.Member, Incarnation: a.Incarnation, Version: a.At}, err
}

func (p release08) identify() (Lookup, error)             { return p.lookup(selfForm) }
func (p release08) findID(id raft.NodeID) (Lookup, error) { return p.lookup(memberForm + id.Hex()) }

func (p release08) findConnected(address string) (Lookup, error) {
	return p.lookup(connectedForm + address)
}

func (p release08) findKey(key peerkey.Key) (Pin, error) {
	a, err := p(keyForm + string(key))
	pin := Pin{Cluster: a.ClusterID, Member: a.Member, Version: a.At}
	for bit, flag := range pin.flags() {
		*flag = a.Incarnation&(1<<bit) != 0
	}
	return pin, err
}

func (p release08) migration() (m lineage.Migration, isMigrated bool, _ error) {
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

func (p release08) commandVersion(group raft.GroupID) (raft.NodeID, uint32, error) {
	a, err := p(versionForm + hex(group))
	if a.Member == 0 {
		return 0, 0, err
	}
	return a.Member, uint32(a.At), nil
}

func (p release08) hasEntries(group raft.GroupID) (bool, server) {
	a, _ := p(entriesForm + hex(group))
	return a.At != hasNoEntries, server{true, a.ClusterID, a.Member}
}

func (p release08) replace(q Replace) (_ Replacement, cluster uint64, _ error) {
	a, err := p(q.form08())
	if a.Member != q.Member {
		return Replacement{}, a.ClusterID, err
	}
	return Replacement{ReplacementState(a.At), a.Incarnation}, a.ClusterID, err
}

func (p release08) nextGroup(member raft.NodeID, after raft.GroupID) (_ Group, cluster uint64, _ error) {
	a, err := p(fmt.Sprintf(nextGroupForm, uint64(member), uint64(after)))
	if a.Member != member {
		return Group{}, a.ClusterID, err
	}
	return Group{Group: raft.GroupID(a.At), LearnerAt: raft.Index(a.Incarnation)}, a.ClusterID, err
}

func (p release08) archived(group raft.GroupID, q ArchivedQuery) (_ Archived, cluster uint64) {
	a, _ := p(fmt.Sprintf(archivedForm, uint64(group), q.History, q.FullMicros))
	if a.Member&hasProgress == 0 {
		return Archived{}, a.ClusterID
	}
	return Archived{a.At, uint32(a.Member), a.Incarnation, a.Member&deletesObjects != 0}, a.ClusterID
}
