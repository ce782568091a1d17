package diagnosis

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
)

// The tests in cmd/balsa/e2e cause each condition. These cover thresholds, and states that take hours to reach.

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func steady(d time.Duration) Latency {
	return Latency{Span: 10 * time.Second, Count: 20, Mean: d, P50: d, P99: d}
}

// healthy returns the reports of three members, of which the first leads.
func healthy() (all []*Report) {
	for id := ID(1); id <= 3; id++ {
		r := &Report{
			ID: id, Cluster: 7, Name: "n" + id.String(), Version: "0.3.0", Time: now, Started: now.Add(-48 * time.Hour),
			Leader: 1, Term: 9, Durable: 900, Commit: 900, Applied: 900, Settled: 800, Fsync: steady(time.Millisecond),
			Heartbeat: 100 * time.Millisecond, Store: Store{Keys: 10, Revision: 500, Bytes: 1e6, Capacity: 1e11},
			Disk: Disk{Dir: "/data", Total: 2e11, Free: 1e11, Needed: 3e8, Surplus: 1e11}, StartedAs: RoleVoter,
		}
		for other := ID(1); other <= 3; other++ {
			r.Members = append(r.Members, Member{ID: other, Name: "n" + other.String(), Incarnation: 100 + other})
			if other != id {
				r.Peers = append(r.Peers, Peer{ID: other, LastContact: now, RTT: steady(time.Millisecond)})
			}
		}
		all = append(all, r)
	}
	return all
}

func surveyOf(all []*Report) Survey {
	var seen []Observation
	for _, r := range all {
		seen = append(seen, Observe(r, now, now))
	}
	return NewSurvey(seen)
}

func electionsAt(transfer bool, ago ...time.Duration) (all []Election) {
	for i, d := range ago {
		all = append(all, Election{At: now.Add(-d), Leader: 1, Term: uint64(i + 2), Transfer: transfer})
	}
	return all
}

func TestFindings(t *testing.T) {
	const ms, s, m, h = time.Millisecond, time.Second, time.Minute, time.Hour
	each := func(change func(*Report)) func([]*Report) {
		return func(all []*Report) {
			for _, r := range all {
				change(r)
			}
		}
	}
	backups := func(i int, odd Backup) func([]*Report) {
		return func(all []*Report) {
			each(func(r *Report) { r.Backup = &Backup{Newest: now, LogInterval: s} })(all)
			all[i].Backup = &odd
		}
	}
	for _, test := range []struct {
		name   string
		change func(r []*Report)
		want   string // the findings, each as severity, check and members
		text   string // a part of the first problem
	}{
		{"healthy", func([]*Report) {}, "", ""},
		{"one fsync was slow", func(r []*Report) { r[1].Fsync.Mean = 300 * ms }, "", ""},
		{"all disks take 20 ms", each(func(r *Report) { r.Fsync = steady(20 * ms) }), "", ""},
		{"one disk takes 20 ms", func(r []*Report) { r[1].Fsync = steady(20 * ms) }, "warning slow-disk n2", "20 ms"},
		{"a cause precedes its effect", func(r []*Report) { r[1].Fsync, r[1].Applied = steady(s), 5 },
			"warning slow-disk n2, warning lagging-member n2", ""},
		{"a failed handshake", func(r []*Report) { r[1].Restart = &Restart{Handshakes: []Handshake{{1, "x", false}}} },
			"warning certificate n2", "TLS"},
		{"a lost handshake", func(r []*Report) { r[1].Restart = &Restart{Handshakes: []Handshake{{1, "x", true}}} },
			"warning certificate n2", "do not complete"},
		{"with a removed peer", func(r []*Report) { r[1].Restart = &Restart{Handshakes: []Handshake{{9, "x", true}}} },
			"", ""},
		{"files that hang", func(r []*Report) { r[1].Restart = &Restart{Unfinished: true} },
			"warning settings n2", "could not be read"},
		{"settings", func(r []*Report) { r[1].Restart = &Restart{Error: "x", Ambiguous: []string{"3M"}} },
			"warning settings n2, warning settings n2", "would fail"},
		{"auto-replace works", each(func(r *Report) { r.AutoReplace = &AutoReplace{Works: true} }), "", ""},
		{"auto-replace is unchecked", each(func(r *Report) { r.AutoReplace = &AutoReplace{Cause: "x"} }), "", ""},
		{"no login", func(r []*Report) { r[1].AutoReplace = &AutoReplace{Missing: condition.NoLogin} },
			"warning auto-replace n2", "no valid login"},
		{"few inodes", func(r []*Report) { r[1].Disk.Inodes = Inodes{"/", 1000, 99} }, "warning space n2", "inodes"},
		{"no inodes", func(r []*Report) { r[1].Disk.Inodes = Inodes{"/", 100, 15} }, "critical space n2", "inodes"},
		{"1% of many inodes", func(r []*Report) { r[1].Disk.Inodes = Inodes{"/", 1e7, 1e5} }, "", ""},
		{"entries in flight", func(r []*Report) { r[1].Applied = 800 }, "", ""},
		{"slow apply", func(r []*Report) { r[1].Applied = 799 }, "warning lagging-member n2", "applies entries"},
		{"a snapshot", func(r []*Report) { r[1].Applied, r[0].Peers[0].Snapshot = 5, true },
			"warning lagging-member n2", "snapshot"},
		{"one slow link", func(r []*Report) { r[1].Peers[1].RTT = steady(500 * ms) },
			"warning slow-network n2 n3", "between n2 and n3"},
		{"a tuned WAN", each(func(r *Report) { r.Peers[0].RTT, r.Heartbeat = steady(500*ms), 2*s }), "", ""},
		{"three regions", each(func(r *Report) { r.Peers[0].RTT, r.Peers[1].RTT = steady(60*ms), steady(300*ms) }),
			"", ""},
		{"a lossy link", func(r []*Report) { r[1].Peers[1].RTT = Latency{s, 20, 90 * ms, 40 * ms, 400 * ms, 0} },
			"warning slow-network n2 n3", ""},
		{"a leader that is slightly further", func(r []*Report) {
			r[0].Peers[0].RTT, r[0].Peers[1].RTT, r[1].Peers[1].RTT = steady(52*ms), steady(52*ms), steady(48*ms)
		}, "", ""},
		{"a distant leader", func(r []*Report) { r[0].Peers[0].RTT, r[0].Peers[1].RTT = steady(60*ms), steady(70*ms) },
			"notice slow-network n1", "far from"},
		{"a rolling restart", func(r []*Report) { r[0].Elections = electionsAt(true, 3*m, 2*m, m, s) }, "", ""},
		{"endless transfers", func(r []*Report) { r[0].Elections = electionsAt(true, 7*s, 6*s, 5*s, 4*s, 3*s, 2*s, s) },
			"warning frequent-elections", "7 times in the last 7.0 s, mostly by transfers"},
		{"requested transfers", func(r []*Report) {
			r[0].Elections = electionsAt(true, 7*s, 6*s, 5*s, 4*s, 3*s, 2*s, s)
			for _, e := range r[0].Elections { // a replica does not see that they are transfers
				r[1].Elections = append(r[1].Elections, Election{At: e.At, Leader: 1, Term: e.Term, Requested: true})
			}
		}, "", ""},
		{"all members see two elections", each(func(r *Report) { r.Elections = electionsAt(false, m, s) }), "", ""},
		{"elections are over", func(r []*Report) { r[2].Elections = electionsAt(false, 190*s, 185*s, 3*m) },
			"notice frequent-elections", ""},
		{"elections every three minutes", func(r []*Report) { r[2].Elections = electionsAt(false, 8*m, 5*m, 2*m) },
			"warning frequent-elections", ""},
		{"a burst of writes", func(r []*Report) { r[0].Disk.Growth = []Trend{{m, 1e7}} }, "", ""},
		{"steady growth", func(r []*Report) { r[0].Disk.Growth = []Trend{{6 * h, 1e6}} },
			"warning space n1", "full in about 28 hours"},
		{"one quota for all", each(func(r *Report) { r.Store.Quota = 1.2e6 }), "warning space n1 n2 n3", "83%"},
		{"a day without compaction", func(r []*Report) { r[0].Store.Revision, r[0].Store.OldBytes = 2e5, 9e5 },
			"warning no-compaction", ""},
		{"a client compacts", func(r []*Report) {
			r[0].Store.Revision, r[0].Store.OldBytes, r[0].Store.Compacts = 2e5, 9e5, true
		}, "", ""},
		{"equal JWT keys beside an older member", func(r []*Report) { withKeys(r, "aa", "aa") }, "", ""},
		{"another JWT key", func(r []*Report) { withKeys(r, "aab", "bbb") }, "warning mixed-settings n3", "JWT keys"},
		{"a changed JWT key", func(r []*Report) { withKeys(r, "aaa", "aba") }, "warning mixed-settings n2", "restart"},
		{"a setting that the leader lacks", func(r []*Report) {
			r[1].Settings, r[2].Settings = map[string]string{"x": "1"}, map[string]string{"x": "2"}
		}, "warning mixed-settings n3", "--x"},
		{"a file that one member has changed", each(func(r *Report) {
			r.Settings = map[string]string{"x": "0"}
			r.Restart = &Restart{Settings: map[string]string{"x": (r.ID / 3).String()}}
		}), "warning mixed-settings n3", "After a restart"},
		{"a file that all members have changed", each(func(r *Report) {
			r.Settings, r.Restart = map[string]string{"x": "0"}, &Restart{Settings: map[string]string{"x": "1"}}
		}), "", ""},
		{"only new connections fail", func(r []*Report) {
			r[1].Restart = &Restart{Dials: []Handshake{{Peer: 1}, {Peer: 3, Error: "refused", Inconclusive: true}}}
		}, "warning partition n2", "New connections"},
		{"a current backup", each(func(r *Report) { r.Backup = &Backup{Newest: now, LastFull: now, Interval: h} }),
			"", ""},
		{"two paths to one archive", func(r []*Report) {
			for i, url := range []string{"file:///a", "file:///a", "file:///b"} {
				r[i].Backup = &Backup{URL: url, History: "h", Newest: now}
			}
		}, "", ""},
		{"two archives", func(r []*Report) {
			for i, name := range []string{"a", "a", "b"} {
				r[i].Backup = &Backup{URL: "file:///" + name, History: name, Newest: now}
			}
		}, "warning backup n3", "does not see the backups"},
		{"a member that has not found its history yet", func(r []*Report) {
			r[0].Backup = &Backup{Newest: now, LastFull: now.Add(-m)}
			r[1].Backup, r[2].Backup, r[2].Behind = r[0].Backup, &Backup{}, "x"
		}, "warning lagging-member n3", ""},
		{"an old backup", each(func(r *Report) { r.Backup = &Backup{Newest: now.Add(-6 * m)} }),
			"warning backup", "last 6 minutes"},
		{"a backup that hangs", backups(0, Backup{Newest: now.Add(-25 * s), LogInterval: s, Overdue: true}),
			"warning backup", "last 25 s"},
		{"a long log interval", backups(0, Backup{Newest: now.Add(-9 * m), LogInterval: h}), "", ""},
		{"a long first backup", backups(0, Backup{LogInterval: s, Checking: true}), "notice backup", ""},
		{"a new leader's view", backups(0, Backup{
			Newest: now.Add(-m), LastFull: now.Add(-3 * m), Interval: m, LogInterval: s,
			Checking: true,
		}), "notice backup", ""},
		{"a follower that cannot write", backups(2, Backup{Newest: now, Error: "denied"}),
			"warning backup n3", "would stop if it became the leader"},
		{"a follower's first trial", func(r []*Report) {
			backups(2, Backup{Newest: now, LastFull: now, Checking: true})(r)
			r[0].Backup.LastFull = now.Add(-m)
		}, "warning backup n3", "not known yet"},
		{"a follower that has just started", func(r []*Report) {
			backups(2, Backup{Newest: now, LastFull: now, Checking: true})(r)
			r[0].Backup.LastFull, r[2].Started = now.Add(-m), now
		}, "notice backup n3", "not known yet"},
		{"a follower that has yet to find the first backup", func(r []*Report) {
			backups(2, Backup{Checking: true})(r)
			r[0].Backup.LastFull = now
		}, "notice backup n3", "not known yet"},
		{"no backup ever", each(func(r *Report) { r.Backup = &Backup{} }), "warning backup", "last 2 days"},
		{"an overdue full backup", each(func(r *Report) {
			r.Backup = &Backup{Newest: now, LastFull: now.Add(-3 * h), Interval: h}
		}), "warning backup", "3 hours old"},
		{"the only client", each(func(r *Report) {
			r.Load = Load{Requests: 9e3}
			r.Clients = []Client{{Name: "a", Load: r.Load}}
		}), "", ""},
		{"large reads", func(r []*Report) {
			r[0].Load = Load{Requests: 90, Bytes: 5e7}
			r[0].Clients = []Client{{Name: "a", Load: Load{Requests: 2, Bytes: 4.9e7}}}
		}, "warning heavy-client", "98% of all traffic"},
		{"sorted ranges", func(r []*Report) {
			r[0].Load = Load{Requests: 90, ScannedKeys: 1e6}
			r[0].Clients = []Client{{Name: "a", Load: Load{Requests: 2, ScannedKeys: 9e5}, Prefix: "/jobs/"}}
		}, "warning heavy-client", "90% of all scans"},
		{"leaked streams", func(r []*Report) {
			r[1].Shortages = []Shortage{{Resource: "streams", Refused: 3, Holder: "a", Held: 1e8, Total: 1e8}}
		}, "warning refused-calls n2", "The client a held the most"},
		{"leaked leases", func(r []*Report) {
			r[0].Shares = []Share{{Resource: "leases", Used: 8e7, Limit: 1e8, Count: 2e5}}
			r[1].Shares = []Share{{Resource: "leases", Used: 8e7, Limit: 8e7, Count: 2e5, Holder: "a", Held: 7e7}}
		}, "warning memory-share n2", "The client a holds the most"},
		{"too many users", func(r []*Report) {
			r[1].Shares = []Share{{Resource: "users", Used: 9e7, Limit: 8e7}}
		}, "warning memory-share n2", "users, roles and permissions take"},
		{"one call that was too large, minutes ago", func(r []*Report) {
			r[1].Shortages = []Shortage{{Resource: "memory-of-one-call", Refused: 1, Age: 2 * m, Holder: "a"}}
		}, "notice refused-calls n2", "The client a sent"},
		{"a large delete", each(func(r *Report) {
			r.OwnWork.AppliesLargeWrite = true
			delays := map[string]time.Duration{"store-write": 6 * s, "apply": 9 * s}
			r.Health = &Health{Stalled: "store-write", Delays: delays}
		}), "warning overloaded n1, warning overloaded n2, warning overloaded n3", "very many keys"},
		{"fsyncs that wait for the member's own goroutines", func(r []*Report) {
			r[0].OwnWork.CPU = 0.95
			r[0].Fsync.Unfinished = s
			r[0].Clients = []Client{{Name: "10.0.0.9"}}
		}, "warning overloaded n1", "95% of its CPUs"},
		{"a stalled disk of a busy member", func(r []*Report) {
			r[0].OwnWork = OwnWork{CPU: 0.95, AppliesLargeWrite: true}
			r[0].Fsync.Unfinished = 6 * s
		}, "warning slow-disk n1", "stalled"},
		{"a busy member that keeps up", each(func(r *Report) { r.OwnWork.CPU = 0.95 }), "", ""},
		{"an expired certificate", func(r []*Report) {
			r[2].Certificates, r[1].Version = []Certificate{{"peer", "CN=n3", now.Add(-s), true}}, "0.4.0"
		}, "critical certificate n3, warning mixed-versions n2", "has expired"},
		{"a repair", func(r []*Report) { r[1].Repair, r[1].Applied = "bad block", 0 }, "warning corruption n2", ""},
		{"a repair without a source", func(r []*Report) { r[0].Repair, r[1].Behind, r[2].Behind = "bad", "x", "x" },
			"critical corruption n1, warning lagging-member n2, warning lagging-member n3", ""},
		{"a finished repair", func(r []*Report) { r[1].Repaired = []time.Time{now} }, "notice corruption n2", ""},
		{"a resumed member", func(r []*Report) { r[1].Resumed = now }, "notice reverted-disk n2", "older copy"},
		{"a resuming member", func(r []*Report) { r[1].Resuming = true }, "warning reverted-disk n2", "older copy"},
		{"a revert of all members", each(func(r *Report) { r.Backup, r.BackupRevert = &Backup{Newest: now}, now }),
			"notice reverted-disk", "older copies"},
		{"a stopped node", func(r []*Report) { r[1].Stopped = "I/O error" }, "warning member-down n2", "I/O error"},
		{"blocked log output", func(r []*Report) { r[1].LogBlocked = 5 * s }, "warning member-error n2", "log output"},
		{"a stale view of a replaced member", func(r []*Report) { r[1].Members[2].Incarnation = 55 }, "", ""},
		{"a copy of a data directory", func(r []*Report) { *r[2] = *r[1]; r[2].Started = now.Add(-s) },
			"critical split-cluster n1 n2 n2, warning member-down n3", "share a cluster ID"},
	} {
		reports := healthy()
		test.change(reports)
		d := Diagnose(surveyOf(reports), Options{})
		var got []string
		for _, f := range d.Findings {
			got = append(got, strings.Join(append([]string{string(f.Severity), f.Check}, f.Members...), " "))
			if len(f.Evidence) == 0 || f.Advice == "" || len(f.Commands) == 0 {
				t.Errorf("%s: incomplete: %+v", test.name, f)
			}
		}
		if strings.Join(got, ", ") != test.want || len(got) > 0 && !strings.Contains(d.Findings[0].Problem, test.text) {
			t.Errorf("%s: %+v", test.name, d.Findings)
		}
		if want := test.want == "" || strings.HasPrefix(test.want, "notice"); d.Healthy != want ||
			strings.Contains(d.Summary, "healthy") != want {
			t.Errorf("%s: healthy is %v: %s", test.name, d.Healthy, d.Summary)
		}
	}
}

// TestRevertPointsToArchive: the advice lists the backups once, whether or not the leader has detected the revert.
func TestRevertPointsToArchive(t *testing.T) {
	for _, detected := range []time.Time{{}, now} {
		reports := healthy()
		for _, r := range reports {
			r.Backup = &Backup{Newest: now}
		}
		reports[0].BackupRevert, reports[1].Resumed = detected, now
		var commands []string
		for _, f := range Diagnose(surveyOf(reports), Options{}).Findings {
			commands = append(commands, f.Commands...)
		}
		if strings.Count(strings.Join(commands, "\n"), "balsa backup list") != 1 {
			t.Errorf("detected at %v: %q", detected, commands)
		}
	}
}

// TestCauses: a cause is named only if the reports establish it, also to a client that cannot log in.
func TestCauses(t *testing.T) {
	leaderless := func(all []*Report) []*Report {
		for _, r := range all {
			r.Leader = 0
		}
		return all
	}
	for name, test := range map[string]struct {
		reports func([]*Report) []*Report
		failure Failure // of the members without a report
		want    string
	}{
		"an isolated member": {func(r []*Report) []*Report { return leaderless(r[2:]) }, "", "no quorum for n3"},
		"a lost quorum":      {func(r []*Report) []*Report { return leaderless(r[2:]) }, Refused, "is no quorum:"},
		"an election beside a broken link": {func(r []*Report) []*Report {
			r[0].Peers[0].Down = true
			return leaderless(r)
		}, "", "although a quorum of the voters is running"},
		"a joint configuration": {func(r []*Report) []*Report {
			r[0].Pending, r[1].Pending = "n3 is not heard", "n3 is not heard"
			return leaderless(r[:2])
		}, Refused, "needs a quorum of the old voters too"},
		"lost logs": {func(r []*Report) []*Report {
			r[0].Repair, r[1].Repair = "bad record", "bad record"
			return leaderless(r)
		}, "", "have lost a part of their log"},
		"a lost log beside a resumed member": {func(r []*Report) []*Report {
			r[0].Repair, r[1].Resuming = "bad record", true
			return leaderless(r)
		}, "", "have lost a part of their log"},
		"a diverged member": {func(r []*Report) []*Report {
			r[0].Peers[1] = Peer{ID: 3, Down: true, Condition: condition.Diverged}
			return r[:2]
		}, Refused, "n3 has stopped, because its state has diverged"},
		"a rejected handshake": {func(r []*Report) []*Report {
			r[0].Peers[1] = Peer{ID: 3, Down: true, Rejected: true}
			return r
		}, "", "the handshake is rejected"},
	} {
		reports := test.reports(healthy())
		for _, s := range []Survey{surveyOf(reports), surveyOf(reports).QuorumOnly()} {
			for id := ID(1); id <= 3; id++ {
				if !slices.ContainsFunc(reports, func(r *Report) bool { return r.ID == id }) {
					failed := Observation{ID: id, Endpoint: id.String(), Error: "failed", Failure: test.failure}
					s.Observations = append(s.Observations, failed)
				}
			}
			if f := Diagnose(s, Options{}).Findings; len(f) == 0 || !strings.Contains(f[0].Problem, test.want) {
				t.Errorf("%s: %+v", name, f)
			}
		}
	}
}

// TestEvidenceOfRejection: the advice refers to an error, so the evidence starts with it, or says where it is.
func TestEvidenceOfRejection(t *testing.T) {
	r := healthy()
	r[0].Peers[1] = Peer{ID: 3, Down: true, Error: "connection refused"} // from before n3 has restarted
	r[1].Peers[1] = Peer{ID: 3, Down: true, Error: "unknown authority", Rejected: true}
	for want, s := range map[string]Survey{"unknown authority": surveyOf(r), "log": surveyOf(r).QuorumOnly()} {
		f := Diagnose(s, Options{}).Findings[0]
		if !regexp.MustCompile("^n2 cannot reach n3: .*"+want).MatchString(f.Evidence[0]) ||
			!strings.HasSuffix(f.Commands[0], "n2") {
			t.Errorf("%+v", f)
		}
	}
}

// TestFailedEndpoints: a finding claims no more than how far the query of n3's endpoint has come.
func TestFailedEndpoints(t *testing.T) {
	for _, test := range []struct {
		reports int // of n1, n2 and n3, in that order
		id      ID  // zero if no member is known to have the endpoint
		failure Failure
		want    string
	}{
		{3, 3, Refused, `^endpoint: .*URL does not work[^\n]*$`},
		{3, 3, BadTLS, `^endpoint: .*TLS handshake[^\n]*$`},
		{3, 3, Connected, `^endpoint: .*accepts connections[^\n]*$`},
		{3, 3, Learner, `^$`},
		{3, 3, Throttled, `^endpoint: .*too many requests[^\n]*$`},
		{2, 3, Denied, `^login: .*\nmember-down: [^\n]*$`},
		{2, 3, Etcd, `^migration: The migration may be incomplete.*\nmember-down: .*One more failure[^\n]*$`},
		{1, 0, Etcd, `^migration: The migration may be incomplete.*\nno-quorum: [^\n]*$`},
		{0, 0, Etcd, `^endpoint: .*accepts connections[^\n]*$`},
		{0, 0, Learner, `^endpoint: .*accepts connections[^\n]*$`},
		{0, 0, Throttled, `^endpoint: .*too many requests[^\n]*$`},
		{0, 0, BadTLS, `^endpoint: No endpoint responds.$`},
	} {
		s := surveyOf(healthy()[:test.reports])
		s.Observations = append(s.Observations,
			Observation{ID: test.id, Endpoint: "n3:2379", Error: "failed", Failure: test.failure})
		var got []string
		for _, f := range Diagnose(s, Options{}).Findings {
			got = append(got, f.Check+": "+f.Problem)
		}
		if !regexp.MustCompile(test.want).MatchString(strings.Join(got, "\n")) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// TestNoPromiseWithoutLeader: the only member without a repair may be stale, and the quorum is lost already.
func TestNoPromiseWithoutLeader(t *testing.T) {
	r := healthy()[:2]
	r[0].Leader, r[1].Leader, r[1].Repair = 0, 0, "bad record"
	got := fmt.Sprint(Diagnose(surveyOf(r), Options{}).Findings)
	if !strings.Contains(got, "needs repair") || !strings.Contains(got, "n3 is unreachable") ||
		strings.Contains(got, "It repairs itself") || strings.Contains(got, "One more failure") {
		t.Error(got)
	}
}

// TestSplitByHandshake: n3 lists no data directories, so only the handshakes show which cluster it belongs to.
func TestSplitByHandshake(t *testing.T) {
	for isMutual, want := range map[bool]int{true: 2, false: 1} {
		r := healthy()
		r[2].Members = nil
		for i := range 2 {
			r[i].Peers[1], r[2].Peers[i].Down = Peer{ID: 3, Down: true, Condition: condition.SecondCluster}, isMutual
		}
		if got := len(surveyOf(r).histories()); got != want {
			t.Errorf("mutual rejection: %v: got %d clusters, want %d", isMutual, got, want)
		}
	}
}

// TestCorruptLeader: n1 can repair itself only from n2, which lags, or from n3, which is down.
func TestCorruptLeader(t *testing.T) {
	const promise, replace, compare, cause = "It repairs itself", "members replace", "recover", "it needs a snapshot"
	for first, want := range map[uint64][]string{501: {promise}, 502: {compare, cause}, 0: {compare}} {
		r := healthy()[:2]
		r[0].Repair, r[0].First, r[0].Peers[1].Down = "bad block", first, true
		r[1].Durable, r[1].Applied = 500, 500
		got := fmt.Sprint(Diagnose(surveyOf(r), Options{}).Findings)
		for _, text := range []string{promise, replace, compare, cause} {
			if wanted := slices.Contains(want, text); strings.Contains(got, text) != wanted {
				t.Errorf("first index %d: %q is wanted: %v, but got %s", first, text, wanted, got)
			}
		}
		got = fmt.Sprint(Diagnose(surveyOf(r).QuorumOnly(), Options{}).Findings)
		if strings.Contains(got, promise) || strings.Contains(got, replace) || !strings.Contains(got, compare) {
			t.Errorf("first index %d, without a login: %s", first, got)
		}
	}
}

func TestTrends(t *testing.T) {
	for name, test := range map[string]struct {
		at    func(second int64) int64
		grows bool
	}{
		"steady":  {func(s int64) int64 { return 100 * s }, true},
		"a jump":  {func(s int64) int64 { return s / 117 * 1e9 }, false},
		"stopped": {func(s int64) int64 { return 100 * min(s, 60) }, false},
		"freed":   {func(s int64) int64 { return 100 * (s % 119) }, false},
	} {
		var points []Point
		for s := int64(0); s <= 120; s += 2 {
			points = append(points, Point{now.Add(time.Duration(s) * time.Second), test.at(s)})
		}
		_, left, ok := forecast(Trends(points), 60_000)
		if ok != test.grows || ok && left != 10*time.Minute {
			t.Errorf("%s: %v, %v", name, left, ok)
		}
	}
}

// TestRedaction: the redacted surveys lack what their readers may not see, and leave the cached original unchanged.
func TestRedaction(t *testing.T) {
	reports := healthy()
	reports[0].Clients = []Client{{Name: "alice at 10.0.0.9"}}
	reports[0].Members[1].PeerURLs = []string{"http://10.0.0.2"}
	reports[0].Peers[0].Error, reports[0].Pending = "dial 10.0.0.2", "10.0.0.2 is not heard"
	s := surveyOf(reports)
	s.Observations[2] = Observation{ID: 3, Error: "dial 10.0.0.3"}
	has := func(s Survey, text string) bool {
		data, _ := json.Marshal(s)
		return strings.Contains(string(data), text)
	}
	if has(s.WithoutClients(), "alice") || has(s.QuorumOnly(), "10.0.0") || !has(s, "alice") || !has(s, "10.0.0.2") {
		t.Errorf("%+v", s)
	}
}

// TestEveryCheckIsDocumented: each check has a section in DocsPage, and doctor.md has the table of those sections.
// With -update the test rewrites that table.
func TestEveryCheckIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../" + DocsPage)
	if err != nil {
		t.Fatal(err)
	}
	type section struct{ title, text string }
	sections, punctuation := map[string]section{}, regexp.MustCompile(`[^a-z -]`)
	for part := range strings.SplitSeq(string(page), "\n## ") {
		title, text, _ := strings.Cut(part, "\n")
		anchor := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
		sections[anchor] = section{title, text}
	}
	var table strings.Builder
	table.WriteString("| Check | Finds |\n|---|---|\n")
	for _, c := range Checks {
		s := sections[c.Section]
		if !strings.Contains(s.text, "`"+c.Name+"`") {
			t.Errorf("%s needs the section %s, which must name the check %s", DocsPage, c.Section, c.Name)
		}
		fmt.Fprintf(&table, "| `%s` | [%s](%s#%s) |\n", c.Name, s.title, path.Base(DocsPage), c.Section)
	}
	script.Generated(t, "../../docs/operate/doctor.md",
		"go test ./internal/diagnosis -run TestEveryCheckIsDocumented -update", table.String())
}

// FuzzDiagnose: surveys come from the network, and from other releases.
func FuzzDiagnose(f *testing.F) {
	reports := healthy()
	reports[1].Alarms, reports[2].Backup = []Alarm{{2, "NOSPACE"}}, &Backup{Error: "x"}
	reports[0].Elections, reports[0].Peers[0].Down = electionsAt(false, 3, 2, 1), true
	seed, _ := json.Marshal(surveyOf(reports))
	f.Add(seed)
	f.Add([]byte(`{"observations":[{"endpoint":"a","report":{"id":"1","leader":"1","store":{"oldBytes":600000000}}}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var s Survey
		if json.Unmarshal(data, &s) != nil {
			return
		}
		for _, s := range []Survey{s, NewSurvey(s.Observations), s.QuorumOnly()} {
			if d := Diagnose(s, Options{}); d.Healthy && d.Cluster.Leader == "" {
				t.Errorf("healthy without a leader: %+v", d)
			}
		}
	})
}

func TestNotChecked(t *testing.T) {
	all := healthy()
	if got := Diagnose(surveyOf(all), Options{}).NotChecked; got != nil {
		t.Errorf("with all reports: %v", got)
	}
	all[1].Partial = true
	all[2].StartedAs = ""
	for _, test := range []struct {
		survey Survey
		want   string
	}{
		{surveyOf(all[:2]), `of n3 no response.* of n2 etcd and older releases.*{insecure --ignore}`},
		{surveyOf(all[:1]).QuorumOnly(), `of n2 and n3 no response.* of n1 .*log in.*changes there is no leader`},
		{surveyOf(all), `parts of .* of n3 releases before 0.7.0`},
		{Survey{}, `no member has sent a report`},
	} {
		got := fmt.Sprint(Diagnose(test.survey, Options{Ignore: []string{"insecure"}}).NotChecked)
		if !regexp.MustCompile(test.want).MatchString(got) {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
