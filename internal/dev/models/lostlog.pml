// Three members elect leaders and commit entries, while their logs are corrupted and repaired, and their directories
// are reverted and resume. No leader may lack a committed entry, and no term may have two leaders. After a revert, that
// holds for the entries and terms of which any member has a copy.
//
// Code: raft/rejoin.go, raft/repair.go, internal/host/repair, internal/lifecycle/resume.
#include "common.pml"

// A member votes as if its log still reached its lost log position.
#define VOTE_BY_LOST_POSITION RULE(1) // raft TestCorruptMemberElectsNobody
// It does not campaign until its log does.
#define NO_CAMPAIGN_WHILE_BEHIND RULE(2) // raft TestCorruptMemberElectsNobody
// It keeps the position until then, however many entries it receives.
#define KEEP_UNTIL_REACHED RULE(3) // raft TestHalfRepairedMemberElectsNobody
// It takes entries from a peer that does not lead only if that peer has its last entry.
#define REPAIR_CONTINUES_LOG RULE(4) // raft TestRepairOfADivergentLog
// Only the leader of the lost position's term can bound an unknown end.
#define BOUND_BY_SAME_TERM RULE(5) // raft TestDeposedLeaderReportsItsEnd
// It must have responded since the member last started.
#define BOUND_BY_SAME_EPOCH RULE(6) // raft TestReportFromBeforeARestart
// A reverted member resumes only with the reports of all voters.
#define RESUME_WITH_ALL_VOTERS RULE(7) // internal/lifecycle/resume TestMembers
// The newest log must contain all others.
#define RESUME_WITHOUT_FORK RULE(8) // internal/lifecycle/resume TestLogs
// It then votes in no term that a report has.
#define RESUME_ABOVE_TERMS RULE(9) // internal/host TestResume
// The end of the newest log becomes its lost log position.
#define RESUME_WITH_NEWEST_LOG RULE(10) // internal/host TestResume

#define TERMS 3
#define ENTRIES 3
#define FAULTS 2

// A log has two bits for the term of each entry, starting at the lowest. Positions compare as logs do in an election.
#define LENGTH(log) ((log > 0) + (log > 3) + (log > 15))
#define PREFIX(log, n) ((log) & (1 << 2 * (n)) - 1)
#define AT(log, n) ((log) << 2 >> 2 * (n) & 3)
#define CONTAINS(log, other) (PREFIX(log, LENGTH(other)) == other)
#define END(log) (AT(log, LENGTH(log)) * 8 + LENGTH(log))
#define UNKNOWN 7 // raft.UnknownIndex

byte term[3], logs[3];
byte lost[3];     // the lost log position, or zero
byte response[3]; // a leader's last position, in flight to this member
bool leads[3];
bool reverted[3]; // it has stopped, because a peer has detected the revert

// Only the properties and the bounds read these.
byte committed, faults;
bool any_reverted, started;

hidden byte n, newest;

inline follow(i, t) { term[i] = t; leads[i] = false }
inline append(i) { logs[i] = logs[i] | term[i] << 2 * LENGTH(logs[i]) }
inline grown(i) { lost[i] = (lost[i] > END(logs[i]) && KEEP_UNTIL_REACHED -> lost[i] : 0) }
inline propose(i) { printf("n%d appends a command\n", i); append(i) }

inline elect(i, j) {
	n = MAX(term[i], term[j]) + 1;
	printf("n%d is elected in term %d by n%d\n", i, n, j);
	assert(CONTAINS(logs[i], committed));
	assert(END(logs[3 - i - j]) / 8 != n);
	follow(i, n); follow(j, n);
	leads[i] = true; started = true;
	append(i)
}

// Leader i sends j its next entry, and commits it if it is of its term.
inline replicate(i, j) {
	n = 1;
	do
	:: n < LENGTH(logs[i]) && AT(logs[j], n) == AT(logs[i], n) -> n++
	:: else -> break
	od;
	printf("n%d replicates up to entry %d to n%d\n", i, n, j);
	follow(j, term[i]);
	logs[j] = PREFIX(logs[i], n);
	grown(j);
	if
	:: AT(logs[j], n) == term[i] && !CONTAINS(committed, logs[j]) ->
		assert(CONTAINS(logs[j], committed));
		committed = logs[j]
	:: else
	fi
}

#define NEXT(i, j) AT(logs[j], LENGTH(logs[i]) + 1)
#define CONTINUES(i, j) (AT(logs[j], LENGTH(logs[i])) == END(logs[i]) / 8)
inline fetch(i, j) {
	printf("n%d fetches an entry from n%d\n", i, j);
	logs[i] = logs[i] | NEXT(i, j) << 2 * LENGTH(logs[i]);
	grown(i)
}

inline respond(i, j) { printf("n%d reports its last entry to n%d\n", i, j); response[j] = END(logs[i]) }
inline bound(i) {
	printf("n%d receives the report\n", i);
	lost[i] = lost[i] - UNKNOWN + response[i] % 8;
	response[i] = 0;
	grown(i)
}

#define HAS_COPY(log) (CONTAINS(logs[0], log) || CONTAINS(logs[1], log) || CONTAINS(logs[2], log))

// Member i restarts with its first keep entries.
inline truncate(i, keep) {
	logs[i] = PREFIX(logs[i], keep);
	leads[i] = false;
	response[i] = (BOUND_BY_SAME_EPOCH -> 0 : response[i]);
	do
	:: any_reverted && !HAS_COPY(committed) -> committed = PREFIX(committed, LENGTH(committed) - 1)
	:: else -> break
	od;
	faults++
}

inline corrupt(i, keep, position) {
	printf("n%d finds its log corrupt after entry %d\n", i, keep);
	lost[i] = MAX(lost[i], position);
	truncate(i, keep)
}

inline revert(i, keep) {
	printf("n%d is reverted to entry %d\n", i, keep);
	reverted[i] = true; any_reverted = true;
	truncate(i, keep);
	term[i] = END(logs[i]) / 8; lost[i] = 0
}

// Member i judges the reports of j and k. The code also waits in cases where replacing i is possible.
inline resume(i, j, k) {
	newest = (END(logs[j]) > END(logs[i]) -> logs[j] : logs[i]);
	newest = (END(logs[k]) > END(newest) -> logs[k] : newest);
	if
	:: !RESUME_WITHOUT_FORK || CONTAINS(newest, logs[i]) && CONTAINS(newest, logs[j]) && CONTAINS(newest, logs[k]) ->
		printf("n%d resumes with the reports of n%d and n%d\n", i, j, k);
		reverted[i] = false;
		term[i] = (RESUME_ABOVE_TERMS -> MAX(term[i], MAX(term[j], term[k])) : term[i]);
		lost[i] = (RESUME_WITH_NEWEST_LOG && newest != logs[i] -> END(newest) : 0)
	:: else
	fi
}

#define RUN(i, j) (!reverted[i] && !reverted[j])
#define SUPPORTS(j, i) (END(logs[i]) >= END(logs[j]) && (END(logs[i]) >= lost[j] || !VOTE_BY_LOST_POSITION))
#define MAY_FAIL(i, keep) (faults < FAULTS && term[i] > 0 && !reverted[i] && keep <= LENGTH(logs[i]))

#define FAULT(i, keep) \
	STEP(MAY_FAIL(i, keep + 1), corrupt(i, keep, END(logs[i]))) \
	STEP(MAY_FAIL(i, keep), corrupt(i, keep, term[i] * 8 + UNKNOWN)) \
	STEP(MAY_FAIL(i, keep), revert(i, keep))
#define ALONE(i) \
	FAULT(i, 0) FAULT(i, 1) FAULT(i, 2) \
	STEP(leads[i] && LENGTH(logs[i]) < ENTRIES, propose(i)) \
	STEP(lost[i] % 8 == UNKNOWN && response[i] > 0 && (response[i] / 8 == lost[i] / 8 || !BOUND_BY_SAME_TERM), bound(i))
// The members are interchangeable until the first election.
#define TOGETHER(i, j) \
	STEP((started || i == 0 && j == 1) && RUN(i, j) && MAX(term[i], term[j]) < TERMS && LENGTH(logs[i]) < ENTRIES && \
		(lost[i] == 0 || !NO_CAMPAIGN_WHILE_BEHIND) && SUPPORTS(j, i), elect(i, j)) \
	STEP(RUN(i, j) && leads[i] && term[i] >= term[j], replicate(i, j)) \
	STEP(RUN(i, j) && !leads[i] && lost[i] + lost[j] > 0 && NEXT(i, j) > 0 && NEXT(i, j) <= term[i] && \
		(CONTINUES(i, j) || !REPAIR_CONTINUES_LOG), fetch(i, j)) \
	STEP(leads[i] && lost[j] % 8 == UNKNOWN, respond(i, j)) \
	STEP(reverted[i], resume(i, j, (RESUME_WITH_ALL_VOTERS -> 3 - i - j : j)))

init {
	read_switch();
end:
	do
	EACH_MEMBER(ALONE)
	EACH_PAIR(TOGETHER)
	od
}
