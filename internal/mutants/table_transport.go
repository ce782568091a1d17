package main

// ofTransport are what can go wrong between members.
var ofTransport = []mutant{
	// writes that do not block

	{"write-overtakes-the-backlog", "transport/nowait_unix.go",
		`backlog := c.backlog; backlog != nil {`, `backlog := c.backlog; backlog != nil && len(b) == 0 {`,
		"a peer that reads slowly gets half a frame, and the connection breaks"},
	{"backlog-is-not-written", "transport/flush.go",
		`	if o.direct.hasBacklog() {`, `	if o.direct.hasBacklog() && o.last {`,
		"the memory of a member grows for as long as a peer does not read"},
	{"cork-stays-in", "transport/flush.go",
		`	if o.cork.expire() {`, `	if o.cork.expire() && o.last {`,
		"followers learn of the last commit only with the next heartbeat"},

	// connections from peers

	{"closed-before-it-is-accepted", "transport/inbound.go",
		`	if p.ctx.Err() != nil {
		in.close()`, `	if p.ctx.Err() != nil && in == nil {
		in.close()`,
		"a member is stopped while a peer connects, and hangs for as long as the peer lives"},
	{"newer-connection-waits-for-the-older", "transport/inbound.go",
		`	if l.in != nil {
		l.in.close()
	}
	l.in = in`, `	l.in = in`,
		"a peer that was switched off and on again is not heard for seconds"},
	{"connection-that-ended-keeps-its-turn", "transport/inbound.go",
		`	l.gone(in)
	<-l.receiving
`, `	l.gone(in)
`,
		"a connection breaks, and nothing from that peer is taken any more"},
	{"ended-and-still-there", "transport/inbound.go",
		`	if l.in == in {
		l.in = nil
	}`, `	if l.in == nil {
		l.in = nil
	}`,
		"strangers that were here once take room for ever"},
	{"half-open-connection-stays", "transport/inbound.go",
		`if in.silent++; in.silent >= silentMax {`, `if in.silent++; in.silent >= 1<<30 {`,
		"machines that vanish leave a connection each, for ever"},
	{"no-sign-of-life-in-return", "transport/inbound.go",
		`return n, in.pong()`, `return n, nil`,
		"connections break every few seconds while all is well"},
	{"let-in-without-a-second-look", "transport/inbound.go",
		`if err := t.letIn(conn, h); err != nil { // again`, `if err := error(nil); err != nil { // again`,
		"a member that was refused while it connected stays, and counts"},
	{"greeted-and-still-a-stranger", "transport/inbound.go",
		`	t.forget(accepted)
`, ``,
		"after some connections the oldest, which are in use, are closed one by one"},
	{"strangers-without-bound", "transport/stranger.go",
		`if len(t.strangers) >= strangersMax {`, `if len(t.strangers) >= 1<<30 {`,
		"whoever opens connections and says nothing takes all file descriptors"},
	{"stranger-may-be-silent", "transport/inbound.go",
		`	accepted.SetDeadline(time.Now().Add(t.config.HandshakeTimeout))
`, ``,
		"connections that say nothing stay for ever"},
	{"any-message-on-any-connection", "transport/inbound.go",
		`if classOf(packets[i].Message) != l.class {`, `if classOf(packets[i].Message) > wire.Bulk {`,
		"a peer with a fault has its messages handled in another order than it sent them"},

	// TLS

	{"certificate-is-a-choice", "transport/tls.go",
		`c.ClientAuth = tls.RequireAndVerifyClientCert`, `c.ClientAuth = tls.VerifyClientCertIfGiven`,
		"a server without a certificate votes"},
	{"any-certificate-for-any-member", "transport/inbound.go",
		`if err = t.verify(conn, h.From); err != nil {`, `if err = t.verify(conn, h.From); err == errClear {`,
		"a server with its own certificate speaks as another member"},
	{"another-member-at-the-address", "transport/lane.go",
		`if err := p.t.verify(conn, p.id); err != nil {`, `if err := p.t.verify(conn, p.id); err == errClear {`,
		"a server that has taken a member's address is sent what was for that member"},
	{"clear-where-only-tls-is-allowed", "transport/tls.go",
		`!c.OrClear || ctx.Err() != nil {`, `ctx.Err() != nil {`,
		"a wrong certificate, and all goes on without encryption"},

	// connections to peers

	{"address-changed-during-a-pause", "transport/peer.go",
		`		l.breakOff(errMoved)
		l.hurry()`, `		l.breakOff(errMoved)`,
		"a member that has moved is dialled a second too late"},
	{"moved-and-still-connected", "transport/peer.go",
		`		l.breakOff(errMoved)
		l.hurry()`, `		l.hurry()`,
		"a member has moved, and what is sent goes to its old address"},
	{"restart-is-not-noticed", "transport/lane.go",
		`if l.boot != h.Boot {`, `if l.boot == 0 {`,
		"a member restarts, and what is sent to it is lost for seconds"},
	{"back-and-not-dialled", "transport/lane.go",
		`		l.hinted = now
		l.hurry()`, `		l.hinted = now`,
		"a member is back, and nobody speaks to it for a second"},
	{"silent-peer-is-waited-for", "transport/lane.go",
		`if silent++; silent < patience {`, `if silent++; silent < 1<<30 {`,
		"a member vanishes, and what is sent to it is lost for as long as TCP hopes"},
	{"no-pings", "transport/lane.go",
		`			l.out.wantPing()
			if silent++`, `			if silent++`,
		"an idle connection counts as broken, again and again"},
	{"peer-unreachable-and-nobody-told", "transport/lane.go",
		`	p.t.handler.Unreachable(p.id)
}`, `}`,
		"what a connection lost is not sent again before a timeout, and a dead leader is waited for"},
	{"refused-and-not-told", "transport/lane.go",
		`		p.t.handler.Refused(p.id, r.verdict, r.reason)
`, `		_ = r.verdict
`,
		"a member that was replaced runs on and waits, and nobody says why"},
	{"dialled-and-not-admitted", "transport/lane.go",
		`	if _, err := p.t.admit(p.id, a.Incarnation); err != nil {
		return err
	}
	if err := l.dialStamps`, `	if err := l.dialStamps`,
		"a member that has lost its disk is sent entries, and its acknowledgements count"},
	{"dialled-and-not-looked-at-again", "transport/lane.go",
		`	_, err = p.t.admit(p.id, a.Incarnation) // again: a Recheck may have come before it was connected
	return err`, `	return nil`,
		"a member that was refused while it was dialled stays connected"},
	{"answer-in-time-and-nothing-after", "transport/lane.go",
		`	conn.SetDeadline(time.Time{})
	l.out.limit`, `	l.out.limit`,
		"each connection breaks two seconds after it was made"},
	{"larger-than-the-peer-takes", "transport/lane.go",
		`l.out.limitFrames(min(c.FrameBytesMax, int(min(a.FrameBytesMax, 1<<31-1))))`,
		`l.out.limitFrames(c.FrameBytesMax)`,
		"one packet that is too large breaks the connection again and again"},
	{"snapshots-among-heartbeats", "transport/lane.go",
		`		return wire.Bulk
	}
	return wire.Main`, `		return wire.Main
	}
	return wire.Main`,
		"while a snapshot is sent the peer hears no heartbeat, and stands for election"},
	{"pause-without-an-end", "transport/run.go",
		`w.next = min(2*w.next, backoffMax)`, `w.next *= 2`,
		"a member that was away for a day is dialled a day later"},
	{"local-peer-is-not-redialed", "transport/run.go",
		`l.redialer(err))`, `nil)`,
		"a first member that has lost its data directory hears no peer, and bootstraps a second cluster"},
	{"broken-at-once-and-dialled-at-once", "transport/run.go",
		`if lived >= backoffMax {`, `if lived > 0 {`,
		"two members with one id keep all processors busy with connections"},
	{"accepts-until-the-first-failure", "transport/run.go",
		`if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {`,
		`if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) || err != nil {`,
		"file descriptors run out once, and no peer gets in any more"},

	// what is written

	{"idle-with-a-packet-that-waits", "transport/outbox.go",
		`o.pings < pings || len(o.buf) > 0 ||`, `o.pings < pings ||`,
		"the first chunk of a snapshot is lost, and the member waits for seconds"},
	{"outbox-without-bound", "transport/outbox.go",
		`if held > 0 && held+size > limit {`, `if held > 0 && held+size > 1<<40 {`,
		"a peer is slow, and this member runs out of memory"},
	{"no-room-for-votes", "transport/outbox.go",
		`limit -= limit / 16`, `limit -= 0`,
		"a backlog of entries keeps back votes and heartbeats"},
	{"too-large-and-half-there", "transport/outbox.go",
		`		o.buf, o.frame = o.buf[:before], frame
		o.count.droppedLarge++`, `		o.count.droppedLarge++`,
		"one command that is too large breaks the connection again and again"},
	{"written-and-still-counted", "transport/outbox.go",
		`o.writingBytes, o.writingPackets, o.spare = 0, 0, written`, `o.spare = written`,
		"after some time nothing is sent to a peer any more"},
	{"buffers-of-a-burst-are-kept", "transport/outbox.go",
		`if cap(b) > keepBytes || cap(b) >`, `if cap(b) >`,
		"one burst, and its memory is gone for ever"},
	{"sent-to-who-gave-no-address", "transport/outbox.go",
		`	if o.shut {
		return nowhere
	}
`, ``,
		"answers to a member that gave no address fill the memory"},

	// frames

	{"frame-is-not-checked", "transport/frame.go",
		`frameSum(frame), binary.LittleEndian.Uint32(frame[4:]); sum != want {`,
		`frameSum(frame), binary.LittleEndian.Uint32(frame[4:]); sum == 0 && want != 0 {`,
		"a bit turns over on the way, and a follower has another command than the leader"},
	{"entries-in-the-read-buffer", "transport/frame.go",
		`if !owned && wire.HasData(b[packetHeadBytes:end]) {`, `if !owned && len(b) == 0 {`,
		"what arrives later overwrites entries that are not written yet: members have different commands"},
	{"frame-of-any-size", "transport/frame.go",
		`if payload > int64(f.bytesMax) {`, `if payload > 1<<40 {`,
		"eight bytes from a stranger, and this member asks for gigabytes"},

	// who is let in

	{"another-cluster-is-let-in", "transport/admission.go",
		`case h.ClusterID != cluster:`, `case h.ClusterID != cluster && h.ClusterID == 0:`,
		"members of two clusters that share an address overwrite each other's logs"},
	{"another-member-is-meant", "transport/admission.go",
		`case h.To != c.ID:`, `case h.To == 0:`,
		"one member votes for two, because an address is wrong"},
	{"refused-later-and-still-connected", "transport/admission.go",
		`			in.close()
			p.t.log`, `			p.t.log`,
		"a member that was replaced goes on voting"},
	{"guests-without-bound", "transport/guest.go",
		`if n >= guestsMax {`, `if n >= 1<<30 {`,
		"whoever says hello under ever new ids takes all memory"},
	{"turns-of-all-who-were-here", "transport/guest.go",
		`		delete(t.receiving, id)
`, `		_ = id
`,
		"strangers with ever new ids leave something behind each"},
	{"leaves-before-it-is-told", "transport/transport.go",
		`		t.leaving[id] = p
		p.leave()`, `		t.leaving[id] = p
		t.end(p)`,
		"a member that was removed never hears of it, and disturbs the others"},
	{"log-lines-without-bound", "internal/ratelog/ratelog.go",
		`if len(d.seen) >= dedupKeysMax {`, `if len(d.seen) >= 1<<30 {`,
		"strangers fill the memory with what was logged of them"},

	// conversations

	{"conversation-with-a-peer-that-is-refused", "transport/conversation.go",
		`			c.Close()
			p.t.log`, `			p.t.log`,
		"a member that was replaced goes on being asked, and answers with what it knew"},
	{"conversation-with-a-peer-that-is-gone", "transport/peer.go",
		`return true })`, `return false })`,
		"the program of a member that is closed waits for an answer for ever"},
	{"conversation-with-an-earlier-process", "transport/peer.go",
		`return c.boot != h.Boot })`, `return c.boot == 0 })`,
		"a member was switched off and on again, and is asked on a connection that leads nowhere"},
	{"conversation-let-in-without-a-second-look", "transport/conversation.go",
		`err = t.letIn(conn, h) // again`, `err = nil // again`,
		"a member that was refused while it connected stays, and is believed"},
	{"conversation-begun-without-a-second-look", "transport/conversation.go",
		`if _, err := t.admit(p.id, a.Incarnation); err != nil { // once`, `if err := error(nil); err != nil { // once`,
		"as above, from the other side"},
	{"first-release-is-greeted-all-the-same", "transport/conversation.go",
		`	case a.Member == 0 && known:
		return nil, ErrNoConversation
	case a.Member == 0:`, `	case a.Member == 0 && !known:`,
		"members that are not upgraded yet warn of each question in their logs"},
	{"conversations-without-bound", "transport/conversation.go",
		`if c.begun && begun >= conversationsMax {`, `if c.begun && begun >= 1<<30 {`,
		"a member that never ends its conversations takes all file descriptors of another"},
	{"conversation-that-nobody-accepts", "transport/listener.go",
		`		l.dismiss() // Close`, `		_ = l // Close`,
		"a member waits for ever for a program that has stopped listening"},
}
