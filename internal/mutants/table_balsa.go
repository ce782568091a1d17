package main

// ofBalsa are what can go wrong between an embedder's program and the host.
var ofBalsa = []mutant{
	// sessions

	{"passed-over-and-said-to-be-no", "session.go",
		`case errors.Is(err, host.ErrSkipped):
			t.uncertain = true`, `case errors.Is(err, host.ErrSkipped):`,
		"a client is told that its command had no effect, and it had"},
	{"unknown-and-then-no", "session.go",
		`		case errors.Is(err, ErrUnknownOutcome):
			t.uncertain = true
`, `		case errors.Is(err, ErrUnknownOutcome):
`,
		"a command without an outcome is tried again, refused, and said to have had no effect"},
	{"unknown-that-is-also-no", "session.go",
		`host.Outcome(ErrUnknownOutcome,`, `errors.Join(ErrUnknownOutcome,`,
		"a client that looks for the wrong error first takes what is unknown for refused"},
	{"resumed-and-certain", "session.go",
		`data: data, uncertain: true}`, `data: data}`,
		"after a restart a client is told that its command had no effect, and it had"},
	{"first-try-is-written-over", "session.go",
		`	if t.tried {
`, `	if t.tried && t.ended {
`,
		"a command is tried again, and the members have different entries at one place"},
	{"open-commands-are-given-up", "session.go",
		`for n < len(s.closed) && s.closed[n] {`, `for n < len(s.closed) {`,
		"a command ends, and those before it that are under way are never executed"},
	{"ended-and-still-open", "session.go",
		`	t.Release()
	return nil`, `	return nil`,
		"a session takes no command any more after the first thousand"},
	{"given-up-and-still-open", "session.go",
		`	defer t.Release()
	return t.Propose(ctx)`, `	return t.Propose(ctx)`,
		"commands that failed fill the session, until it takes none any more"},
	{"serials-are-given-twice", "session.go",
		`lowest: s.Wanted, closed: make([]bool, s.Next-s.Wanted)}`, `lowest: s.Wanted}`,
		"after a restart a new command is not executed, and answered with what an old one was"},
	{"answers-of-open-commands-are-forgotten", "session.go",
		`Wanted: t.session.wanted()})`, `Wanted: t.serial})`,
		"of two commands under way one is refused for good, or its answer is lost"},
	{"window-without-an-end", "session.go",
		`if len(s.closed) == openMax {`, `if len(s.closed) == 1<<30 {`,
		"members refuse what the session gave out"},
	{"lost-answer-is-an-answer", "session.go",
		`	case errors.Is(err, ErrAnswerLost):
		t.err = err`, `	case errors.Is(err, ErrAnswerLost):`,
		"a caller takes the zero value for the answer"},
	{"answer-of-before-is-not-told", "session.go",
		`answered && kept {`, `answered && kept && len(b) == 0 {`,
		"a command that is tried again is answered with the zero value"},

	// members

	{"change-of-members-of-before", "members.go",
		`:= c.Base != membersVersion(now) ||`, `:= c.Base == 1 ||`,
		"a change that is asked for at a member that lags is refused, and nobody else has made any"},
	{"write-back-cancels-a-promotion", "members_resolve.go",
		`if m.Learner && !m.Promoting {`, `if m.Learner {`,
		"a member that is catching up stays a learner when another one is added"},
	{"write-back-cancels-a-removal", "members_resolve.go",
		`m.Leaving && (!ok || !m.editsLeaving(is))`, `m.Leaving && !ok`,
		"a member that is being replaced stays when another one is added"},
	{"write-back-is-a-change", "members.go",
		`case !want.changesNothing(now):`, `case true:`,
		"a list that is written back makes other changes stale, and drops Apart and Force"},
	{"find-place-over-tcp", "members.go",
		`Network: c.Network, `, ``,
		"with a Network no new command version can be used, and ForceNewCluster splits a running cluster"},
	{"listener-outlives-its-node", "host.go",
		`	(*r.stopListening)()
`, ``,
		"Accept waits although the Node is closed"},
	{"any-group-accepts", "dial.go",
		`DialGroup(ctx, to, n.route())`, `DialGroup(ctx, to, 0)`,
		"one group's program receives the connections of another"},
	{"change-is-waited-for-for-ever", "members.go",
		`	n.group.AbandonChange(wish)
`, ``,
		"the context ends, and the call does not"},
	{"change-ends-when-it-begins", "members.go",
		`	if !c.Begin {
		begun = nil
	}
`, ``,
		"a server is switched off that is still needed"},
	{"not-ready-and-promoted", "members.go",
		`Ready: c.Ready, `, ``,
		"a member that is far behind becomes a voter, and the cluster stands still until it has caught up"},
	{"learners-become-voters", "members.go",
		`		if m.Learner {
			member.Suffrage = raft.Learner
		}
`, ``,
		"a member that is to count for nothing counts"},
	{"two-members-at-one-address", "members.go",
		`case m.Address == "" || addresses[m.Address]:`, `case m.Address == "":`,
		"one server votes for two"},

	// a node

	{"closed-without-handing-over", "node.go",
		`led := r.handOver()`, `led := true`,
		"each restart of a leader costs an election timeout without writes"},
	{"closed-with-proposals-under-way", "node.go",
		`		r.group.Drain()
`, ``,
		"each restart leaves callers that do not know what became of their commands"},
	{"closed-and-not-done", "node.go",
		`	r.end(ErrClosed)
`, ``,
		"a program that waits for its node to end waits for ever"},
	{"failed-and-not-done", "node.go",
		`	n.group.OnStop(n.end)
`, ``,
		"a member has stopped, and its program goes on as if it had not"},
	{"failed-to-open-and-still-locked", "process.go",
		`err = errors.Join(err, p.host.Close())`, `err = errors.Join(err)`,
		"the address is taken once, and the folder cannot be opened until the process ends"},
	{"first-members-without-a-version", "members_resolve.go",
		`cmp.Or(c.Change, host.FirstBase)`, `cmp.Or(c.Change, host.FirstBase&0)`,
		"of two changes that were decided on the first members the second undoes the first"},
	{"anybody-is-admitted", "config.go",
		`Admit: h.Admit,`, `Admit: func(NodeID, uint64) error { return nil },`,
		"a member that has lost its disk comes back and counts"},
	{"founders-disagree-unnoticed", "config.go",
		`		b = binary.LittleEndian.AppendUint64(b, uint64(id))
`, `		_ = id
`,
		"a member of three that was started as the only one takes writes that the others do not have"},
	{"folder-that-holds-a-lease-too-long", "config.go",
		`lease = time.Duration(float64(promise) / (1 + c.ClockDrift))`, `lease = promise`,
		"a leader whose clock is slow answers reads while another one takes writes"},

	// commands

	{"command-grows-into-the-next", "internal/arena/arena.go",
		`return b[:len(b):len(b)]`, `return b`,
		"a command is written over by the one after it"},
	{"room-that-is-given-twice", "internal/arena/arena.go",
		`	a.free = a.free[len(b):]
`, ``,
		"a command is written over by the one after it"},
	{"room-with-something-in-it", "internal/arena/arena.go",
		`	clear(b)
`, ``,
		"a codec that has failed once makes the next command fail"},
	{"command-that-nobody-can-read", "internal/codec/codec.go",
		`	if codec.lossless {`, `	if codec.lossless || len(b) == 0 {`,
		"one command stops every member, again at each start"},
	{"command-that-is-not-appended", "node.go",
		`!bytes.Equal(data[:room], noHeader[:room]) {`, `!bytes.Equal(data[:0], noHeader[:0]) {`,
		"a codec with a fault writes where the host's header is: the command is taken for another one"},
	{"unreadable-command-is-skipped", "machine.go",
		`		if err != nil {
			c.bad = err
			return
		}`, `		if err != nil {
			continue
		}`,
		"members of an old and a new version have different states"},
	{"batch-that-is-left-early", "machine.go",
		`			c.bad = fmt.Errorf("the state machine left its batch early, before entry %d", e.Index)
`, ``,
		"a state machine with a fault lacks commands, and goes on"},
	{"passes-over-a-batch-differ", "machine.go",
		`if i > c.furthest {`, `if i > c.furthest || i > 0 {`,
		"a state machine that is interrupted stores an index that its state does not have"},
	{"interrupted-batch-is-applied", "machine.go",
		`	m.keepAnswers()
	return c.stopped`, `	m.keepAnswers()
	return nil`,
		"commands that Close has kept from the state machine are acknowledged with an empty result"},
	{"answers-without-a-session", "machine.go",
		`	m.answers = m.answers[:0]
`, ``,
		"the memory of a member that serves sessions grows with each command"},

	// what is counted

	{"bytes-from-nobody", "status.go",
		`c.ReceivedBytes += lane.ReceivedBytes`, `c.SentBytes += lane.ReceivedBytes`,
		"the traffic between members is shown the wrong way round"},
}
