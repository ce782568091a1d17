// The first site has the voters, a standby site has two replicas, and the leader uploads to an archive. An operator
// makes up to two plans, applies, starts and aborts them on any member, in any order, and may stop at any step. The
// first site fails and returns at any step, and so do the standby's members and the links.
//
//   - When two clusters meet, at most one goes on accepting writes.
//   - A cluster that has never served stops none that has. Nor does one whose start has found the other serving.
//   - A recovered cluster has all that the archive had when its plan was applied, or the apply is rejected.
//   - An abort loses no acknowledged write.
//   - No lock has two holders that both renew their leases.
//
// The first site acts as one, because only a quorum accepts writes. Its outages, and those of the links, need no state:
// a step that needs the site or a link may never be taken, and any query may get no response. A log is the number of
// its writes, and the first write takes a lock. Only the chosen survivor has the new cluster's state.
//
// Code: internal/server/offline and its recovery, internal/server/start/starter/pending.go, internal/host/fence.go. ADR
// 29 has the argument.
#include "common.pml"

// A member of the old cluster stops when it finds a successor's ID at a peer's address.
#define SUCCESSOR_FENCES RULE(1) // cmd/balsa/e2e TestRecover
// The chosen survivor takes in the archive's newer writes.
#define TAKE_IN_ARCHIVE RULE(2) // cmd/balsa/internal/drill TestTakeoverKeepsTheArchive
// The other survivors respond to nobody until the chosen one has started.
#define OTHERS_WAIT RULE(3) // cmd/balsa/internal/drill TestAbandonedTakeover
// The first start of the chosen survivor is rejected if another cluster serves at the old addresses.
#define FIRST_START_ASKS RULE(4) // cmd/balsa/internal/drill TestAbandonedTakeover
// So are all later starts, although that cluster may be unreachable by then.
#define REJECTION_IS_FINAL RULE(5) // cmd/balsa/internal/drill TestAbandonedTakeover
// An abort is rejected on a member that has started with the new cluster's state.
#define ABORT_ONLY_UNSTARTED RULE(6) // internal/server/offline TestAbortAfterStart
// A sole voter stops when it finds another recovery of its predecessor at the address of one of its members.
#define RIVAL_FENCES RULE(7) // cmd/balsa/internal/drill TestRivalTakeovers
// The ID of a rehearsal's cluster is not a successor's.
#define REHEARSAL_FENCES_NOBODY RULE(8) // cmd/balsa/internal/drill TestRehearsal
// That cluster accepts no writes.
#define REHEARSAL_IS_READ_ONLY RULE(9) // cmd/balsa/internal/drill TestRehearsal
// A recovered cluster does not renew the leases of the old one.
#define OLD_LEASES_END RULE(10) // cmd/balsa/internal/drill TestTakeoverEndsLeases

#define PLANS 2
#define WRITES 1

bool old_fenced;
byte written, archived; // the old cluster's log, and the archive's

typedef Member {
	byte log;  // as a replica of the old cluster; an abort returns to it
	byte plan; // the one that is applied, or zero
	bool runs, has_started, fenced;
	bool has_asked; // its process has found no other cluster, and is about to start
}
Member m[2];

typedef Plan {
	bit chosen;
	bool lists_other, is_rehearsal;
	byte log; // of its cluster, when that starts

	// For the assertions only.
	byte due; // what the archive had at the time of the apply
	bool has_served, has_written, has_seen_other, has_granted_lock;
}
Plan p[PLANS + 1];
byte plans;

#define OWN(i) p[m[i].plan]
#define IS_CHOSEN(i) (m[i].plan != 0 && OWN(i).chosen == i)
#define IS_SUCCESSOR(i) (m[i].plan != 0 && !(OWN(i).is_rehearsal && REHEARSAL_FENCES_NOBODY))
#define ACCEPTS_WRITES(i) (m[i].runs && IS_CHOSEN(i) && !(OWN(i).is_rehearsal && REHEARSAL_IS_READ_ONLY))
#define SEES_RIVAL(i) (m[1 - i].runs && IS_SUCCESSOR(1 - i) && m[1 - i].plan != m[i].plan)
#define SEES_OTHER_CLUSTER(i) (!OWN(i).is_rehearsal && (!old_fenced || SEES_RIVAL(i)))
#define MAY_START(i) (!m[i].runs && !m[i].fenced)
#define MAY_ASK(i) (MAY_START(i) && IS_CHOSEN(i) && !m[i].has_started && !m[i].has_asked)

inline stop(i) { printf("s%d stops\n", i); m[i].runs = false; m[i].has_asked = false }

inline make_plan(i, with_other, rehearsal) {
	plans++;
	printf("plan %d keeps s%d; lists the other: %d; rehearsal: %d\n", plans, i, with_other, rehearsal);
	p[plans].chosen = i; p[plans].lists_other = with_other; p[plans].is_rehearsal = rehearsal
}
inline apply(i, n) {
	printf("plan %d is applied on s%d\n", n, i);
	m[i].plan = n;
	if
	:: p[n].chosen == i -> p[n].due = archived; p[n].log = (TAKE_IN_ARCHIVE -> MAX(m[i].log, archived) : m[i].log)
	:: else
	fi
}
inline find_other_cluster(i) {
	printf("the first start of s%d finds another cluster\n", i);
	OWN(i).has_seen_other = true;
	m[i].has_asked = !FIRST_START_ASKS; m[i].fenced = FIRST_START_ASKS && REJECTION_IS_FINAL
}
inline start(i) {
	printf("s%d starts\n", i);
	m[i].runs = true; m[i].has_asked = false; m[i].has_started = m[i].plan != 0;
	if
	:: IS_CHOSEN(i) -> OWN(i).has_served = true; assert(OWN(i).log >= OWN(i).due)
	:: else
	fi
}
inline abort(i) {
	printf("the plan is aborted on s%d\n", i);
	if
	:: IS_CHOSEN(i) -> assert(!OWN(i).has_written); OWN(i).has_seen_other = false; OWN(i).log = 0; OWN(i).due = 0
	:: else
	fi;
	m[i].plan = 0; m[i].has_started = false; m[i].fenced = false
}
inline assert_may_fence(i) { assert(OWN(i).has_served && !OWN(i).has_seen_other && !OWN(i).is_rehearsal) }
inline old_dials(i) {
	printf("the old cluster dials s%d\n", i);
	if
	:: IS_SUCCESSOR(i) && SUCCESSOR_FENCES -> printf("it is fenced\n"); old_fenced = true; assert_may_fence(i)
	:: else
	fi;
	assert(!(!old_fenced && ACCEPTS_WRITES(i)))
}
inline dial_other(i) {
	printf("s%d dials the other\n", i);
	if
	:: SEES_RIVAL(i) && IS_SUCCESSOR(i) && RIVAL_FENCES -> stop(i); m[i].fenced = true; assert_may_fence(1 - i)
	:: else
	fi;
	assert(!(ACCEPTS_WRITES(i) && ACCEPTS_WRITES(1 - i)))
}

#define IS_STOPPED_REPLICA(i) (m[i].plan == 0 && !m[i].runs)
#define PLAN_STEPS(i, rehearsal) \
	STEP(plans < PLANS && IS_STOPPED_REPLICA(i), make_plan(i, false, rehearsal)) \
	STEP(plans < PLANS && IS_STOPPED_REPLICA(i) && IS_STOPPED_REPLICA(1 - i), make_plan(i, true, rehearsal))
// The checks of an apply can be skipped, so the model has none.
#define APPLY_STEP(i, n) \
	STEP(n <= plans && IS_STOPPED_REPLICA(i) && (p[n].chosen == i || p[n].lists_other), apply(i, n))
#define MEMBER(i) \
	PLAN_STEPS(i, false) PLAN_STEPS(i, true) APPLY_STEP(i, 1) APPLY_STEP(i, 2) \
	STEP(m[i].runs || m[i].has_asked, stop(i)) \
	STEP(m[i].runs && m[i].plan == 0 && !old_fenced && m[i].log < written, m[i].log = written) \
	STEP(MAY_START(i) && (m[i].plan == 0 || m[i].has_started || m[i].has_asked), start(i)) \
	STEP(MAY_ASK(i) && SEES_OTHER_CLUSTER(i), find_other_cluster(i)) \
	STEP(MAY_ASK(i), printf("the first start of s%d gets no response\n", i); m[i].has_asked = true) \
	STEP(MAY_START(i) && m[i].plan != 0 && !IS_CHOSEN(i) && \
		(m[1 - i].runs && m[1 - i].plan == m[i].plan || !OTHERS_WAIT), start(i)) \
	STEP(m[i].plan != 0 && !m[i].runs && !m[i].has_asked && \
		(!m[i].has_started || !IS_CHOSEN(i) || OWN(i).is_rehearsal || !ABORT_ONLY_UNSTARTED), abort(i)) \
	STEP(!old_fenced && m[i].runs && m[i].plan != 0, old_dials(i)) \
	STEP(m[i].runs && IS_CHOSEN(i) && OWN(i).lists_other && m[1 - i].runs, dial_other(i)) \
	STEP(ACCEPTS_WRITES(i), \
		printf("a client takes the lock at s%d, if it is free\n", i); \
		OWN(i).has_written = true; OWN(i).has_granted_lock = OWN(i).log == 0) \
	STEP(m[i].runs && IS_CHOSEN(i) && written > 0 && !OLD_LEASES_END, \
		printf("the first holder renews at s%d\n", i); assert(!OWN(i).has_granted_lock))

init {
	read_switch();
end:
	do
	MEMBER(0) MEMBER(1)
	STEP(!old_fenced && written < WRITES, written++; printf("the old cluster acknowledges write %d\n", written))
	STEP(!old_fenced && archived < written, archived = written; printf("it uploads\n"))
	od
}
