// Package raft implements the Raft consensus algorithm as a deterministic state machine without I/O: inputs are method
// calls, and the output is one value, [Effects]. It replicates one log among the servers of a group. Every server's
// state machine applies the same commands in the same order, and the group makes progress as long as fewer than half of
// the servers are down, partitioned or slow. This is an advanced package: the caller supplies storage, transport and
// clock. Most applications use package balsa, which supplies all three.
//
// It is written to be read beside Diego Ongaro's thesis, "Consensus: Bridging Theory and Practice". § is one of
// its sections, and Figure 3.1 is its one-page summary (Figure 2 of the shorter paper). Names are that figure's.
// docs/internals/paper.md is the dictionary, and explains the few words that are not the thesis'. The stories in
// testdata show each rule at work: they are the quickest way to learn what this package does.
//
// # Inputs and effects
//
//	New            a server in the state that it left on disk
//	Receive        a message from another server has arrived
//	Tick           a unit of time has passed
//	Clock, Slept   for leases: what the host's clock shows; that it may have stood still
//	Propose        commands for the log, appended here or forwarded to the leader
//	ReadIndex      a read that must reflect everything that is committed by now
//	ReadLease      the same, but a lease may answer it
//	ChangeMembers  what the members are to be
//	Introduce      which data folder a member has
//	TransferLeadership
//	               the leader is to hand over to another server
//	Compact        the log up to this entry can be forgotten
//	SnapshotSent   no more of a snapshot will be sent
//	Persisted      the saves up to this one are durable
//	Applied        the state machine has executed the entries up to this one
//	ReportMachine  whether the state machine has lost its state, and which version of commands it knows
//	Loaded         the entries that a Load asked for
//	Unreachable    the connection to this server broke
//	MaySleep, Wake, SleepsWell
//	               no call waits here; the hosts of others have been heard so long ago
//	Effects        returns what is to be done since the last call
//	Leader, Term, Status
//
// The owner of a [Raft] calls one method at a time. It calls Effects when it has no more input at hand:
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
//		case i := <-executed:
//			r.Applied(i)
//		}
//		e := r.Effects()
//		disk <- e.Save         // one writer, so that saves keep their order; then it says saved <- Save.Seq
//		send(e.Messages)       // at once, whatever becomes of Save
//		machine <- e.Apply     // one executor; then it says executed <- the last index
//		// and Restore, Load, Send, Reads, Aborted, Refused, Changes, Configuration, AskVersion, Events
//	}
//
// # The contract of effects
//
// Everything in an Effects may be started at once, in any order, and beside what earlier ones started. What must
// wait for the disk is not in it yet: the core withholds votes, acknowledgements, everything else that speaks in a
// term, and its own count towards a majority until the save that they depend on is [Raft.Persisted]. The host must
// do four things:
//
//   - Saves of one group become durable in the order of their Seq. Of the saves that are not yet Persisted, a
//     crash may keep any beginning: some whole saves, and of the next one its hard state, alone or with its first
//     entries. It must not keep entries without the hard state of their save: their term could be one that the
//     server no longer knows of. The state that New is given must be durable, too.
//   - Entries of a save replace what the log holds from the first one's index on.
//   - Apply is executed in order, and each entry once between two starts. The Data of entries is shared between
//     the log, messages and state machines: nobody changes it.
//   - A write that failed is never reported as Persisted, nor is any later one. The only way back from it is a
//     restart.
//
// Messages may be lost, duplicated, delayed and reordered. To keep their order, and not to delay them, is a matter
// of speed.
//
// # Where to find what
//
//	election.go     §3.4 elections, §3.6.1 their restriction, §4.2.3 disruptive servers,
//	                §6.2 leaders without a majority, §9.6 Pre-Vote
//	replication.go  §3.5 log replication, §10.2.2 pipelining; peer.go: what a leader knows of another server
//	commit.go       §3.6.2 committing entries of earlier terms; quorum.go: majorities, also joint ones (§4.3)
//	membership.go   ch. 4 changes of the members, step by step
//	members.go      which configuration is in force, and which servers vote and may be elected by it
//	configuration.go
//	                what a configuration is, and its bytes
//	firstleader.go  how a new group gets its first leader at once; sleep.go: groups that have nothing to do
//	founded.go      what a voter tells a candidate that waits in vain; vouch.go: the leader's new data folder
//	former.go       servers whose host has removed the group, and that come back; lostlog.go: how leaders notice
//	durable.go      §3.8 persisted state, §10.2.1 the leader's disk in parallel
//	read.go         §6.4 linearizable reads
//	lease.go        §6.4.1 promises and leases
//	transfer.go     §3.10 leadership transfer; stall.go, priority.go: two reasons for one
//	machine.go      what promotions and transfers need to know about state machines
//	snapshot.go     ch. 5 log compaction and snapshots
//	proposal.go     §6.2 commands on their way to the log
//	forward.go      §6.2 commands on their way to the leader
//	log.go          the log: terms of all entries, the newest entries themselves
//	raft.go         the state, Figure 3.1's rules for all servers, and the inputs
//	message.go      the RPCs of Figure 3.1, and those beyond it
//	invariant.go    Figure 3.2 as far as one server can see it, checked in production whenever effects are drained
//	validate.go     what no correct server sends, and no log on disk looks like
//
// # Finding where logs agree
//
// A new leader does not know where a follower's log begins to differ from its own. It finds out by AppendEntries,
// which the follower refuses unless it has the entry before the new ones. The figure goes back by one entry a
// round trip. §3.5 sketches how to go back by a whole term, and this is how it is done here. A refusal carries the
// term that the follower has at PrevLogIndex, and where that term begins in its log. If its log is shorter, the
// refusal says where it ends. The leader looks for that term in its own log. The numbers below are terms; n1 leads
// term 5 and begins with a request after entry 7.
//
// If the leader has entries of that term, the logs may agree up to the last of them. A term's leader only appends,
// so the entries of one term begin the same in all logs, and only their ends differ:
//
//	index   1  2  3  4  5  6  7  8  9
//	n1      1  1  2  2  4  4  4  4  5     last of term 2: entry 4
//	n2      1  1  2  2  2  2  2           refuses after 7: term 2, from 3 on
//	                    ^                 n1 asks after 4, and sends from 5 on
//
// If the leader has none, no entry of that term can stay. It asks after the entry before the first of them:
//
//	index   1  2  3  4  5  6  7  8  9
//	n1      1  1  2  2  4  4  4  4  5     no entry of term 3
//	n2      1  1  2  3  3  3  3           refuses after 7: term 3, from 4 on
//	                 ^                    n1 asks after 3, and sends from 4 on
//
// Each round trip skips at least one term of one of the two logs. Whatever a refusal says, the leader goes back by
// at least one entry, and never below what it knows to match. So neither a strange hint nor a late copy of a
// refusal can keep it busy for ever.
//
// # Where it differs from the thesis, and why
//
// Pre-Vote (§9.6) is always on. Alone it brings livelocks of its own, so three rules come with it:
//
//   - A server that has heard a leader within an election timeout answers no candidate (§4.2.3). Otherwise a
//     server that cannot hear the leader could depose it again and again, with the votes of the others.
//   - A leader that hears no majority for an election timeout steps down (§6.2). Otherwise the servers that still
//     hear it would keep the others from electing another.
//   - A refused pre-vote carries the voter's term, and the server that asked adopts it. Otherwise a longer log in
//     an old term and a shorter one in a new term could refuse each other for ever.
//
// A term begins with a blank entry (§6.4), [EntryNoop]. Its commitment commits what earlier terms left, and lets
// reads begin. It also tells every server that proposals of earlier terms which have not come by now will never
// come.
//
// Saves run beside everything else. Two counts are stricter than in the figure: a candidate's vote for itself, and
// the leader's own copy of an entry, count only when they are on its disk. The others can commit an entry before
// that (§10.2.1). But a server applies it only when it is durable there: after a restart a state machine must not
// be ahead of its own log.
//
// A heartbeat, or a round of reads, is answered while the disk works on entries. The answer says how far the log
// is durable. So a stalled disk does not look like a dead server, and does not count as a copy.
//
// MatchIndex is in the reply, as in the formal specification, and a refusal repeats PrevLogIndex. Requests are
// pipelined (§10.2.2) and messages may be lost and reordered, so a reply must say what it is about. An
// acknowledgement says how far the log is known to equal the leader's and is durable, which is never just "my last
// entry".
//
// Followers learn of a commit from the next entries that they are sent. If there are none, the leader sends an
// empty AppendEntries, because clients may be waiting on a follower. It does so once it has applied the entry
// itself, or at the next tick. By then the client has often sent its next command, which carries the news for
// free. Two commits are announced at once: a new configuration, because a server that is leaving may not hear of a
// later commit, and one that a follower needs for a read under a lease.
//
// A follower that has acknowledged everything does not answer a request that only announces a commit. It answers
// the next one, whatever that is, or the leader would take it for dead.
//
// A command belongs to a term. It enters the log in the term in which it was proposed, or never: the leader of
// another term refuses it when it is forwarded, and a server that has restarted since drops it. A follower
// forwards commands as a numbered stream, which the leader answers. What is lost is sent again, and the leader
// takes each message once. So no command is executed twice, none hangs while its leader can be reached, and "it
// was not committed" is a fact and not a guess.
//
// Reads at a leader share rounds. A round is a number that rides on AppendEntries. It is confirmed by the answers
// to requests that were sent after the reads came. A follower asks the leader for all its waiting reads at once,
// under a number that no other request ever gets. Leases have a section of their own.
//
// When the connection to the leader breaks, a follower asks for pre-votes soon. Most likely the leader's process
// has ended. If not, the servers that still hear it refuse.
//
// A message can prove that safety is already broken: two leaders in a term, or a leader without a committed entry.
// This is reported as a [SafetyError], and nothing is done about it here. The host stops the server and keeps what
// it has.
//
// # What makes a leader step down
//
// To step down is to become a follower while the server goes on. A leader does so when
//
//   - it receives a message of a later term (updateTerm, §3.3). Requests for votes are ignored (§4.2.3), unless a
//     leader asked for the election.
//   - it hears no majority for an election timeout (tickLeader, §6.2).
//   - its disk is stuck, and others can do better (tickStall).
//   - a configuration in which it is not a voter is committed (tendMembers, §4.2.2).
//   - a voter of a higher priority has shown that it can lead (tickPreference).
//   - its state machine has no state, and another voter's may have (tickStateless).
//   - its host asks for it ([Raft.TransferLeadership], §3.10).
//
// In the last five cases it hands over: it asks another voter to stand for election, so that there is no election
// timeout without a leader. For a stuck disk, or a configuration without it, it steps down in any case (stepDown):
// as soon as it has asked, and after an election timeout at the latest. In the other cases it steps down when the
// other voter starts the election. If that does not happen within an election timeout, it goes on leading.
//
// Unless the target was named, the leader tries another voter when the target's connection breaks, or when the
// target has not taken over within two heartbeats. If the connection breaks and no other voter may be asked, the
// transfer ends at once.
//
// A leader does not step down for a [SafetyError]. There the host stops it.
//
// # Membership
//
// The members change by joint consensus (§4.3), from any set to any other, by entries of the log. A configuration
// is in force for a server as soon as it is in its log, committed or not (§4.1), and until it is truncated. A
// change ([Raft.ChangeMembers]) names everything that the members are to be. It goes through three configurations:
//
//	pending    (1 2 3) learners 4, to be (1 2 4)   the old voters decide; new servers are learners, and catch up
//	joint      (1 2 3)->(1 2 4)                    a majority of each set has to agree: on elections, commits, reads,
//	                                               and whether the leader is still heard
//	at rest    (1 2 4)                             the new voters decide
//
// The leader appends the next configuration when two things are committed: the configuration before it, whichever
// leader appended that, and an entry of the leader's own term. So a new leader continues a change where it finds
// it, and takes each step once. If the voters stay the same, there is no joint configuration.
//
// A change waits in the pending configuration until all new voters have caught up: until their last round
// (§4.2.1), and the one under way, have taken less than an election timeout, and their state machines are ready (see
// "State machines"). It may wait for ever, which harms nobody, and another change can take its place. With
// Change.Apart no server waits for the others: the joint configuration is entered with those that are ready, and again
// when more are.
//
// A change names the change that it was decided on (Change.Base). So if two people change the members and know
// nothing of each other, one of them is refused. A change also has an id, so that it can be asked for again until
// there is an answer.
//
// # State machines
//
// Each acknowledgement says how far its sender has applied the log, which version of commands it knows, and whether it
// lacks state: it has lost it ([Raft.ReportMachine]), or is restoring a snapshot. No rule of safety depends on that.
//
//   - A learner is promoted only when it has state, has applied all that came before the change, and knows the version
//     of commands in use.
//   - A change that removes or demotes a member with state waits until one of the new voters has state.
//   - A server without state is not the target of a transfer, and ignores TimeoutNow.
//   - It still votes, and campaigns two election timeouts after the others. If it wins, it replicates as any leader
//     does, and transfers leadership to a voter with state. If there is none, its host fetches a snapshot from a
//     learner ([Raft.StateHolder]).
//
// Servers of 0.1.0 and 0.2.0 report nothing. As voters they are assumed to have state. As learners they have to keep up
// for three election timeouts, and the host asks them for their version (Effects.AskVersion).
//
// # Taking back a joint configuration
//
// A joint configuration that is not committed can be taken back by another change. The leader appends a
// configuration in which the old voters decide alone, and it is in force at once. This is for the case that the
// new voters fail as soon as they count, when nothing can be committed any more.
//
// This is safe, because no other server goes on from the joint configuration to the new voters alone while the old
// ones still decide. Let L be the leader, J the joint configuration, and O the one that takes it back. L accepts
// the change only if the first entry of its term is committed. J is not, so J comes after that entry, and is of
// L's term. In this term L alone appends, and the next configuration after J is O.
//
// The next leader is elected in a later term. It may have J in its log and not O, and go on to the new voters
// alone. But it was elected by a majority of the old voters, whether it has O, only J, or neither. These voters
// had left L's term by then, and without one of them L commits nothing by the old voters. So whatever L commits
// after it has appended O, it commits before that election, and the next leader has it. If L commits O, the next
// leader has O. Later leaders have what the next leader had committed, as always.
//
// # Members that leave
//
// A leader goes on replicating to a removed server for a while: until the server has the configuration without it,
// and has been told that it is committed. Then the server no longer stands for election, and its host can end it.
//
// A removed server that never hears of it disturbs nobody. Servers that hear a leader do not vote for it (§4.2.3),
// and for the others its log is too short. When it asks for votes, servers that know of its removal by a committed
// configuration say so (RequestVoteReply.Stranger). Its host then ends it, if no leader speaks to it.
//
// A leader that is not among the new voters leads until their configuration is committed, and does not count
// itself (§4.2.2). Then it asks the best placed of them to stand for election (§3.10).
//
// Until a server knows that the configuration without it is committed, it still stands for election, although its
// own vote does not count. It may be the only server that has that configuration (figure 4.6).
//
// # Disks that are lost
//
// A server whose disk was lost has forgotten its votes, and entries that it has acknowledged. It must not pass for
// the server that it was. So every data folder has a number, its incarnation. Hosts report which incarnation a
// member has shown ([Raft.Introduce]), and the leader records it in the configuration. From then on hosts refuse
// that member with any other data folder.
//
// Such a member has to be removed, and can come back under its id as a new server does. The leader then forgets
// what it knew of the member. While the member catches up, its log has configurations in which it was a voter, but
// with another data folder. So it neither votes nor stands for election before its log has the configuration that
// names its present folder. It becomes a voter only when its log has that one.
//
// This differs from §4.2.1. There a server votes whatever its configuration says, so that a new voter that does
// not know yet that it is one can be counted on. It can be counted on here, too: learners vote, and it knows
// itself to be a learner.
//
// A server can be away while another member is removed and added again. It knows that member by its old data
// folder, and its host refuses the new one, even if that member leads. So a server that refuses its vote to a
// candidate with an old log also says with which data folder the leader is known (RequestVoteReply.Leader,
// vouch.go). Learners that hear no leader ask, too. The host then accepts that folder as a leader, and counts
// nothing else that it says until its own configuration has it. One case is left: if none of the voters that the
// server knows is still a voter, it has nobody to ask, and has to be replaced.
//
// A server that is started with the first configuration, and has an empty log, knows of no data folders. Several
// such servers, which may have lost their disks at different times, must not bootstrap the cluster a second time.
// So servers that know of a commit tell them (RequestVoteReply.Founded, AppendEntries.LeaderCommit). From then on
// they neither stand for election nor vote for each other. One risk is left: a majority of the first members runs
// with lost disks, and since their start none of them has reached any server that knows.
//
// # Servers whose host has removed the group
//
// A host can remove a group with all that it has of it, and join it again later. Its server has lost entries that it
// has acknowledged, but not its promises: the host has kept the hard state and the place where the log ended
// ([Former]). Until the new log has come as far, the server votes as if it still had the former one, and does not stand
// for election. So no server is elected without an entry that was committed by its acknowledgement. This is not the
// case of a lost disk, on which the promises were, too.
//
// The leader may still believe that the server has those entries. It finds out, and sends them again (lostlog.go).
//
// # Leases
//
// A leader can answer a read without a round (§6.4.1) while it is certain that no other server has been elected,
// because then nobody else has committed anything. This is the only thing here that rests on clocks. So it is off
// unless Config says how far to trust them.
//
// A server that receives a request of the leader makes a promise. For Config.Promise from then on, by its own
// clock, it votes for no other server in any term, nor for itself, and grants no pre-vote. Its answer says so, and
// names the round that it has received (ReadSeq). The leader notes when it began each round of heartbeats. Suppose
// that a majority has promised since the round that began at t. Then the leader has a lease until t +
// Config.Lease, by its own clock:
//
//	leader     t notes the time, sends ...................... t+Lease answers reads no longer
//	follower      receives, answers ................................. Promise may vote again
//
// Suppose that another server is elected in a later term. Its majority and the majority that has promised have a
// server in common. That server voted after it had received the round: otherwise it would have been in the later
// term already, and would not have answered in the leader's. So it voted at least Promise later, by its clock. It
// received the round after the leader had sent it, and the leader sent it after t. As long as clocks differ in
// speed by less than Promise differs from Lease, the leader's clock shows more than t + Lease at the moment of the
// vote.
//
// It does not matter that an answer was long under way, or that answers are of different rounds: the time of
// sending counts. Nor does it matter that the configuration is joint: the lease needs both majorities, and so
// would the election.
//
// Four things could release a server from its promise:
//
//   - A transfer. Servers that are asked by the leader's target (RequestVote.Transfer) vote in spite of their
//     promise. So there is no lease from the moment at which a transfer begins. If the transfer fails, its
//     TimeoutNow, or the requests for votes that it led to, may still arrive. So there is no lease until an entry
//     is committed that was not in the log when TimeoutNow was sent. A majority has that entry, and refuses a
//     candidate without it.
//   - A restart. A server that begins with a log first waits for Config.Promised, the longest promise that it can
//     have made before.
//   - A broken connection to the leader, the end of a candidacy, a later term. A promise is bound to none of them,
//     only to the clock.
//   - Another configuration of the host. A leader counts only promises that are at least as long as its own, which
//     the answers tell.
//
// The lease says that nobody else has committed anything. Then commitIndex is fresh enough for a read once an
// entry of the term is committed (§6.4): everything that was acknowledged before the time that the clock showed is
// at or below it. The read came before that time. So the process may pause between looking at the clock and
// answering: the answer is right for the moment at which it looked.
//
// For this, [Raft.Clock] asks for an order: the host takes the inputs, then reads the clock, then carries out the
// effects. If it read the clock before it took the inputs, a pause between the two would grant a read that came
// after the lease, and would begin a promise before the request came. A pause between reading the clock and
// carrying out effects is harmless: it makes a lease shorter, and refuses a vote that could be granted.
//
// Ticks are not good enough for this. They come late and in a row, and after a long pause there is only one. A
// follower that counts too few ticks waits longer, which is safe, but a leader would keep a lease over the pause.
// So leases and promises are times by the host's clock. The clock may miss something, such as that the whole
// machine was suspended. If the host learns of it in another way, it calls [Raft.Slept]. That ends the leases.
// Promises stay, and last too long, which is safe.
//
// Leases have a price. A leader that dies is not replaced before the promises to it have ended, even if its
// connections break at once, and a server that restarts cannot vote for as long.
//
// # Sleep
//
// A leader whose group has nothing to do puts it to sleep: no server sends anything or needs a Tick until something
// comes in. It is off unless the host calls [Raft.MaySleep] after each Tick for which no call waits there.
//
//	leader     quiet for long   heartbeat, may sleep ...............  asleep, when all are
//	followers                        asleep, if all is executed: say so
//
// Instead of servers, hosts watch each other. When a server wakes, its host says for how long it has not heard the
// others' hosts ([Silence]). The server takes that for what it would know if heartbeats had gone on. So a follower
// whose leader's host is dead stands for election soon, and helps to elect others. A leader without a majority steps
// down.
//
// A server that sleeps must not be the only one that does. A follower that wakes says so to the leader (Awake), again
// and again, until a round of heartbeats comes that is newer than its sleep. A leader that wakes begins such a round.
//
// Sleep changes no rule of elections, commits and reads. docs/adr/0018 has the argument that a group does not sleep on
// when it must not.
//
// # What is not here
//
// No clock: time is counted in ticks. No threads, locks or channels. No disk and no network: entries that are no
// longer in memory are asked for by a [Load]. No randomness of its own. No logging: what people want to see is in
// Effects.Events. No knowledge of what commands mean.
package raft
