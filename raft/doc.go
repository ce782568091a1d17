// Package raft is an advanced package: the Raft consensus algorithm as a deterministic state machine without I/O. Use
// it only if you supply your own storage, transport and clock. Most applications use package balsa, which supplies all
// three.
//
// Inputs are method calls, and the output is one value, [Effects]. The algorithm replicates one log among the servers
// of a group. Every server's state machine applies the same commands in the same order, and the group makes progress as
// long as fewer than half of the servers are down, partitioned or slow.
//
// It is meant to be read alongside Diego Ongaro's thesis, "Consensus: Bridging Theory and Practice". § refers to its
// sections, and Figure 3.1 is its one-page summary (Figure 2 of the shorter paper). Names follow that figure.
// docs/internals/paper.md maps the thesis to the code, and explains the few terms that are not from the thesis. The
// transcripts in testdata show each rule at work, and are the quickest way to learn this package.
//
// # Using it alone
//
// The example is a whole program: three servers with their own storage and network, and a restart. You supply:
//
//   - A loop, which calls [Raft.Tick] at a fixed interval, such as 10 ms, and carries out [Raft.Effects] after its
//     inputs. The next two sections have its rules.
//   - Storage. Make each [Save] durable, and then call [Raft.Persisted]. Serve each [Load] with [Raft.Loaded].
//   - A network. Deliver each [Envelope] to [Raft.Receive], with the sender's ID. Messages are structs with exported
//     fields, and the encoding is yours.
//   - A state machine. Apply the entries of type [EntryCommand], skip the others, and call [Raft.Applied] for both.
//
// At every start, pass the same Config.Configuration and a larger Config.Epoch to [New], with a [LogState] that
// summarizes the storage. A server that has lost its storage must not start again under its old ID: it could vote
// twice in a term, and committed entries could be lost. Remove it, and add a new member.
//
// The rest is optional:
//
//   - Linearizable reads. Call [Raft.ReadIndex], and serve the read once the index in Effects.Reads is applied.
//   - Compaction. Make a snapshot durable with its index, term and configuration, and call [Raft.Compact]. Send it to
//     each peer in Effects.Send, and then call [Raft.SnapshotSent]. The receiver makes it durable, and passes an
//     [InstallSnapshot] without Data to Receive. If Effects.Restore follows, it restores its state machine and calls
//     Applied. A Save with Reset then discards its old log.
//   - Membership changes. Give each storage a random Config.Incarnation, and report those of a server's peers with
//     [Raft.Introduce]. Start the new server with an empty Config.Configuration, and call [Raft.ChangeMembers].
//
// Leases and quiescence are off by default, and a program without them needs none of their inputs.
//
// # Inputs and effects
//
//	New            creates a server from its persistent state
//	Receive        a message from another server has arrived
//	Tick           a unit of time has passed
//	Clock, Slept   for leases: the host's current time; the clock may have been paused
//	Propose        commands for the log, appended here or forwarded to the leader
//	ReadIndex      a read that must reflect everything that is committed by now
//	ReadLease      the same, but a lease may serve it
//	ChangeMembers  starts a membership change
//	Introduce      reports a member's incarnation (the ID of its data directory)
//	TransferLeadership
//	               starts a leadership transfer
//	Compact        the log up to this entry can be discarded
//	SnapshotSent   a snapshot transfer has finished or failed
//	Persisted      the saves up to this one are durable
//	Applied        the state machine has applied the entries up to this one
//	ReportMachine  whether the state machine has lost its state, and which command version it supports
//	Loaded         the entries that a Load asked for
//	Unreachable    the connection to this server broke
//	MaySleep, Wake, SleepsWell
//	               for quiescence: no call is pending; when the other hosts were last heard from
//	Effects        returns the work that has accumulated since the last call
//	Leader, Term, Status
//
// The owner of a [Raft] calls one method at a time. It calls Effects when it has no more input ready:
//
//	for {
//		select {
//		case m := <-network:
//			err = r.Receive(m.From, m.Message) // a *SafetyError ends the group here
//		case <-ticker:
//			r.Tick()
//		case p := <-proposals:
//			term, err = r.Propose(p)
//		case seq := <-saved:
//			r.Persisted(seq)
//		case i := <-applied:
//			r.Applied(i)
//		}
//		e := r.Effects()
//		disk <- e.Save         // one writer, so that saves keep their order; it then sends saved <- Save.Seq
//		send(e.Messages)       // immediately, without waiting for Save
//		machine <- e.Apply     // one applier; it then sends applied <- the last index
//		// and Restore, Load, Send, Reads, Aborted, Refused, Changes, Configuration, Events
//	}
//
// # The contract of effects
//
// Everything in an Effects may be started at once, in any order, and concurrently with earlier effects. Whatever must
// wait for the disk is not in it yet: the core withholds votes, acknowledgements, all other messages that speak for a
// term, and its own count toward a quorum until the save that they depend on is [Raft.Persisted]. The host must
// guarantee four things:
//
//   - Saves of one group become durable in the order of their Seq. Of the saves that are not yet Persisted, a crash may
//     keep any prefix: some whole saves, and of the next one its hard state, alone or with its first entries. It must
//     not keep entries without the hard state of their save, because the server might then not know their term. The
//     state passed to New must be durable too.
//   - The entries of a save replace the log from the first one's index on.
//   - Entries in Apply are applied in order, and once each between two starts. The Data of entries is shared between
//     the log, messages and state machines, and must not be modified.
//   - A failed write is never reported as Persisted, nor is any later one. The only recovery is a restart.
//
// Messages may be lost, duplicated, delayed and reordered. Delivering them promptly and in order affects only
// performance.
//
// # Where to find what
//
//	election.go     §3.4 elections, §3.6.1 their restriction, §4.2.3 disruptive servers,
//	                §6.2 leaders without a majority, §9.6 Pre-Vote; rivals.go: split votes
//	replication.go  §3.5 log replication, §10.2.2 pipelining; peer.go: a follower's progress
//	catchup.go      congestion control for a follower that lags
//	commit.go       §3.6.2 committing entries of earlier terms; quorum.go: majorities, also joint ones (§4.3)
//	membership.go   ch. 4 membership changes, step by step
//	members.go      which configuration is in effect, and which servers may vote and campaign
//	configuration.go
//	                the Configuration type and its encoding
//	firstleader.go  a designated first leader for a new group; quiesce.go: quiescence of idle groups
//	bootstrap.go    detecting a duplicate bootstrap or a removal; incarnation_confirm.go: the leader's new incarnation
//	rejoin.go       servers that rejoin without their log; lostlog.go: how the leader detects that
//	durable.go      §3.8 persisted state, §10.2.1 the leader's disk in parallel
//	read.go         §6.4 linearizable reads
//	lease.go        §6.4.1 promises and leases
//	transfer.go     §3.10 leadership transfer; placement.go: the reasons for one; stall.go: stalled disks
//	machine.go      what promotions and transfers need to know about state machines
//	snapshot.go     ch. 5 log compaction and snapshots
//	proposal.go     §6.2 proposals
//	forward.go      §6.2 forwarding proposals to the leader
//	log.go          the log: terms of all entries, the newest entries themselves
//	raft.go         the state, Figure 3.1's rules for all servers, and the inputs
//	message.go      the RPCs of Figure 3.1, and those beyond it
//	invariant.go    Figure 3.2 as local invariants, checked in production whenever effects are drained
//	validate.go     validation of messages and of the persistent state
//
// # Finding where logs agree
//
// A new leader does not know where a follower's log diverges from its own. It finds out with AppendEntries, which the
// follower rejects unless it has the entry before the new ones. The figure backs up one entry per round trip. §3.5
// sketches how to back up a whole term, and this package does so as follows. A rejection carries the follower's term at
// PrevLogIndex, and the first index of that term in its log. If its log is shorter, the rejection says where it ends.
// The leader looks for that term in its own log. The numbers below are terms; n1 leads term 5 and starts with a request
// after entry 7.
//
// If the leader has entries of that term, the logs may match up to the last of them. A term's leader only appends, so
// the entries of one term start the same in all logs, and only their ends differ:
//
//	index   1  2  3  4  5  6  7  8  9
//	n1      1  1  2  2  4  4  4  4  5     last of term 2: entry 4
//	n2      1  1  2  2  2  2  2           rejects after 7: term 2, from 3 on
//	                    ^                 n1 asks after 4, and sends from 5 on
//
// If the leader has none, no entry of that term can stay. It retries after the entry before the first of them:
//
//	index   1  2  3  4  5  6  7  8  9
//	n1      1  1  2  2  4  4  4  4  5     no entry of term 3
//	n2      1  1  2  3  3  3  3           rejects after 7: term 3, from 4 on
//	                 ^                    n1 asks after 3, and sends from 4 on
//
// Each round trip skips at least one term of one of the two logs. Whatever a rejection says, the leader backs up by at
// least one entry, and never below what it knows to match. So neither a bad hint nor a delayed duplicate of a rejection
// can keep it busy forever.
//
// # Where it differs from the thesis, and why
//
// Pre-Vote (§9.6) is always on. By itself it introduces livelocks, so three rules come with it:
//
//   - A server that has heard from a leader within an election timeout grants no votes (§4.2.3). Otherwise a server
//     that cannot reach the leader could depose it repeatedly, with the votes of the others.
//   - A leader that does not hear from a quorum for an election timeout steps down (§6.2, CheckQuorum). Otherwise the
//     servers that still hear from it would keep the others from electing a new leader.
//   - A rejected pre-vote carries the voter's term, and the server that asked adopts it. Otherwise a longer log in an
//     old term and a shorter one in a new term could reject each other forever.
//
// A term starts with a no-op entry (§6.4), [EntryNoop]. Committing it commits the entries of earlier terms, and enables
// reads. It also shows every server that proposals of earlier terms that are not in the log by now never will be.
//
// Saves run concurrently with everything else. Two counts are stricter than in the figure: a candidate's vote for
// itself, and the leader's own copy of an entry, count only once they are on its disk. The others can commit an entry
// before that (§10.2.1). But a server applies an entry only when it is durable locally: after a restart, a state
// machine must not be ahead of its own log.
//
// Heartbeats and read rounds are acknowledged while the disk is still writing entries. The response says how far the
// log is durable. So a stalled disk does not look like a dead server, and does not count as a replica.
//
// MatchIndex is in the reply, as in the formal specification, and a rejection repeats PrevLogIndex. Requests are
// pipelined (§10.2.2) and messages may be lost and reordered, so a reply must identify its request. An acknowledgement
// says how far the log is durable and known to match the leader's, which is never just "my last entry".
//
// A follower that was sent entries in the last half of a heartbeat interval, and has responded in that time, is sent no
// heartbeat.
//
// Followers learn of a commit from the next entries that they receive. If there are none, the leader sends an empty
// AppendEntries. It does so once it has applied the entry itself, or at the next tick. By then the client has often
// sent its next command, on which the commit index is piggybacked. Some commits are announced at once: a new
// configuration, because a departing server may not hear of a later commit, and to a follower those that its own
// commands and reads wait for.
//
// A follower that has acknowledged everything does not respond to a request that only announces a commit. It responds
// to the next request, whatever that is, or the leader would consider it dead.
//
// A command is bound to a term. It enters the log in the term in which it was proposed, or never: the leader of another
// term rejects it when it is forwarded, and a server that has restarted since drops it. A follower forwards commands as
// a numbered stream, which the leader acknowledges. Lost messages are retransmitted, and the leader accepts each one
// once. So no command is applied twice, none hangs while its leader is reachable, and "it was not committed" is a fact,
// not a guess.
//
// Reads on a leader are batched into rounds. A round is a number piggybacked on AppendEntries. It is confirmed by the
// responses to requests that were sent after the reads arrived. A follower asks the leader for all its pending reads at
// once, under a number that is never reused. If the follower and the leader are a quorum, as in a group of three, the
// request itself confirms the reads, and there is no round. Leases have their own section.
//
// When its connection to the leader breaks, a follower starts a pre-vote early. Most likely the leader's process has
// exited. If not, the servers that still hear from it reject the pre-vote.
//
// A message can prove that safety is already violated: two leaders in a term, or a leader without a committed entry.
// The core reports this as a [SafetyError] and takes no other action. The host stops the server and preserves its data.
//
// # Split votes
//
// When a leader crashes, all followers start a pre-vote within one heartbeat interval. On a distant link their requests
// cross, and each could grant the other's pre-vote and then vote for itself. Three rules prevent or shorten that:
//
//   - A pre-candidate that grants the pre-vote of a higher-ranked voter ends its own. The rival's request arrives
//     before the rival's grant, so only one becomes a candidate. Rank is by log, then priority, then a hash.
//   - A server that has granted a voter's pre-vote does not campaign for half an election timeout.
//   - A candidate that sees another one in its term starts a new pre-vote after two round trips and fsyncs, as it has
//     just measured them, and one or two heartbeats. That doubles with each split, up to the election timeout.
//
// They are safe because they change no vote, only the times at which servers campaign, and Raft's safety does not
// depend on timing. They cannot block an election: no pre-vote is withheld, and a server defers only once per term. So
// a rival that cannot win costs half an election timeout.
//
// # What makes a leader step down
//
// A leader that steps down becomes a follower and keeps running. It does so when
//
//   - it receives a message of a later term (updateTerm, §3.3). Requests for votes are ignored (§4.2.3), unless a
//     leader asked for the election.
//   - it does not hear from a quorum for an election timeout (tickLeader, §6.2).
//   - a configuration in which it is not a voter is committed (tendMembers, §4.2.2).
//   - another voter can do better (place): the leader's disk is stalled, the voter has a higher priority, or their
//     [Health] says so.
//   - its state machine has no state, and another voter's may have state (tickStateless).
//   - its host asks for it ([Raft.TransferLeadership], §3.10).
//
// In the last four cases it transfers leadership: it asks another voter to start an election, so that the group does
// not wait an election timeout without a leader. For a configuration without it, it steps down
// regardless (stepDown): as soon as it has asked, and after an election timeout at the latest. In the other cases it
// steps down when the other voter starts the election. If that does not happen within an election timeout, it remains
// the leader.
//
// Unless the target was named, the leader tries another voter when the target's connection breaks, or when the
// target has not taken over within two heartbeats. If the connection breaks and no other voter may be asked, the
// transfer ends at once.
//
// A leader does not step down for a [SafetyError]. There the host stops it.
//
// # Membership
//
// Membership changes use joint consensus (§4.3), from any set to any other, through entries of the log. A configuration
// is in effect on a server as soon as it is in its log, committed or not (§4.1), and until it is truncated. A change
// ([Raft.ChangeMembers]) specifies the complete new membership. It goes through three configurations:
//
//	pending    (1 2 3) learners 4, to be (1 2 4)   the old voters decide; new servers are learners, and catch up
//	joint      (1 2 3)->(1 2 4)                    a majority of each set has to agree: on elections, commits, reads,
//	                                               and whether the leader is still heard
//	at rest    (1 2 4)                             the new voters decide
//
// The leader appends the next configuration when two things are committed: the previous configuration, whichever leader
// appended it, and an entry of the leader's own term. So a new leader resumes a change where it finds it, and takes
// each step once. If the voters stay the same, there is no joint configuration.
//
// A change waits in the pending configuration until all new voters have caught up: until their last round (§4.2.1), and
// the current one, have taken less than an election timeout, and their state machines are ready (see "State machines").
// It may wait forever, which is harmless, and another change can replace it. With Change.Apart no server waits for the
// others: the joint configuration is entered with those that are ready, and again when more are. Unless it is forced,
// a change also waits until a quorum of the new voters has persisted the pending configuration.
//
// A change names the change that it is based on (Change.Base). So of two concurrent changes, one is rejected. A change
// also has an ID, which makes it idempotent: it can be retried until there is a response.
//
// # State machines
//
// Each acknowledgement says how far its sender has applied the log, which command version it supports, and whether it
// lacks state, because it has lost it ([Raft.ReportMachine]) or is restoring a snapshot. No safety rule depends on
// that.
//
//   - A learner is promoted only when it has reported that it has state, has applied everything before the change, and
//     supports the command version in use.
//   - A change that removes or demotes a member with state waits until one of the new voters has state.
//   - A server without state is not the target of a transfer, and ignores TimeoutNow.
//   - It still votes, and campaigns two election timeouts after the others. If it wins, it replicates as any leader
//     does, and transfers leadership to a voter with state. If there is none, its host fetches a snapshot from a
//     learner ([Raft.StateHolder]).
//
// # Rolling back a joint configuration
//
// Another change can roll back a joint configuration that is not committed. The leader appends a configuration in which
// the old voters decide alone, and it takes effect at once. This handles new voters that fail as soon as they count,
// when nothing can be committed any more.
//
// This is safe, because no other server advances from the joint configuration to the new voters alone while the old
// ones still decide. Let L be the leader, J the joint configuration, and O the one that rolls it back. L accepts the
// change only if the first entry of its term is committed. J is not, so J comes after that entry, and is of L's term.
// In this term only L appends, and the next configuration after J is O.
//
// The next leader is elected in a later term. It may have J in its log but not O, and advance to the new voters alone.
// But it was elected by a majority of the old voters, whether it has O, only J, or neither. These voters had left L's
// term by then, and without one of them L commits nothing with the old voters. So whatever L commits after it has
// appended O, it commits before that election, and the next leader has it. If L commits O, the next leader has O. Later
// leaders have what the next leader had committed, as always.
//
// # Removed members
//
// A leader keeps replicating to a removed server for a while: until the server has the configuration without it, and
// knows that it is committed. Then the server no longer campaigns, and its host can stop it.
//
// A removed server that never learns of its removal is not disruptive. Servers that hear from a leader do not vote for
// it (§4.2.3), and for the others its log is too short. Every server that has a log and hears no leader requests
// pre-votes, and servers that have a committed configuration without it say so (RequestVoteReply.Stranger). Its host
// then stops it, unless a leader is in contact with it. So the leader's notice needs no acknowledgement.
//
// A leader that is not among the new voters leads until their configuration is committed, and does not count itself
// (§4.2.2). Then it transfers leadership to the best candidate among them (§3.10).
//
// Until a server knows that the configuration without it is committed, it still campaigns, although its own vote does
// not count. It may be the only server that has that configuration (figure 4.6).
//
// # Disks that are lost
//
// A server that has lost its disk has forgotten its votes and the entries that it acknowledged, so it must not resume
// its old identity. Every data directory therefore has an ID, its incarnation. Hosts report the incarnation that a
// member presents ([Raft.Introduce]), and the leader records it in the configuration. From then on hosts reject that
// member if it presents any other incarnation. A server whose log lacks that record cannot tell an initial member that
// has lost its disk from one that starts late. It accepts it, or a majority of the initial members could not serve.
//
// Two rules keep that case rare, and block no election in a cluster that has all its disks. A new leader appends the
// record right after its no-op, and sends both in one request. And a server that lacks a record neither campaigns nor
// votes for a log that ends before a commit index that it has heard of. internal/dev/models/incarnations.pml checks
// them.
//
// Such a member can rejoin under its ID like a new server, after [Raft.Replace] or after a removal. The leader then
// discards what it knew of the member. While the member catches up, its log has configurations in which it was a voter,
// but with another data directory. So it neither votes nor campaigns until its log has the configuration that names its
// current directory. It becomes a voter only when its log has that one.
//
// This differs from §4.2.1, where a server votes regardless of its configuration, so that a new voter can vote before
// it learns of its promotion. That works here too: learners vote, and a new voter knows at least that it is a learner.
//
// A server can be down while another member is removed and added again. It knows that member by its old data directory,
// and its host rejects the new one, even if that member is the leader. So a server that denies its vote to a candidate
// with an outdated log also reports the leader's data directory (RequestVoteReply.Leader, incarnation_confirm.go).
// Learners without a leader ask too. The host then accepts that directory as a leader, and counts nothing else from it
// until its own configuration has it. One case remains: if none of the voters that the server knows is still a voter,
// it has no server to ask, and has to be replaced.
//
// A server that starts with the initial configuration and an empty log knows no incarnations. Several such servers,
// which may have lost their disks at different times, must not bootstrap the cluster a second time. So servers that
// know of a commit notify them (RequestVoteReply.Founded, AppendEntries.LeaderCommit). From then on they neither
// campaign nor vote for each other. One risk remains: a majority of the initial members runs with lost disks, and none
// of them has reached a server that knows of a commit since it started.
//
// # Servers whose host has removed the group
//
// A host can remove a group with all its data, and rejoin it later. Its server has lost entries that it acknowledged,
// but not its promises: the host has kept the hard state and the position where the log ended ([Former]). Until the new
// log reaches that position, the server votes as if it still had the previous log, and does not campaign. So no server
// is elected without an entry that its acknowledgement helped to commit. This differs from a lost disk, where the
// promises are lost too.
//
// The leader may still believe that the server has those entries. It finds out, and sends them again (lostlog.go).
//
// # Pipelined reads
//
// A read does not wait for the round in flight. It starts the next one, and takes one round trip. A host that wants
// larger batches holds reads back itself.
//
// No clock is involved. A round's read index is commitIndex at its start, which is after its reads have arrived. Round
// numbers increase within a term, so a server that echoes this number or a higher one was still in the term after that
// start. Once a quorum has, no later leader had been elected by then, and the index covers every write that was
// acknowledged before the reads. Other rounds in flight change nothing in this argument.
//
// Likewise, the response to a follower's request completes that request and all earlier ones, whose reads had started
// before it was sent, but no later one. So a request allows a lease only if all reads in flight do.
//
// A heartbeat may overtake entries if its PrevLogIndex is 0, where all logs match. Its response confirms the round,
// which depends only on the term. It commits no more than earlier requests of the same leader have proved to match.
//
// # Leases
//
// A leader can serve a read without a round (§6.4.1) while it is certain that no other server has been elected, because
// then no other server has committed anything. This is the only feature here that depends on clocks. So it is off
// unless Config says how far to trust them.
//
// A server that receives a request from the leader makes a promise. For Config.Promise from then on, by its own clock,
// it votes for no other server in any term, nor for itself, and grants no pre-vote. Its response says so, and names the
// round that it has received (ReadSeq). The leader records when it started each round of heartbeats. Suppose that a
// majority has promised since the round that started at t. Then the leader has a lease until t + Config.Lease, by its
// own clock:
//
//	leader     t records the time, sends .................... t+Lease stops serving reads
//	follower      receives, responds ................................ Promise may vote again
//
// Suppose that another server is elected in a later term. Its majority and the majority that has promised have a server
// in common. That server voted after it had received the round: otherwise it would already have been in the later term,
// and would not have responded in the leader's. So it voted at least Promise later, by its clock. It received the round
// after the leader had sent it, and the leader sent it after t. As long as clock rates differ by less than Promise
// differs from Lease, the leader's clock shows more than t + Lease at the moment of the vote.
//
// It does not matter that a response was delayed, or that responses belong to different rounds: the send time counts.
// Nor does it matter that the configuration is joint: the lease needs both majorities, and so would the election.
//
// Four things could release a server from its promise:
//
//   - A transfer. Servers that are asked by the leader's target (RequestVote.Transfer) vote despite their promise. So
//     there is no lease from the moment a transfer starts. If the transfer fails, its TimeoutNow, or the vote requests
//     that it caused, may still arrive. So there is no lease until an entry is committed that was not in the log when
//     TimeoutNow was sent. A majority has that entry, and rejects a candidate without it.
//   - A restart. A server that starts with a log first waits for Config.Promised, the longest promise that it can have
//     made before.
//   - A broken connection to the leader, the end of a candidacy, a later term. A promise is bound to none of them,
//     only to the clock.
//   - A different host configuration. A leader counts only promises that are at least as long as its own; responses
//     carry their length.
//
// The lease says that no other server has committed anything. Then commitIndex is fresh enough for a read once an entry
// of the term is committed (§6.4): everything that was acknowledged before the clock reading is at or below it. The
// read arrived before that reading. So the process may pause between reading the clock and responding: the response is
// correct for the moment of the reading.
//
// For this, [Raft.Clock] requires an order: the host collects the inputs, then reads the clock, then carries out the
// effects. If it read the clock before it collected the inputs, a pause between the two would serve a read that arrived
// after the lease expired, and would start a promise before the request arrived. A pause between reading the clock and
// carrying out effects is harmless: it shortens a lease, and denies a vote that could be granted.
//
// Ticks are not good enough for this. They arrive late and in bursts, and after a long pause there is only one. A
// follower that counts too few ticks waits longer, which is safe, but a leader would keep a lease across the pause. So
// leases and promises use the host's clock. The clock may miss time, as when the whole host is suspended. If the host
// detects that in another way, it calls [Raft.Slept]. That ends the leases. Promises stay, and last too long, which is
// safe.
//
// Leases have a price. A crashed leader is not replaced until the promises to it have expired, even if its connections
// break at once, and a restarted server cannot vote for the same time.
//
// # Quiescence
//
// A leader whose group is idle quiesces it (Sleep in the API): no server sends anything or needs a Tick until there
// is new input. This is off unless the host calls [Raft.MaySleep] after each Tick at which it has no pending calls.
//
//	leader     idle long enough   heartbeat with Sleep ...............  quiesces when all followers have
//	followers                          quiesce if all is applied; respond
//
// Failure detection then runs between hosts instead of servers. When a server wakes, its host reports how long it has
// not heard from the other servers' hosts ([Silence]). The server treats that as the time since their last heartbeat or
// response. So a follower whose leader's host is down soon campaigns, and votes for others. A leader without a quorum
// steps down.
//
// A server must not be the only one that is quiesced. A follower that wakes notifies the leader (Awake) repeatedly,
// until it receives a round of heartbeats that is newer than its quiescence. A leader that wakes starts such a round.
//
// Quiescence changes no rule of elections, commits and reads. docs/adr/0018 argues that a group never stays quiescent
// when it must wake.
//
// # What is not here
//
// No clock: time is counted in ticks. No threads, locks or channels. No disk and no network: entries that are no longer
// in memory are requested with a [Load]. No randomness of its own. No logging: events of interest are in
// Effects.Events. No knowledge of what commands mean.
package raft
