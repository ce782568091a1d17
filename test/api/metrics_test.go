package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/trace"
)

// sink records the values that it receives, by name and label.
type sink map[string]float64

// Value implements trace.Sink.
func (s sink) Value(m trace.Metric, label string, value float64) {
	if (m.Label == "") != (label == "") {
		s["!"+m.Name]++
	}
	s[strings.TrimSpace(m.Name+" "+label)] = value
}

// TestMetrics: every declared metric has a value on a leader, and the values reflect the cluster's state.
func TestMetrics(t *testing.T) { simulated(t, 3, testMetrics) }

func testMetrics(t *testing.T, c *cluster) {
	leader := c.leader()
	before, got := sink{}, sink{}
	c.nodes[leader].Metrics(before)
	for range 5 {
		c.add(leader, 1)
	}
	c.nodes[leader].Metrics(got)
	for _, m := range balsa.Metrics() {
		found := false
		for name := range got {
			found = found || name == m.Name || strings.HasPrefix(name, m.Name+" ")
		}
		if !found || m.Help == "" || strings.HasSuffix(m.Name, "_total") != m.Counter {
			t.Errorf("%+v: found %v", m, found)
		}
	}
	other := fmt.Sprintf("%x", (leader+1)%3+1)
	for name, want := range map[string]float64{
		"balsa_groups": 1, "balsa_groups_leading": 1, "balsa_groups_leaderless": 0, "balsa_groups_stopped": 0,
		"balsa_proposals_total applied": before["balsa_proposals_total applied"] + 5,
		"balsa_proposals_total refused": 0, "balsa_peer_connected " + other: 1,
	} {
		if got[name] != want {
			t.Errorf("%s is %v, not %v", name, got[name], want)
		}
	}
	for name := range got {
		if name[0] == '!' {
			t.Errorf("%s has a label, and says that it has none; or the other way round", name[1:])
		}
	}
}
