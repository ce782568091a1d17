package transport

import (
	"errors"
	"fmt"
	"net"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// ErrUnknownSender is wrapped by an error of Config.Admit to reject a member ID regardless of its data directory. Any
// other error from Admit means that the peer has the wrong data directory.
var ErrUnknownSender = errors.New("connections from this member are rejected")

// ErrRejected is wrapped by LaneStats.LastErr if a server responds at the peer's address, but the handshake fails for a
// reason that needs an operator: it belongs to another cluster, has another ID, or differs in TLS or protocol.
var ErrRejected = errors.New("balsa: the handshake with the server was rejected")

// rejection makes an error wrap ErrRejected, and keeps its text.
type rejection struct{ error }

func (r rejection) Unwrap() []error { return []error{r.error, ErrRejected} }

// classify marks the connection errors that a retry will not fix.
func classify(err error) error {
	r, rejected := errors.AsType[*rejectedError](err)
	if rejected && r.verdict == wire.WrongIncarnation {
		err = condition.New(condition.RejectsDirectory, err, nil)
	} else if rejected && r.verdict == wire.WrongMember {
		err = condition.New(condition.OtherMember, err, nil)
	}
	if rejected || isTLSMismatch(err) || isProtocolMismatch(err) {
		return rejection{err}
	}
	return err
}

// isTLSMismatch reports whether err is caused by the certificates or TLS settings of either side.
func isTLSMismatch(err error) bool {
	if errors.Is(err, errWrongCertificate) {
		return true
	}
	// A proxy aborts the handshake while its server is down.
	transient := errors.Is(err, errTLSTimeout) || errors.Is(err, errTLSAborted)
	return errors.Is(err, errTLSHandshake) && !transient
}

// isProtocolMismatch reports whether the other side speaks another protocol, or an unsupported version.
func isProtocolMismatch(err error) bool {
	return errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrVersion) || errors.Is(err, peerquery.ErrTooOld)
}

// rejectedError is the error when a peer has rejected our connection.
type rejectedError struct {
	verdict wire.Verdict
	reason  string
}

func (r *rejectedError) Error() string {
	return fmt.Sprintf("rejected, %v: %s", r.verdict, r.reason)
}

// isFromPeer reports whether the peer itself rejected us, and not another process that now has its address.
func (r *rejectedError) isFromPeer() bool {
	return r.verdict != wire.WrongCluster && r.verdict != wire.WrongMember
}

// isFinal reports whether there is no need to try the peer's other addresses. UnknownSender is not final: it may come
// from a server that waits with an empty data directory, while the peer has moved elsewhere with its data.
func (r *rejectedError) isFinal() bool { return r.isFromPeer() && r.verdict != wire.UnknownSender }

// checkHello decides whether to admit the sender of h. The sender need not be a known peer: its configuration may be
// newer than this member's, or this member may be new and have none.
func (t *Transport) checkHello(conn net.Conn, h wire.Hello) (wire.Verdict, error) {
	c, cluster := &t.config, t.cluster.Load()
	relation := lineage.Compare(lineage.Record{Previous: c.PreviousIDs}, lineage.Record{Cluster: h.ClusterID})
	switch {
	case h.ClusterID != cluster && lineage.IsRehearsal(cluster):
		return wire.WrongCluster, fmt.Errorf(`member %x is rehearsing a takeover. To end that, stop it, and run `+
			`"balsa recover abort"`, uint64(c.ID))
	case lineage.AreRivals(cluster, h.ClusterID):
		return wire.WrongCluster, fmt.Errorf("cluster ID mismatch: two plans have recovered one cluster, and member "+
			"%x is in cluster %x, member %x in cluster %x. If both clusters keep running, stop one of them, and keep "+
			"its data directories", c.ID, cluster, h.From, h.ClusterID)
	case relation.Is(lineage.Successor):
		return wire.WrongCluster, fmt.Errorf("member %x of cluster %x was forced into a new cluster, %x, from its "+
			"own data or a backup, and member %x was not. Each cluster may have writes that the other lacks: keep all "+
			`data directories, and compare the members, for servers with "balsa doctor"`,
			uint64(c.ID), h.ClusterID, cluster, uint64(h.From))
	//mutant:false peer-of-another-cluster-admitted
	case h.ClusterID != cluster: // also if one is zero, which Compare would take for unknown
		hint := ""
		if len(c.PreviousIDs) > 0 {
			hint = ". If both were restored, they used different backups or member lists"
		}
		return wire.WrongCluster, fmt.Errorf("cluster ID mismatch: member %x is in cluster %x, member %x in cluster "+
			"%x; correct the address that member %x dialed, or restart the misconfigured member with its own "+
			"cluster's ID and members%s",
			c.ID, cluster, h.From, h.ClusterID, h.From, hint)
	}
	if verdict, err := c.checkIDs(h); err != nil {
		return verdict, err
	}
	if err := t.rejectKnownOld(h); err != nil {
		return wire.WrongVersion, err
	}
	if err := t.verifyKey(t.ctx, conn, peerkey.Claim{Member: h.From, Address: h.Address}); err != nil {
		return verdictOf(err), err
	}
	err := t.admit(conn, h.From, h.Incarnation)
	return verdictOf(err), err
}

// checkIDs returns an error unless h is from another member to this one.
func (c *Config) checkIDs(h wire.Hello) (wire.Verdict, error) {
	switch {
	case h.To != c.ID:
		return wire.WrongMember, fmt.Errorf("this is member %x, not %x; one of the addresses is wrong", c.ID, h.To)
	case h.From == c.ID:
		return wire.UnknownSender, fmt.Errorf("duplicate member ID %x: give the newer member a different ID", h.From)
	case h.From == 0:
		return wire.UnknownSender, errors.New("invalid member ID 0; IDs start at 1")
	}
	return wire.Accepted, nil
}

// admit checks the key of conn, and calls Config.Admit. The caller must not hold a lock that Stats takes. It must call
// admit again after it has registered the connection, because a Recheck in between would have missed that connection.
func (t *Transport) admit(conn net.Conn, id raft.NodeID, incarnation uint64) error {
	//mutant:false open-connection-keeps-its-key
	if err := t.checkKey(conn, id); err != nil {
		return err
	}
	if t.config.Admit == nil {
		return nil
	}
	return t.config.Admit(id, incarnation)
}

// verdictOf returns the verdict for an error of admit.
func verdictOf(err error) wire.Verdict {
	switch {
	case err == nil:
		return wire.Accepted
	case errors.Is(err, ErrUnknownSender):
		return wire.UnknownSender
	}
	return wire.WrongIncarnation
}

// Recheck calls Config.Admit again for every open connection, and closes those that it now rejects, so that a rejected
// peer learns the reason when it redials. Rejected guests are dropped. Packets queued for a removed peer are still
// written. Recheck calls Admit on the caller's goroutine, and does not wait for the connections to finish. Call it
// whenever Admit's decisions may have changed.
func (t *Transport) Recheck() {
	if t.config.Admit == nil {
		return
	}
	t.mu.Lock()
	var peers []*peer
	for _, p := range *t.peers.Load() {
		peers = append(peers, p)
	}
	for _, p := range t.leaving {
		peers = append(peers, p)
	}
	t.mu.Unlock()
	for _, p := range peers {
		p.recheck()
	}
}

// recheck closes p's connections that Admit now rejects.
func (p *peer) recheck() {
	p.recheckPeerStreams()
	inbounds, outbounds, incarnation, guest := p.connections()
	for _, in := range inbounds {
		if err := p.t.admit(in.conn, p.id, in.incarnation); err != nil {
			in.close()
			p.logClosed("connection", err)
		}
	}
	for _, out := range outbounds {
		if err := p.t.admit(out.conn, p.id, out.incarnation); err != nil {
			p.disconnect(out.conn, err)
		}
	}
	if !guest {
		return
	}
	if err := p.t.config.Admit(p.id, incarnation); err != nil {
		p.t.mu.Lock()
		defer p.t.mu.Unlock()
		if p.isGuest() {
			p.t.drop(p)
		}
	}
}

// logClosed logs why a Recheck has closed something that the peer had opened.
func (p *peer) logClosed(what string, cause error) {
	if !errors.Is(cause, peerkey.ErrNoKey) { // the lane logs that once
		p.t.log.Warn("closed "+what+" from a peer that is no longer admitted", "member-id", p.id.Hex(), "cause", cause)
	}
}

// outbound is a connection to a peer, with the incarnation from the peer's handshake response.
type outbound struct {
	conn        net.Conn
	incarnation uint64
}

// connections returns the admitted connections, the peer's last reported incarnation, and whether it is a guest.
func (p *peer) connections() (ins []*inbound, outs []outbound, incarnation uint64, guest bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.lanes {
		l := &p.lanes[i]
		if l.in != nil {
			ins = append(ins, l.in)
		}
		if l.connected && !p.leaving { // a removed peer must still learn of its removal
			outs = append(outs, outbound{l.conn, l.incarnation})
		}
	}
	return ins, outs, p.incarnation, p.guest
}

// disconnect closes the outbound connection conn, unless it is already closed.
func (p *peer) disconnect(conn net.Conn, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.lanes {
		if l := &p.lanes[i]; l.conn == conn {
			l.disconnect(cause)
		}
	}
}
