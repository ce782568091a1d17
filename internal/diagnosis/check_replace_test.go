package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

func TestAutoReplaceNamesOneStep(t *testing.T) {
	for missing, want := range map[condition.Kind]struct {
		action remedy.Action
		text   string
	}{
		condition.NoLogin:      {remedy.FixSettings, "BALSA_USER"},
		condition.NoClientCert: {remedy.FixCertificates, "--client-cert-file"},
		condition.NoPeer:       {remedy.UseJoin, "--join http://n1:1,http://n2:1 "},
		condition.Unlisted:     {remedy.FixSettings, "--initial-advertise-peer-urls"},
		condition.Invalid:      {remedy.FixSettings, "cluster settings"},
		"of a later release":   {remedy.FixSettings, "its settings"},
	} {
		all := healthy()
		for _, r := range all {
			for i, m := range r.Members {
				r.Members[i].ClientURLs = []string{"http://" + m.Name + ":1"}
			}
		}
		all[2].AutoReplace = &AutoReplace{Missing: missing, Cause: "the cause"}
		d := Diagnose(surveyOf(all), Options{})
		if d.Healthy || len(d.Findings) != 1 {
			t.Fatalf("%s: got %+v", missing, d)
		}
		f := d.Findings[0]
		if len(f.Remedy) != 2 || f.Remedy[0].Action != want.action || !strings.Contains(f.Advice, want.text) {
			t.Errorf("%s: got %+v", missing, f)
		}
	}
}

// TestUncheckedAutoReplace: the lack of a finding must not pass for a success.
func TestUncheckedAutoReplace(t *testing.T) {
	all := healthy()
	all[1].AutoReplace, all[2].AutoReplace = &AutoReplace{Works: true}, &AutoReplace{Cause: "n1 is down"}
	got := slices.DeleteFunc(Diagnose(surveyOf(all), Options{}).NotChecked, func(o Omission) bool {
		return !strings.Contains(o.What, "auto-replace")
	})
	if !slices.Equal(got, []Omission{{"--auto-replace of n3", "n1 is down"}}) {
		t.Errorf("got %q", got)
	}
}

// TestRejectedReplacement: the quorum exists, and a recovery would harm it.
func TestRejectedReplacement(t *testing.T) {
	for _, kind := range []condition.Kind{condition.NoLogin, condition.NoClientCert, condition.NoPeer} {
		s := surveyIn(inQuorum, inQuorum, crashed)
		s.Observations[2] = Observation{
			ID: 3, Endpoint: "n3", Error: "x", Condition: condition.Replacing, Detail: condition.Detail{Kind: kind},
		}
		got := fmt.Sprint(Diagnose(s, Options{}).Findings)
		blamesQuorum := strings.Contains(got, "quorum") || strings.Contains(got, "recover")
		if !strings.Contains(got, "Restart it with") || blamesQuorum {
			t.Errorf("%s: got %s", kind, got)
		}
	}
}

func TestNoRecoveryBesideAQuorum(t *testing.T) {
	for _, kind := range []condition.Kind{condition.Joining, condition.Replacing} {
		s := surveyIn(inQuorum, inQuorum, crashed)
		s.Observations[2] = Observation{ID: 3, Endpoint: "n3", Error: "waiting", Condition: kind}
		if got := fmt.Sprint(Diagnose(s, Options{}).Findings); strings.Contains(got, "recover plan") {
			t.Errorf("%s: got %s", kind, got)
		}
	}
}
