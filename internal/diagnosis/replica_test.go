package diagnosis

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// withTwoReplicas adds n4 and n5 to the healthy voters. They are the leader's peers 2 and 3.
func withTwoReplicas() []*Report {
	all := append(healthy(), healthy()[1:]...)
	for i, r := range all {
		r.ID, r.Name, r.Members, r.Peers = ID(i+1), fmt.Sprint("n", i+1), nil, nil
		for id := ID(1); id <= 5; id++ {
			r.Members = append(r.Members,
				Member{ID: id, Name: "n" + id.String(), Incarnation: 100 + id, Learner: id > 3, Replica: id > 3})
			if id != r.ID {
				r.Peers = append(r.Peers, Peer{ID: id, LastContact: now, RTT: steady(time.Millisecond)})
			}
		}
	}
	all[0].Peers[2].Unstored, all[0].Peers[3].Unstored = &Lag{}, &Lag{}
	all[3].Unapplied, all[4].Unapplied = &Lag{}, &Lag{}
	return all
}

func changeLinksBetweenSites(all []*Report, change func(*Peer)) {
	for _, r := range all {
		for i, p := range r.Peers {
			if r.ID > 3 != (p.ID > 3) {
				change(&r.Peers[i])
			}
		}
	}
}

func cutOffReplicas(r []*Report) {
	changeLinksBetweenSites(r, func(p *Peer) { p.Down, p.LastContact = true, now.Add(-time.Minute) })
	r[3].Leader, r[4].Leader = 0, 0
}

// overQuota is still growing.
var overQuota = Store{Bytes: 1260, Quota: 100, Growth: []Trend{{BytesPerSecond: 1, Span: time.Hour}}}

func TestNoForecastBeyondTheQuota(t *testing.T) {
	reports := healthy()
	reports[1].Store = overQuota
	f := Diagnose(surveyOf(reports), Options{}).Findings[0]
	if !strings.Contains(f.Problem, "uses 1260%") {
		t.Error(f.Problem)
	}
}

func TestSuspendedReplica(t *testing.T) {
	reports := withTwoReplicas()
	s := surveyOf(reports[:4])
	s.Observations = append(s.Observations,
		Observation{ID: 5, Endpoint: "n5", Error: "x", Condition: condition.DiskFull})
	f := Diagnose(s, Options{}).Findings[0]
	if f.Check != "space" || !strings.Contains(f.Advice, "--auto-replace") {
		t.Errorf("%s: %s", f.Check, f.Advice)
	}
}

func TestReplicaFindings(t *testing.T) {
	for name, test := range map[string]struct {
		change func(r []*Report)
		want   string
	}{
		"healthy": {func([]*Report) {}, `^$`},
		"distant": {func(r []*Report) {
			changeLinksBetweenSites(r, func(p *Peer) { p.RTT = steady(450 * time.Millisecond) })
		}, `^$`},
		"far from each other": {func(r []*Report) { r[3].Peers[3].RTT = steady(time.Second) }, `^$`},
		"faster disks": {func(r []*Report) {
			for _, voter := range r[:3] {
				voter.Fsync = steady(20 * time.Millisecond)
			}
		}, `^$`},
		"down": {func(r []*Report) { r[3].Stopped = "x" },
			`^member-down: .*does not depend on it.*Set --replica`},
		"a voter is down":  {func(r []*Report) { r[2].Stopped = "x" }, `One more failure would lose the quorum`},
		"lagging":          {func(r []*Report) { r[3].Applied = 5 }, `^lagging-member: .*does not depend on it`},
		"full":             {func(r []*Report) { r[3].Disk.Surplus = -1 }, `^space: .*n4 is almost full.*only n4`},
		"no inodes":        {func(r []*Report) { r[3].Disk.Inodes = Inodes{"/", 100, 0} }, `^space: `},
		"no repair source": {func(r []*Report) { r[3].Repair, r[3].First = "x", 2000 }, `^corruption: `},
		"expired": {func(r []*Report) { r[3].Certificates = []Certificate{{Soon: true}} },
			`^certificate: .*expired`},
		"over its quota": {func(r []*Report) { r[3].Store = overQuota }, `^space: .*n4 uses 1260%.*stops no writes`},
		"cut off":        {cutOffReplicas, `^partition: .*not the quorum`},
		"cut off from one voter": {func(r []*Report) { r[1].Peers[2].Down, r[1].Peers[3].Down = true, true },
			`between n2, n4 and n5`},
	} {
		reports, got := withTwoReplicas(), ""
		test.change(reports)
		for _, f := range Diagnose(surveyOf(reports), Options{}).Findings {
			got += fmt.Sprintln(f.Check+":", f.Problem, f.Advice)
			if f.Severity != Warning {
				t.Errorf("%s: %s is %s", name, f.Check, f.Severity)
			}
		}
		if !regexp.MustCompile("(?s)" + test.want).MatchString(got) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestReplicaLagAndTakeoverLoss(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(r []*Report)
		lag, loss string // the lag is that of n4
	}{
		"idle":        {func([]*Report) {}, "0 s", "nothing: n4"},
		"in flight":   {func(r []*Report) { r[0].Peers[2].Unstored.Entries = 1 }, "<1 s", "nothing: n5"},
		"not applied": {func(r []*Report) { r[3].Unapplied = &Lag{9, 7, false} }, "7 s", "nothing: n4"},
		"restarted":   {func(r []*Report) { r[3].Behind = "x" }, "unknown", "nothing: n4"},
		"corrupt":     {func(r []*Report) { r[3].Repair = "x" }, "unknown", "nothing: n5"},
		"the best is down": {func(r []*Report) { r[3].Stopped, r[0].Peers[3].Unstored = "x", &Lag{9, 7, false} },
			"0 s (unreachable)", "9 entries, or 7 s of writes: n5"},
		"all are down": {func(r []*Report) { r[3].Stopped, r[4].Stopped = "x", "x" }, "0 s (unreachable)", "unknown"},
		"a lower bound": {func(r []*Report) {
			r[0].Peers[2].Unstored, r[0].Peers[3].Unstored = &Lag{1, 3, true}, &Lag{9, 7, false}
		}, "at least 3 s", "9 entries"},
		"no leader": {func(r []*Report) { r[0].Leader = 0 }, "unknown (no leader)", "unknown"},
		"cut off":   {cutOffReplicas, "0 s (no voter for 60 s)", "nothing"},
		"a leader that reports no replicas": {func(r []*Report) {
			r[0].Peers[2].Unstored, r[0].Peers[3].Unstored = nil, nil
			r[0].Members[3].Replica, r[0].Members[4].Replica = false, false
		}, "unknown", "not measured"},
	} {
		reports := withTwoReplicas()
		test.change(reports)
		d := Diagnose(surveyOf(reports), Options{})
		if lag := d.Members[3].Replica.Summary; lag != test.lag || !strings.Contains(d.Takeover.Summary, test.loss) {
			t.Errorf("%s: %s; %s", name, lag, d.Takeover.Summary)
		}
	}
	if d := Diagnose(surveyOf(healthy()), Options{}); d.Takeover != nil {
		t.Errorf("without replicas: %+v", d.Takeover)
	}
}

func TestOnlyReplicasRespond(t *testing.T) {
	r := withTwoReplicas()
	cutOffReplicas(r)
	want := regexp.MustCompile(`(?s)2 of the 3 voters, and 0 respond.*no voter for at least 60 s.*merely be cut off.*` +
		`--dead n1,n2,n3 --keep-site`)
	for _, s := range []Survey{surveyOf(r[3:]), surveyOf(r[3:]).QuorumOnly()} {
		d := Diagnose(s, Options{})
		f := d.Findings[0]
		if got := fmt.Sprint(f.Problem, f.Evidence, f.Advice); !want.MatchString(got) || d.Takeover.Loss != nil {
			t.Errorf("%s; %+v", got, d.Takeover)
		}
	}
}

// TestFailedReplicasDoNotExplainALostQuorum: n3 alone responds, and the other voters may be running elsewhere.
func TestFailedReplicasDoNotExplainALostQuorum(t *testing.T) {
	for _, failed := range [][]Observation{
		{{ID: 4, Endpoint: "n4", Error: "x", Condition: condition.DiskFull}},
		{{Endpoint: "n4", Error: "x", Failure: Refused}, {Endpoint: "n5", Error: "x", Failure: Refused}},
	} {
		s := surveyOf(withTwoReplicas()[2:3])
		s.Observations = append(s.Observations, failed...)
		if advice := Diagnose(s, Options{}).Findings[0].Advice; !strings.Contains(advice, "may be running") {
			t.Errorf("%+v: %s", failed, advice)
		}
	}
}
