// A client renews a lease once, while two members take turns as the lessor, and apply the log at their own pace.
// If the renewal is confirmed, no lessor may expire the lease within a TTL from when it was sent. Nor may a lease be
// renewed that was gone by then.
//
// There is no clock. The model ends one TTL after the request. So a deadline that was set after the request never
// passes, and an earlier one can pass at any step. Raft is a log of committed commands, and any member may propose.
//
// Code: internal/store/lease, internal/server/member/leases/renewal, the lease commands of internal/store/kv. ADR 10
// has the argument.
#include "common.pml"

// A revocation has no effect once its fencing token is replaced.
#define FENCE_BY_TOKEN RULE(1) // internal/store/lease TestDeposedPrimary
// Nor has it on a lease that was granted again under its ID.
#define FENCE_BY_GRANT RULE(2) // internal/store/lease TestGrantedAnew
// A new token names the one that it replaces, so a late proposal cannot bring an old one back.
#define REPLACE_NAMED_TOKEN RULE(3) // internal/store/kv TestLeases
// A new lessor gives each lease a full TTL.
#define FULL_TTL_AT_TAKEOVER RULE(4) // internal/store/lease TestNewLeaderGivesFullTime
// A lessor that has proposed to revoke a lease does not renew it.
#define NO_RENEWAL_WHILE_REVOKING RULE(5) // internal/store/lease TestRenewalOfAnEndingLease
// Only the lessor renews a lease whose grant it has not applied.
#define UNAPPLIED_GRANT_BY_LESSOR RULE(6) // internal/store/lease TestUnappliedGrantOfAnotherLessor
// A result is confirmed after a linearizable read.
#define CONFIRM_AFTER_READ RULE(7) // internal/server/instance TestUnconfirmedRenewals
// The confirming state must have the result's token.
#define CONFIRM_TOKEN RULE(8) // internal/store/lease TestDeposedLessorRenews
// It must have the lease too.
#define CONFIRM_LEASE RULE(9) // internal/store/lease TestLessorRenewsARevokedLease
// A lessor that is committed counts before it is applied.
#define BACKLOG_HAS_LESSORS RULE(10) // internal/store/lease TestDeposedLessorRenews
// A renewal waits while a revocation is committed, but not applied.
#define BACKLOG_HAS_REVOCATIONS RULE(11) // internal/store/lease TestLessorRenewsARevokedLease

#define ENTRIES 4
#define TOKENS 3

// The replicated state after each entry. A grant is identified by its index, and zero means that there is no lease.
byte token[ENTRIES + 1], grant[ENTRIES + 1], commit;
byte replaces[TOKENS + 1], tokens; // the proposed tokens, each of which may be committed at any time, and repeatedly
byte revokes[TOKENS + 1];          // the grant whose revocation was last proposed with a token

typedef Member {
	byte applied;
	byte known; // the commit index of its backlog
	byte proposed, tenure; // tokens
	byte tracked;          // a grant
	bool extended;         // its deadline was set after the request
}
Member m[2];

mtype = { unsent, sent, renewed, confirmed };
mtype request = unsent;
byte read_index, result; // the commit index when the request was sent; the result's token
bool held;               // the lease has existed since then
bool expired;            // a lessor has revoked it, and it was not granted again before the confirmation

#define KEEPER(i) token[(BACKLOG_HAS_LESSORS -> m[i].known : m[i].applied)]
#define IS_LESSOR(i) (m[i].tenure != 0 && m[i].tenure == KEEPER(i))
#define APPLIED(i) grant[m[i].applied]
#define REVOKING(i) (revokes[m[i].tenure] == APPLIED(i))
#define HAS_LEASE(i) (APPLIED(i) == 0 -> grant[m[i].known] != 0 : \
	(APPLIED(i) == grant[m[i].known] || !BACKLOG_HAS_REVOCATIONS))

inline append(t, g) {
	token[commit + 1] = t; grant[commit + 1] = g;
	commit++;
	printf("entry %d: token %d, grant %d\n", commit, token[commit], grant[commit]);
	held = held || request != unsent && grant[commit] != 0
}

inline send() { printf("the client sends\n"); request = sent; read_index = commit; held = grant[commit] != 0 }
inline learn(i) { m[i].known++; printf("n%d learns of entry %d\n", i, m[i].known) }
inline apply(i) { m[i].applied++; printf("n%d applies entry %d\n", i, m[i].applied) }
inline propose(i) {
	tokens++;
	printf("n%d proposes token %d\n", i, tokens);
	m[i].proposed = tokens; replaces[tokens] = KEEPER(i)
}
inline take_over(i) {
	printf("n%d becomes the lessor\n", i);
	m[i].tenure = m[i].proposed;
	m[i].tracked = (FULL_TTL_AT_TAKEOVER -> 0 : m[i].tracked)
}
inline track(i) { printf("n%d starts a TTL\n", i); m[i].tracked = APPLIED(i); m[i].extended = request != unsent }
inline expire(i) { printf("n%d proposes to revoke\n", i); revokes[m[i].tenure] = m[i].tracked }
inline renew(i) { printf("n%d renews\n", i); request = renewed; result = KEEPER(i) }
inline confirm(i) {
	printf("n%d confirms\n", i);
	assert(held && !expired);
	request = confirmed; read_index = 0; result = 0
}

#define MEMBER(i) \
	STEP(tokens < TOKENS && grant[m[i].known] != 0, propose(i)) \
	STEP(m[i].proposed == KEEPER(i) && m[i].proposed != m[i].tenure, take_over(i)) \
	STEP(IS_LESSOR(i) && APPLIED(i) > m[i].tracked, track(i)) \
	STEP(IS_LESSOR(i) && m[i].tracked != 0 && !m[i].extended, expire(i)) \
	STEP(request == renewed && (m[i].known >= read_index || !CONFIRM_AFTER_READ) && \
		(KEEPER(i) == result || !CONFIRM_TOKEN) && (HAS_LEASE(i) || !CONFIRM_LEASE), confirm(i))
#define TAKES_EFFECT(t) (revokes[t] != 0 && grant[commit] != 0 && (t == token[commit] || !FENCE_BY_TOKEN) && \
	(revokes[t] == grant[commit] || !FENCE_BY_GRANT))
#define PROPOSALS(t) \
	STEP(commit < ENTRIES && t <= tokens && t != token[commit] && \
		(replaces[t] == token[commit] || !REPLACE_NAMED_TOKEN), append(t, grant[commit])) \
	STEP(commit < ENTRIES && TAKES_EFFECT(t), append(token[commit], 0); expired = true) \
	STEP(request == confirmed, assert(!TAKES_EFFECT(t)))

// Member 0 receives the request, and has a backlog. Member 1 applies each entry as soon as it learns of it.
init {
	read_switch();
end:
	do
	PROPOSALS(1) PROPOSALS(2) PROPOSALS(3)
	MEMBER(0) MEMBER(1)
	STEP(m[0].known < commit, learn(0))
	STEP(m[0].applied < m[0].known, apply(0))
	STEP(m[1].known < commit, learn(1); apply(1))
	STEP(request == sent && IS_LESSOR(0) && APPLIED(0) != 0 && !(REVOKING(0) && NO_RENEWAL_WHILE_REVOKING),
		track(0); renew(0))
	STEP(request == sent && APPLIED(0) == 0 && HAS_LEASE(0) &&
		(KEEPER(0) == m[0].proposed || !UNAPPLIED_GRANT_BY_LESSOR), renew(0))
	STEP(request == unsent, send())
	STEP(commit < ENTRIES && grant[commit] == 0, append(token[commit], commit + 1); expired = false)
	STEP(commit < ENTRIES && grant[commit] != 0, append(token[commit], 0)) // a client revokes the lease
	od
}
