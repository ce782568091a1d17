package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// forServers matches what an application's operator does not have.
var forServers = regexp.MustCompile(`systemctl|journalctl|etcd|curl|console|\bkeys?\b|revision|client URL|` +
	`balsa (recover|snapshot|backup|data|top|compact|version|endpoint|members replace)|` +
	`--(join|replica|initial|auto|backup|election|heartbeat|data-dir|unsafe|advertise|quota)`)

// TestAdviceForApplications combines every two faults that an application can report.
func TestAdviceForApplications(t *testing.T) {
	report := func(change func(*Report)) func(*Observation) {
		return func(o *Observation) {
			if o.Report != nil {
				change(o.Report)
			}
		}
	}
	peers := func(p Peer) func(*Observation) {
		return report(func(r *Report) {
			for i := range r.Peers {
				p.ID = r.Peers[i].ID
				r.Peers[i] = p
			}
		})
	}
	faults := []func(*Observation){
		func(*Observation) {},
		func(o *Observation) { o.Report, o.Error = nil, "x" },
		func(o *Observation) { *o = Observation{Endpoint: "e", Error: "x", Failure: Refused} },
		func(o *Observation) { *o = Observation{Endpoint: "e", Error: "x", Failure: Connected} },
		func(o *Observation) { *o = Observation{Endpoint: "e", Error: "x", Failure: Denied} },
		report(func(r *Report) { *r = Report{ID: r.ID, Partial: true, Errors: []string{"x"}} }),
		report(func(r *Report) { r.Stopped, r.Leader = "x", 0 }),
		report(func(r *Report) { r.Leader = 0 }),
		report(func(r *Report) { r.Leader, r.Term, r.Durable = 0, 0, 0 }),
		report(func(r *Report) { r.Leader, r.Condition, r.Waiting = 0, condition.Bootstrapping, "x" }),
		report(func(r *Report) { *r = Report{ID: 9, Condition: condition.Joining} }),
		report(func(r *Report) { r.Cluster++ }),
		report(func(r *Report) { r.Repair = "x" }),
		report(func(r *Report) { r.Divergence = "x" }),
		report(func(r *Report) { r.Pending = "x" }),
		report(func(r *Report) { r.Behind = "x" }),
		report(func(r *Report) { r.DiskTrouble = "x" }),
		report(func(r *Report) { r.Version += "x" }),
		report(func(r *Report) { r.Fsync.Unfinished = time.Minute }),
		report(func(r *Report) { r.Disk.Free, r.Disk.Surplus, r.Disk.Inodes = 1, -1, Inodes{"/", 9, 1} }),
		report(func(r *Report) { r.Elections = electionsAt(false, 3, 2, 1) }),
		report(func(r *Report) { r.Groups = &Groups{Total: 1, Faulty: []Group{{1, GroupStopped}}} }),
		report(func(r *Report) { r.Members = append(r.Members, Member{ID: 4}) }),
		report(func(r *Report) { r.Members = append(r.Members, Member{ID: 4, Learner: true, Unstarted: true}) }),
		peers(Peer{Down: true}),
		peers(Peer{Down: true, Rejected: true}),
		peers(Peer{Down: true, Condition: condition.Diverged}),
		peers(Peer{Down: true, Condition: condition.OtherMember}),
		peers(Peer{Down: true, Condition: condition.OtherDirectory}),
		peers(Peer{Down: true, Condition: condition.SecondCluster}),
	}
	found, texts := map[string]bool{}, map[string]bool{}
	for i := range len(faults) * len(faults) {
		for _, order := range [][3]int{{0, 1, 1}, {1, 0, 2}, {2, 0, 1}} { // which fault each member has; 2 is none
			s := surveyOf(healthy())
			s.Application = true
			for member, which := range order {
				s.Observations[member].Endpoint = "e" + s.Observations[member].ID.String()
				faults[[]int{i / len(faults), i % len(faults), 0}[which]](&s.Observations[member])
			}
			d := Diagnose(s, Options{})
			isInDoubt := func(o Observation) bool {
				return o.Report == nil || o.Report.Partial || o.Report.Stopped != "" || o.Report.Waiting != ""
			}
			if d.Healthy && slices.ContainsFunc(s.Observations, isInDoubt) {
				t.Fatalf("healthy in doubt: %+v", d)
			}
			for _, f := range d.Findings {
				found[f.Check] = true
				for _, text := range slices.Concat([]string{f.Problem, f.Advice}, f.Evidence, f.Commands, d.Notes) {
					texts[text] = true
				}
			}
			texts[fmt.Sprint(d.Summary, d.NotChecked)] = true
		}
	}
	for text := range texts {
		if word := forServers.FindString(text); word != "" {
			t.Errorf("%q is for servers: %s", word, text)
		}
	}
	for _, check := range Checks {
		if !found[check.Name] && !slices.Contains(serverChecks, check.Name) && check.Name != "clock-skew" {
			t.Errorf("no fault leads to %s: add one, or add the check to serverChecks", check.Name)
		}
	}
}

func TestSizesAndCounts(t *testing.T) {
	for got, want := range map[string]string{
		size(-1): "0 B", size(999): "999 B", size(1049): "1.0 kB", size(9_960_000): "10 MB", size(83e9): "83 GB",
		plural(999, "a", "b"): "999 b", plural(1234567, "a", "b"): "1,234,567 b", plural(-100, "a", "b"): "-100 b",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
