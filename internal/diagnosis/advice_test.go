package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// situation is the true state of a member, from which surveyIn derives what the doctor sees.
type situation string

const (
	inQuorum   situation = "follows the leader"
	unreported situation = "follows the leader, but its report has timed out"
	alarmed    situation = "follows the leader, and has the CORRUPT alarm"
	accusing   situation = "is outdated, and rejects the directories of the others"
	restored   situation = "runs in another cluster"
	crashed    situation = "is down"
	diverged             = situation(condition.Diverged)
	reverted             = situation(condition.Reverted)
	migrating            = situation(condition.Migrating)
	unlisted             = situation(condition.Unlisted)
)

var situations = []situation{
	inQuorum, unreported, alarmed, accusing, restored, crashed, diverged, reverted, migrating, unlisted,
}

func (s situation) isSound() bool    { return s == inQuorum || s == unreported }
func (s situation) replicates() bool { return s.isSound() || s == alarmed }

func countOf(all []situation, is func(situation) bool) (n uint64) {
	for _, s := range all {
		n += count(is(s))
	}
	return n
}

// surveyIn returns a survey of three voters.
func surveyIn(all ...situation) (survey Survey) {
	for i, r := range healthy() {
		r.Leader = 0
		if all[i].replicates() && countOf(all, situation.replicates) >= 2 {
			r.Leader = ID(slices.IndexFunc(all, situation.replicates) + 1)
		}
		for j, s := range all {
			if s == alarmed {
				r.Alarms = append(r.Alarms, Alarm{ID(j + 1), "CORRUPT"})
			}
		}
		for j, p := range r.Peers {
			r.Peers[j].Down = !all[i].replicates() || !all[p.ID-1].replicates()
			if all[i] == accusing {
				r.Peers[j].Condition = condition.OtherDirectory
			}
		}
		o := Observation{ID: r.ID, Endpoint: r.Name, Error: "failed"}
		switch all[i] {
		case restored:
			r.Cluster++
			o.Report, o.Error = r, ""
		case inQuorum, alarmed, accusing:
			o.Report, o.Error = r, ""
		case crashed:
			o.Failure = Refused
		case diverged, reverted, migrating, unlisted:
			o.Condition = condition.Kind(all[i])
		}
		survey.Observations = append(survey.Observations, o)
	}
	return survey
}

// TestAdviceKeepsTheQuorum: in every combination, a member is given up only if it is faulty and the others are sound.
func TestAdviceKeepsTheQuorum(t *testing.T) {
	long.Sweep(t)
	n := len(situations)
	for i := range n * n * n {
		all := []situation{situations[i%n], situations[i/n%n], situations[i/n/n]}
		text := fmt.Sprint(Diagnose(surveyIn(all...), Options{}).Findings)
		for j, s := range all {
			givesUp := slices.ContainsFunc([]string{"members replace %d", "members remove %d", "Stop n%d"},
				func(format string) bool { return strings.Contains(text, sprintf(format, j+1)) })
			isSafe := !s.isSound() && s != restored && countOf(all, situation.isSound) == 2
			isDue := isSafe && s != accusing && !slices.Contains(all, unreported)
			if givesUp && !isSafe || isDue && !givesUp {
				t.Fatalf("%q: giving up n%d is advised: %v\n%s", all, j+1, givesUp, text)
			}
		}
	}
}

func TestPresence(t *testing.T) {
	withPeer := func(p Peer) Survey {
		s := surveyIn(inQuorum, inQuorum, crashed)
		s.Observations[1].Report.Peers[1] = p
		return s
	}
	for name, test := range map[string]struct {
		survey Survey
		want   Presence
	}{
		"it follows":                {surveyIn(inQuorum, inQuorum, inQuorum), Serving},
		"it has no leader":          {surveyIn(inQuorum, inQuorum, accusing), Heard},
		"a follower hears it":       {withPeer(Peer{ID: 3, LastContact: now}), Heard},
		"a follower has no opinion": {withPeer(Peer{ID: 3}), Unknown},
		"it is down":                {surveyIn(inQuorum, inQuorum, crashed), Silent},
		"the others need it":        {surveyIn(inQuorum, crashed, crashed), Unknown},
		"nobody reports":            {Survey{}, Unknown},
	} {
		if got := test.survey.Presence(3); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

// TestAdviceWithoutReports: if all servers wait, the doctor knows no member. Its advice must still lead to a cluster,
// even if a voter that they wait for is gone.
func TestAdviceWithoutReports(t *testing.T) {
	for kind := range problems {
		command := `"balsa recover plan"`
		switch kind {
		case condition.Restarting, condition.OtherDirectory, condition.SecondCluster: // it waits for no other member
			continue
		case condition.NoLogin, condition.NoClientCert, condition.NoPeer: // its settings are the cause
			continue
		case condition.Restoring, condition.Archived: // it has no data to recover
			command = `"balsa backup restore"`
		}
		waiting := Observation{Endpoint: "a", Error: "waiting", Condition: kind}
		gone := Observation{Endpoint: "b", Error: "refused", Failure: Refused}
		found := Diagnose(Survey{Observations: []Observation{waiting, gone}}, Options{}).Findings
		i := slices.IndexFunc(found, func(f Finding) bool { return strings.Contains(f.Problem, problems[kind]) })
		if i < 0 || strings.Count(found[i].Advice, command) != 1 {
			t.Errorf("%s: want one way to continue without b in\n%v", kind, found)
		}
	}
}

func TestAdviceTexts(t *testing.T) {
	sole := healthy()[0]
	sole.Members, sole.Peers, sole.Alarms = sole.Members[:1], nil, []Alarm{{1, "CORRUPT"}}
	secured := surveyIn(inQuorum, inQuorum, crashed)
	r := secured.Observations[0].Report
	r.Auth, r.Members[2].Name, r.Members[2].PeerURLs = true, "x\n  reboot", []string{"https://[::1]:1", "https://b:1"}
	certified := surveyIn(inQuorum, inQuorum, crashed)
	for _, o := range certified.Observations[:2] {
		o.Report.Auth, o.Report.Members[2].PeerURLs = true, []string{"https://b:1"}
		o.Report.Settings = map[string]string{"peer-trusted-ca-file": "a CA"}
	}
	exited := surveyIn(inQuorum, inQuorum, crashed)
	exited.Observations[0].Report.Peers[1] = Peer{ID: 3, LastContact: now, Error: "connection refused"}
	displaced := surveyIn(inQuorum, inQuorum, crashed)
	displaced.Observations[0].Report.Peers[1].Condition = condition.OtherMember
	twin := healthy()[2]
	twin.Leader, twin.Started = 0, now.Add(-time.Second)
	twins := surveyOf(healthy())
	twins.Observations = append(twins.Observations, surveyOf([]*Report{twin}).QuorumOnly().Observations[0])
	withOutsider := func(s Survey) Survey {
		s.Observations = append(s.Observations, Observation{Endpoint: "x", Error: "x", Condition: condition.Unlisted})
		return s
	}
	for _, test := range []struct {
		survey         Survey
		want, unwanted string
	}{
		{surveyOf([]*Report{sole}), "restore a backup", "members replace"},
		{secured, "\n  balsa members replace 3 'https://[::1]:1,https://b:1' --cacert=ca\n3. Start", "reboot"},
		{withOutsider(surveyIn(inQuorum, inQuorum, inQuorum)), "1. Stop x.", "members replace"},
		{withOutsider(surveyIn(inQuorum, crashed, crashed)), "Keep its data directory", "aside"},
		{withOutsider(surveyIn(inQuorum, inQuorum, restored)), "Keep its data directory", "aside"},
		{displaced, "it is another member", "Stop n3"},
		{displaced, "First check that each server has its own peer URL", "Stop n3"},
		{displaced, "members replace 3 PEER-URL", "systemctl restart"},
		{twins, "2 separate histories", "members replace"},
		{exited, "members replace 3", "Do not replace"},
		{secured, "without a peer certificate from a CA, also set BALSA_USER", "balsa server"},
		{certified, "Start it with its usual configuration", "BALSA_USER"},
		{surveyIn(restored, inQuorum, inQuorum), "Only the cluster of n2 and n3 has a quorum", "stop all members"},
		{surveyIn(inQuorum, inQuorum, accusing), "n3 is running, but", "another data directory"},
		{surveyIn(inQuorum, inQuorum, migrating), "etcdutl", "remaining etcd members"},
		{surveyIn(inQuorum, reverted, reverted), "older copy", "has lost its data"},
	} {
		got := fmt.Sprint(Diagnose(test.survey, Options{Flags: "--cacert=ca"}).Findings)
		if !strings.Contains(got, test.want) || strings.Contains(got, test.unwanted) {
			t.Errorf("want %q without %q in\n%s", test.want, test.unwanted, got)
		}
	}
}

func TestNotes(t *testing.T) {
	for want, change := range map[string]func(*Report){
		"two voters":           func(r *Report) { r.Members[2].Learner = true },
		"the same name":        func(r *Report) { r.Name = "n" },
		"no continuous backup": func(r *Report) { r.Backup = nil },
		"--unsafe-no-fsync":    func(r *Report) { r.Settings = map[string]string{"unsafe-no-fsync": "true"} },
		"working directory": func(r *Report) {
			if r.ID == r.Leader {
				r.Restart = &Restart{Risks: []string{"--backup-url b depends on the working directory"}}
			}
		},
	} {
		all := healthy()
		for _, r := range all {
			r.Backup = &Backup{Newest: now}
			change(r)
		}
		d := Diagnose(surveyOf(all), Options{})
		if !d.Healthy || len(d.Notes) != 1 || !strings.Contains(d.Notes[0], want) {
			t.Errorf("%s: %+v", want, d)
		}
	}
}
