// Three initial members bootstrap a cluster. At any moment one loses its disk, restarts with its original settings, and
// may be replaced. No committed entry may be lost, and until the loss any two members must be able to elect a leader.
//
// Code: raft/bootstrap.go, raft/members.go, raft/replace.go, internal/host/membership_admission.go.
#include "common.pml"

// A host rejects a peer if its configuration records another data directory for it.
#define REJECT_OTHER_DIRECTORY RULE(1) // internal/host TestRecordedDirectoryProtectsAWrite
// It admits a peer without a record, or a late member could not stand in for one that has died.
#define ADMIT_UNRECORDED RULE(2) // raft TestLateMemberStandsIn
// A new leader records the directories that it knows before it accepts a command.
#define RECORD_AT_ELECTION RULE(3) // raft TestWipeAfterTheFirstRequest
// It sends that record together with its no-op.
#define RECORD_WITH_NOOP RULE(4) // raft TestWipeAfterTheFirstRequest
// A member that has heard of a commit helps to elect no log that ends before it.
#define RESPECT_KNOWN_COMMIT RULE(5) // raft TestWipeAfterAHeartbeat
// A member that was rejected no longer takes itself for the initial member with its ID.
#define AWAIT_REPLACEMENT RULE(6) // raft TestRejectedMemberElectsNobody
// Nor does it take part while its log records its previous directory.
#define OWN_DIRECTORY_ONLY RULE(7) // raft TestHalfCaughtUpReplacementElectsNobody
// A replacement starts as a learner.
#define REPLACE_AS_LEARNER RULE(8) // raft TestDeposedLeaderReplaces
// It is promoted only once that is committed.
#define PROMOTE_AFTER_COMMIT RULE(9) // raft TestDeposedLeaderReplaces
// The assumption in docs/guarantees.md: the empty directory forms no quorum with a member that CANNOT_KNOW of the loss.
#define ASSUME_NO_MISTAKE RULE(10) // raft TestWipeThatLosesAWrite

#define TERMS 3
#define ENTRIES 5

// What a configuration says about a member. Only a LEARNER is not a voter.
#define UNRECORDED 0
#define FIRST 1   // its first data directory
#define LEARNER 2 // its second one
#define SECOND 3

typedef Member {
	byte term;
	byte last;
	byte log[ENTRIES + 1]; // each entry is its term, and the configuration in force at it: two bits for each member
	bool leads;
	byte commit;   // on a leader
	byte reported; // a commit index beyond its log that it has heard of since it started
}
Member m[3];
byte wiped = 3; // the member that runs on its second directory
bool rejected;  // a peer has told it so

// Only the properties and the assumption read these.
byte committed[ENTRIES + 1], committed_to;
byte absent[TERMS + 1]; // the member that the leader of a term was not connected to at its election, plus one
bool started;

hidden byte k, n, entry;

#define TERM(e) ((e) >> 6)
#define LAST(i) m[i].log[m[i].last]
#define ROLE(e, j) (((e) >> 2 * (j)) & 3)
#define SEES(i, j) ROLE(LAST(i), j)
#define DIRECTORY(j) ((j) == wiped -> SECOND : FIRST)
#define UP_TO_DATE(i, j) (TERM(LAST(i)) * 16 + m[i].last >= TERM(LAST(j)) * 16 + m[j].last)

// Raft.isSelf and Host.Admit. A voter may confirm a leader whose directory is committed, but only for replication.
#define TAKES_PART(i) (i != wiped || SEES(i, i) >= LEARNER || \
	(SEES(i, i) == FIRST -> !OWN_DIRECTORY_ONLY : !(rejected && AWAIT_REPLACEMENT)))
#define REJECTS(i, j) (REJECT_OTHER_DIRECTORY && (j) == wiped && SEES(i, j) == FIRST || \
	!ADMIT_UNRECORDED && m[i].last > 0 && SEES(i, j) == UNRECORDED)
#define CONNECTED(i, j) (!REJECTS(i, j) && !REJECTS(j, i))
#define CONFIRMED(i) (ROLE(committed[committed_to], i) >= LEARNER)

// Raft.missedCommit, on member j for the log of i.
#define HAS_UNRECORDED(i) (SEES(i, 0) == UNRECORDED || SEES(i, 1) == UNRECORDED || SEES(i, 2) == UNRECORDED)
#define OBJECTS(j, i) (m[j].reported > m[i].last && HAS_UNRECORDED(j))

// Member i has no record of j, because it has no entry, or because j was absent when its first one was written.
#define CANNOT_KNOW(i, j) (ASSUME_NO_MISTAKE && (j) == wiped && SEES(i, j) == UNRECORDED && \
	(m[i].last == 0 || absent[TERM(m[i].log[1])] == (j) + 1))
#define AWAITS_RECORD (rejected && SEES(wiped, wiped) <= FIRST)
#define MISTAKEN(i, j) ((CANNOT_KNOW(i, j) || CANNOT_KNOW(j, i)) && !AWAITS_RECORD && !OBJECTS(i, i) && !OBJECTS(j, i))

#define COUNTS(j, i) (SEES(i, j) != LEARNER && TAKES_PART(j) && !(RESPECT_KNOWN_COMMIT && OBJECTS(j, i)))
#define MAY_ELECT(i, j) (CONNECTED(i, j) && COUNTS(i, i) && COUNTS(j, i))
#define MAY_APPEND(i) (m[i].leads && m[i].last < ENTRIES)

#define follow(i, t) m[i].term = t; m[i].leads = false; m[i].commit = 0
#define append(i) m[i].last++; LAST(i) = entry
#define assign(j, role) entry = entry & ~(3 << 2 * (j)) | role << 2 * (j)
#define learn(j) assign(j, (ROLE(entry, j) == UNRECORDED -> DIRECTORY(j) : ROLE(entry, j)))
#define hear(j, index) m[j].reported = (MAX(m[j].reported, index) > m[j].last -> MAX(m[j].reported, index) : 0)

// Member i wins the vote of j. With all, it is connected to the third member too.
inline elect(i, j, all) {
	n = MAX(m[i].term, m[j].term) + 1;
	printf("n%d is elected in term %d by n%d\n", i, n, j);
	assert(m[i].log[committed_to] == committed[committed_to]);
	follow(i, n); follow(j, n);
	m[i].leads = true; started = true;
	absent[n] = (m[i].last > 0 || all -> 0 : 4 - i - j);
	entry = n << 6 | LAST(i) & 63;
	append(i);
	learn(i); learn(j); learn((all -> 3 - i - j : j));
	if
	:: RECORD_AT_ELECTION && entry != LAST(i) && MAY_APPEND(i) -> append(i)
	:: else
	fi
}

// Leader i sends j its next entry, and commits it if j is a voter.
inline replicate(i, j) {
	follow(j, m[i].term);
	n = 1;
	do
	:: n < m[i].last && m[j].log[n] == m[i].log[n] -> n++
	:: else -> break
	od;
	n = (RECORD_WITH_NOOP && n == 1 && m[i].last > 1 && m[i].log[2] != m[i].log[1] -> 2 : n);
	printf("n%d replicates up to entry %d to n%d\n", i, n, j);
	for (k : 1 .. ENTRIES) { m[j].log[k] = (k <= n -> m[i].log[k] : 0) }
	m[j].last = n;
	hear(j, m[i].commit);
	if
	:: SEES(i, j) != LEARNER && TERM(m[i].log[n]) == m[i].term && n > m[i].commit ->
		printf("n%d commits entry %d\n", i, n);
		m[i].commit = n;
		for (k : 1 .. n) { assert(k > committed_to || committed[k] == m[i].log[k]); committed[k] = m[i].log[k] }
		committed_to = MAX(committed_to, n)
	:: else
	fi
}

inline heartbeat(i, j) { printf("n%d sends n%d a heartbeat\n", i, j); follow(j, m[i].term); hear(j, m[i].commit) }
inline propose(i) { printf("n%d appends a command\n", i); entry = LAST(i); append(i) }
inline record(i, j, role) { printf("n%d gives n%d role %d\n", i, j, role); entry = LAST(i); assign(j, role); append(i) }
inline reject(i, j) { printf("n%d rejects n%d\n", i, j); rejected = true }
inline restart(i) { printf("n%d restarts\n", i); follow(i, m[i].term); m[i].reported = 0 }

inline wipe(i) {
	printf("n%d loses its disk\n", i);
	for (k : 1 .. ENTRIES) { m[i].log[k] = 0 }
	follow(i, 0);
	m[i].last = 0; m[i].reported = 0; wiped = i
}

// The members are interchangeable until the first election.
#define WINS(i, j) ((started || i == 0 && j == 1) && MAX(m[i].term, m[j].term) < TERMS && m[i].last < ENTRIES && \
	UP_TO_DATE(i, j) && MAY_ELECT(i, j) && !MISTAKEN(i, j))
#define REACHES(i, j) (m[i].leads && m[i].term >= m[j].term && (CONNECTED(i, j) || CONFIRMED(i)) && !CANNOT_KNOW(i, j))
#define SETTLED(i) (m[i].log[m[i].commit] == LAST(i)) // the configuration and an entry of the term are committed

#define ALONE(i) \
	STEP(MAY_APPEND(i), propose(i)) \
	STEP(m[i].reported > 0, restart(i)) \
	STEP(started && wiped == 3, wipe(i))
#define TOGETHER(i, j) \
	STEP(wiped == 3 && UP_TO_DATE(i, j), assert(MAY_ELECT(i, j))) \
	STEP(WINS(i, j), elect(i, j, false)) \
	STEP(WINS(i, j) && 3 - i - j != wiped, elect(i, j, true)) \
	STEP(REACHES(i, j), replicate(i, j)) \
	STEP(REACHES(i, j), heartbeat(i, j)) \
	STEP(MAY_APPEND(i) && SEES(i, j) == UNRECORDED && !CANNOT_KNOW(i, j), record(i, j, DIRECTORY(j))) \
	STEP(j == wiped && REJECTS(i, j) && m[j].last == 0, reject(i, j)) \
	STEP(MAY_APPEND(i) && j == wiped && rejected && SEES(i, j) <= FIRST && SETTLED(i), \
		record(i, j, (REPLACE_AS_LEARNER -> LEARNER : SECOND))) \
	STEP(MAY_APPEND(i) && SEES(i, j) == LEARNER && SEES(j, j) == LEARNER && (SETTLED(i) || !PROMOTE_AFTER_COMMIT), \
		record(i, j, SECOND))

init {
	read_switch();
end:
	do
	EACH_MEMBER(ALONE)
	EACH_PAIR(TOGETHER)
	od
}
