package main

// ofServer are what can go wrong between clients of etcd and a node.
var ofServer = []mutant{
	// reads and writes

	{"reads-of-what-is-here", "server/internal/member/read.go",
		`s.Node.Read(waiting, balsa.Linearizable)`, `s.Node.Read(waiting, balsa.Local)`,
		"a client does not see what it has just written"},
	{"read-only-is-serializable", "server/internal/rpc/kv.go",
		`			if !op.GetRequestRange().GetSerializable() {`, `			if op == nil {`,
		"a transaction that only reads is answered with old values"},
	{"comparison-is-serializable", "server/internal/rpc/kv.go",
		`return reads > 0`, `return true`,
		"a transaction that only compares is decided by old values"},
	{"calls-without-an-end", "server/internal/member/member.go",
		`return context.WithTimeout(ctx, s.Timeout)`, `return context.WithCancel(ctx)`,
		"without a majority calls wait for ever, and fill the memory"},
	{"request-of-any-size", "server/internal/member/member.go",
		`size > s.Config.MaxRequestBytes {`, `size > 1<<30 {`,
		"one client's value holds up all others"},
	{"refused-by-the-store-and-fine", "server/internal/member/member.go",
		`	if result.Value.Err != nil {
		return nil, etcdapi.StoreError(result.Value.Err)
	}
`,
		`	if result.Value.Err != nil {
		return &kv.Response{Put: &kv.PutResponse{}, Compact: &kv.CompactResponse{}, DeleteRange: &kv.DeleteRangeResponse{}, Txn: &kv.TxnResponse{}}, nil
	}
`,
		"a client is told that its write was made, and it was refused"},
	{"learner-answers-everything", "server/internal/rpc/interceptor.go",
		`!m.ServedByLearner(request) && s.View.Learner()`, `!m.ServedByLearner(request) && m.ServedBy == 0`,
		"clients are bound to a member that may be far behind"},
	{"no-leader-and-no-error", "server/internal/member/read.go",
		`&& !s.View.HasLeader() {`, `&& s.View == nil {`,
		"clients that ask to be told stay with a member that is cut off"},
	{"old-term-in-headers", "server/internal/member/view.go",
		`uint64(s.Term) > term && !v.Term`, `uint64(s.Term) != term && !v.Term`,
		"clients see the term fall"},

	// errors

	{"unknown-is-said-to-be-refused", "server/internal/etcdapi/errors.go",
		`		if ended := ContextError(ctx); ended != nil {
			return ended
		}
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, balsa.ErrTooLarge)`, `		return rpctypes.ErrGRPCLeaderChanged
	case errors.Is(err, balsa.ErrTooLarge)`,
		"clients make a write again that was made, and undo what others did since"},
	{"stopped-is-unknown", "server/internal/etcdapi/errors.go",
		`	case errors.Is(err, balsa.ErrClosed), errors.Is(err, balsa.ErrFailed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, balsa.ErrOver`, `	case errors.Is(err, balsa.ErrOver`,
		"clients of a member that stops fail, and do not try another one"},
	{"no-leader-is-unknown", "server/internal/etcdapi/errors.go",
		`	case errors.Is(err, balsa.ErrNoLeader):
		return rpctypes.ErrGRPCNoLeader
	case errors.Is(err, context.Dead`, `	case errors.Is(err, context.Dead`,
		"clients fail while a leader is elected, and do not wait for it"},
	{"handed-over-or-not-and-made-again", "server/internal/etcdapi/errors.go",
		`return status.Error(codes.Aborted, "etcdserver`, `return status.Error(codes.Unavailable, "etcdserver`,
		"clients ask one member after another to hand over a lead that it does not have"},

	// members

	{"removed-at-a-server-that-lags", "server/internal/member/membership.go",
		`s.Node.Read(waiting, balsa.Linearizable)`, `s.Node.Read(waiting, balsa.Local)`,
		"a member that was just added cannot be removed or promoted elsewhere"},
	{"new-member-is-forgotten", "server/internal/member/publish.go",
		`	members := s.Node.Status().Members
`, `	members := s.Node.Status().Members
	known = s.Store.Members()
`,
		"a member that comes while another goes has no name, and clients do not find it"},
	{"change-undoes-another", "server/internal/member/membership.go",
		`		change.Base = r.version
`, "",
		"of two members that are added at once one is removed again"},
	{"who-leaves-is-wanted", "server/internal/member/membership.go",
		`			r.leaving = append(r.leaving, id)
			continue
`, `			r.leaving = append(r.leaving, id)
`,
		"a removal is undone by the next change"},
	{"all-wait-for-who-never-starts", "server/internal/member/membership.go",
		`change.Begin, change.Apart, change.Force = true, true, forced(ctx)`,
		`change.Begin, change.Apart, change.Force = true, false, forced(ctx)`,
		"one server that was added and never started holds up every other change"},
	{"forced-and-refused", "server/internal/member/membership.go",
		`change.Begin, change.Apart, change.Force = true, true, forced(ctx)`,
		`change.Begin, change.Apart, change.Force = true, true, false`,
		"members that are dead cannot be removed"},
	{"majority-that-never-started", "server/internal/member/membership.go",
		`return started > voters/2`, `return started > voters/2 || true`,
		"an operator removes the last member that works"},
	{"removal-left-to-another", "server/internal/member/membership_change.go",
		`case m == nil && again && !slices.Contains(now.leaving, id):`, `case m == nil && again:`,
		"a removal is told to be made, or times out, because somebody else's did not come about"},
	{"added-twice", "server/internal/member/membership_change.go",
		`		case again && now.Find(id) != nil:
			return balsa.Change{}, nil
`, "",
		"a member was added, and its operator is told that it was not"},
	{"two-members-at-one-url", "server/internal/member/membership_change.go",
		`		case now.anyAt(urls, old):
			return balsa.Change{}, rpctypes.ErrGRPCPeerURLExist
		case old != 0`, `		case old != 0`,
		"one server is two members"},
	{"replaced-and-still-there", "server/internal/member/membership_change.go",
		`append(now.Without(old), joining)`, `append(now.want, joining)`,
		"a dead member stays, and with the next one that dies the majority is gone"},
	{"promoted-before-it-has-caught-up", "server/internal/member/membership_change.go",
		`m.Learner = false }), Ready: true}`, `m.Learner = false })}`,
		"a learner that is far behind becomes a voter, and the cluster stands still if another one dies"},
	{"removed-and-not-waited-for", "server/internal/member/membership_change.go",
		`	return s.awaitRemoved(ctx, id)
}`, `	return nil
}`,
		"a server is switched off that is still needed"},
	{"same-id-within-a-second", "server/internal/etcdapi/ids.go",
		`now.UnixNano()`, `now.Unix()`,
		"a server that is removed and added at once is refused with its new disk"},

	// what members publish

	{"back-to-an-earlier-name", "server/internal/member/publish.go",
		`	if _, err := s.Node.Read(ctx, balsa.Linearizable); err != nil {`,
		`	if _, err := s.Node.Read(ctx, balsa.Local); err != nil {`,
		"a member that goes back to an earlier name or URL is listed with the other for good"},
	{"other-urls-are-not-published", "server/internal/member/publish.go",
		`m.Name == self.Name && slices.Equal(m.ClientURLs, self.ClientURLs)`, `m.Name == self.Name`,
		"clients are sent to where the member was before"},
	{"published-once-or-never", "server/internal/member/publish.go",
		`		case <-time.After(pause):
		case <-ctx.Done():
			return false`, `		case <-time.After(pause):
			return false
		case <-ctx.Done():
			return false`,
		"a member that starts while there is no leader is never ready"},

	// a server

	{"serving-while-it-hands-over", "server/server.go",
		`		s.health.Shutdown() // first, so that load balancers send no more clients here
		s.transferLeadership()
`, `		s.transferLeadership()
		s.health.Shutdown() // first, so that load balancers send no more clients here
`,
		"clients are sent to a server that is about to stop"},
	{"stopped-without-handing-over", "server/server.go",
		`		s.transferLeadership()
`, "",
		"each restart of a leader holds up every client"},
	{"stops-when-clients-are-done", "server/server.go",
		`		case <-grace.Done():
`, "",
		"a server without a majority does not stop"},
	{"stops-when-strangers-are-done", "server/server.go",
		`		s.member.Conns.CloseAll()
`, ``,
		"a client that connects and says nothing holds up a restart"},
	{"failed-and-serving", "server/server.go",
		`		s.health.Shutdown()
		s.member.Streams.End(`, `		s.member.Streams.End(`,
		"a member has stopped, and load balancers send it clients"},
	{"failed-to-open-and-still-listening", "server/server.go",
		`		ds.Close()
		return nil, err
	}
	if err := config.openAudit`, `		return nil, err
	}
	if err := config.openAudit`,
		"a start fails, and the next one in this process finds its port taken"},
	{"connections-that-closed-are-kept", "server/internal/listener/conn.go",
		`		c.budget.release(c)
`, "",
		"each connection of a client leaves something behind"},
	{"connections-take-all-descriptors", "server/internal/listener/connbudget.go",
		`case b.conns.Len() > b.countMax:`, `case b.conns.Len() < 0:`,
		"idle connections stop a member at its next WAL segment"},
	{"connections-take-all-memory", "server/internal/listener/connbudget.go",
		`case b.bytes > b.BytesMax:`, `case b.bytes < 0:`,
		"idle connections exceed the memory limit"},
	{"any-client-is-evicted", "server/internal/listener/connevict.go",
		`if 2*held < largest {`, `if 2*held < 0 {`,
		"a greedy client closes the connections of the others"},
	{"client-may-be-silent", "server/internal/listener/mux.go",
		`	c.SetDeadline(time.Now().Add(HandshakeTimeout))
`, "",
		"connections that say nothing stay for ever, until no client gets in any more"},
	{"client-must-never-pause", "server/internal/listener/mux.go",
		`	c.SetDeadline(time.Time{})
`, "",
		"each client's connection breaks after ten seconds"},
	{"accepts-clients-until-the-first-failure", "server/internal/listener/mux.go",
		`			if !temporary(err) {
				return err
			}
`, `			if !temporary(err) || err != nil {
				return err
			}
`,
		"file descriptors run out once, and no client gets in any more"},
	{"first-bytes-are-lost", "server/internal/listener/mux.go",
		`replayConn{greeted, seen}}`, `replayConn{greeted, seen[:0]}}`,
		"no client is understood"},
	{"healthy-without-a-leader", "server/internal/httpapi/health.go",
		`	if !s.View.HasLeader() {
		return "RAFT NO LEADER"
	}
`, "",
		"probes of a member that is cut off wait, and kill it"},
	{"ready-without-a-majority", "server/internal/httpapi/health.go",
		`s.Node.Read(waiting, balsa.Linearizable)`, `s.Node.Read(waiting, balsa.Local)`,
		"a member that cannot serve is sent clients"},
	{"handed-over-to-another", "server/internal/rpc/maintenance.go",
		`if leader := s.Node.Status().Leader; leader != to {`, `if leader := s.Node.Status().Leader; leader == 0 {`,
		"an operator is told that the lead is where it is not, and stops the wrong machine"},

	// levels

	{"new-commands-for-old-members", "server/internal/member/member.go",
		`	proposed, err := s.checkLevel(ctx, command)
	if err != nil {`, `	proposed, err := nothingToDo, error(nil)
	if err != nil {`,
		"the first lease stops every member that is not upgraded yet"},
	{"who-does-not-answer-understands", "server/internal/member/featurelevel.go",
		`!s.clusterIsNew() && s.hasStarted(m.Member):`, `!s.clusterIsNew() && !s.hasStarted(m.Member):`,
		"a member that was down comes back as 0.1.0, and stops for good"},
	{"everybody-is-asked-for-ever", "server/internal/member/featurelevel.go",
		`if level == 1 || level <= s.Store.Level() {`, `if level == 1 {`,
		"each lease costs a round trip more"},
	{"downgrade-that-holds-nobody-back", "server/internal/member/featurelevel.go",
		`if m.DowngradeEnabled() {`, `if m == nil {`,
		"a client closes the way back while members are being replaced"},
	{"new-cluster-waits-for-all", "server/internal/member/featurelevel.go",
		`m.err != nil && !s.clusterIsNew() &&`, `m.err != nil &&`,
		"a new cluster that loses one founder has no leases"},
	{"level-without-a-quorum", "server/internal/member/featurelevel.go",
		`if confirmed <= voters/2 {`, `if confirmed < voters/2 {`,
		"founders of 0.1.0 stop at the first command, and the cluster loses its quorum"},
	{"downgrade-is-not-adopted", "server/internal/member/featurelevel.go",
		`		s.adoptDowngrade()`, `		_ = s.adoptDowngrade`,
		"a rolling upgrade from 0.2.0 loses the downgrade, and with it the way back"},
	{"cancelled-downgrade-is-adopted", "server/internal/member/downgrade.go",
		`if s.levels.cancelled || s.Store.Level() > 1 {`, `if s.Store.Level() > 1 {`,
		"members enable a cancelled downgrade again"},

	// upkeep

	{"young-revisions-are-compacted", "server/internal/member/compaction.go",
		`c.seen[1].at <= c.now-c.period`, `c.seen[1].at <= c.now-c.period/2`,
		"a client that reads the past finds it gone too early"},
	{"clock-that-jumps-makes-old", "server/internal/member/compaction.go",
		`min(max(0, clock-c.clock), c.interval())`, `max(0, clock-c.clock)`,
		"after a machine has slept everything is compacted"},
	{"another-compaction-is-corrupt", "server/internal/member/corruption.go",
		`m.CompactRevision != own.CompactRevision`, `m.CompactRevision < -1`,
		"a member that is well stops all writes"},
	{"few-are-the-majority", "server/internal/member/corruption.go",
		`len(members) > len(all)/2`, `len(members) > 1`,
		"the members that are well are replaced by the copy of one that is not"},

	// locks and elections

	{"lock-for-who-waits", "server/internal/rpc/lock.go",
		`	if !place.First {
		if header`, `	if place.Revision == 0 {
		if header`,
		"two have the same lock"},
	{"lock-of-a-lease-that-has-ended", "server/internal/rpc/lock.go",
		`if len(got.Kvs) == 0 {`, `if got == nil {`,
		"a client is told that it has a lock which the next one gets as well"},
	{"who-gave-up-holds-the-lock-up", "server/internal/rpc/lock.go",
		`		queue.Leave(context.WithoutCancel(ctx), place) // if this fails, the key goes with its lease
`, "",
		"all others wait for a client that has gone"},
	{"leads-before-its-turn", "server/internal/rpc/election.go",
		`if err == nil && !place.First {`, `if err == nil && place.Revision == 0 {`,
		"two lead"},
	{"who-gave-up-is-elected", "server/internal/rpc/election.go",
		`		queue.Leave(context.WithoutCancel(ctx), place) // if this fails, the key goes with its lease
`, "",
		"nobody leads, as the one that is elected has gone"},

	// calls over HTTP

	{"any-host", "server/internal/listener/cors.go",
		`if a.hosts != nil && r.TLS == nil && !slices`, `if r == nil && !slices`,
		"a page that somebody looks at reads and writes all, under a name of its own"},
	{"calls-where-probes-are-answered", "server/server.go",
		`listener.NewHTTP(probes, s.rejections)`, `listener.NewHTTP([]http.Handler{clients, probes}[0], s.rejections)`,
		"whoever may read the metrics may write all keys"},
	{"body-that-never-comes", "server/internal/listener/http.go",
		`SetReadDeadline(time.Now().Add(timeout))`, `SetReadDeadline(time.Time{})`,
		"clients that send half a request fill the memory"},
	{"who-leaves-a-websocket-is-served", "server/internal/gateway/websocket.go",
		`		defer cancel()
`, "",
		"watches of clients that have gone fill the memory"},

	// the quota

	{"full-for-ever", "server/internal/member/quota.go",
		`time.Since(k.recoveredSince) >= recoveredFor`, `time.Since(k.recoveredSince) < 0`,
		"a store that was full once takes no write until somebody looks"},
	{"alarm-of-a-stranger", "server/internal/member/quota.go",
		`case !isMember:`, `case !isMember && isHeard:`,
		"a member that was removed while it was full stops the cluster"},
	{"alarm-of-the-dead", "server/internal/member/quota.go",
		`case time.Since(since) < silentFor:`, `case since.Before(time.Now()):`,
		"a member that is down for good, and was full, stops the cluster"},
	{"full-and-nobody-knows", "server/internal/member/quota.go",
		`	s.Quota.awaitAlarm(waiting)
`, "",
		"a member refuses writes, and no alarm says why"},
	{"space-waits-for-writes", "server/internal/member/compaction.go",
		`s.Store.Trim()`, `false`,
		"a full store that is compacted stays full: it takes no writes, and nothing else frees it"},

	// the disk

	{"full-disk-takes-writes", "server/internal/member/quota.go",
		`s.Quota.fits(s.Store.Size()+growth) && !room.IsInsufficient()`, `s.Quota.fits(s.Store.Size() + growth)`,
		"while no alarm can be raised, clients fill the disk until the member stops"},
	{"snapshot-takes-the-last-room", "server/internal/resources/disk.go",
		`if !d.Fits(max(next-written, 0)) {`, `if false {`,
		"a snapshot fills the disk, and the log finds no room: the member stops"},
	{"no-room-for-the-next-snapshot", "server/internal/resources/disk.go",
		`r.Needs += next`, `r.Needs += 0`,
		"clients delete keys, and the disk stays full: no snapshot fits that would let the old ones go"},
	{"full-disk-leads", "server/internal/member/diskmonitor.go",
		`!k.Quota.Disk.Status().IsInsufficient() || st.Leader != st.ID`, `st.Leader != 0`,
		"all writes wait for a disk that is full"},
	{"all-leave-a-full-disk", "server/internal/member/diskmonitor.go",
		`return others > voters/2`, `return others > 0`,
		"members that fill one disk together stop together, and the cluster with them"},
	{"full-disk-holds-up-all", "server/internal/member/diskmonitor.go",
		`if !k.Quota.Disk.Status().IsFull() || !k.hasQuorumWithoutSelf() {`, `if true {`,
		"somebody fills one member's disk, and the cluster takes no writes until somebody looks"},

	// who uses a member

	{"values-in-the-log", "server/internal/usage/slowlog.go",
		`		s.Key = printableKey(r.Key)
`, `		s.Key = printableKey(append(r.Key, r.Value...))
`,
		"whoever reads the log reads secrets"},
	{"flood-of-slow-requests", "server/internal/usage/slowlog.go",
		`if _, ok := l.limiter.Allow(); ok {`, `if _, ok := l.limiter.Allow(); ok || true {`,
		"the log fills the disk of a member that is slow already"},
	{"sample-that-counts-for-one", "server/internal/usage/recentkeys.go",
		`u[what] += int64(s.mask) + 1`, `u[what]++`,
		"the more requests a prefix has, the fewer are shown"},
	{"large-keys-are-kept", "server/internal/usage/recentkeys.go",
		`if len(key) > RequestKeyMax {`, `if len(key) > 1<<30 {`,
		"a client with long keys fills the memory"},
	// what is counted

	{"as-many-versions-as-clients-say", "server/internal/metrics/grpc.go",
		`make(chan struct{}, ClientVersionsMax)`, `make(chan struct{}, 1<<20)`,
		"a client that says another version with each call fills the memory"},
	{"reads-counted-as-writes", "server/internal/metrics/grpc.go",
		`m.reads[0] != nil && rpcinfo.IsReadOnlyTxn(r)`, `m.reads[0] != nil && !rpcinfo.IsReadOnlyTxn(r)`,
		"the dashboard shows slow writes where reads are slow"},
}
