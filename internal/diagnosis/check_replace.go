package diagnosis

import (
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// AutoReplace is the result of a member's dry run of --auto-replace. If it has neither Works nor Missing, the dry run
// has not completed.
type AutoReplace struct {
	Works bool `json:"works,omitzero"`
	// Missing is the condition in which the server would wait or exit, after the loss of its data directory.
	Missing condition.Kind `json:"missing,omitzero"`
	Cause   string         `json:"cause,omitzero"`
}

// obstacles completes a sentence that starts with "because".
var obstacles = map[condition.Kind]string{
	condition.NoLogin:      "it has no valid login",
	condition.NoClientCert: "it has no client certificate that the other members accept",
	condition.NoPeer:       "its settings lead to no member that could admit it",
	condition.Unlisted:     "the cluster lists it at another peer URL than its settings do",
	condition.Invalid:      "its settings are not valid for an empty data directory",
}

// checkAutoReplace has a finding for each member, because each needs a restart of its own.
func checkAutoReplace(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		r := m.seen.Report.AutoReplace
		if r == nil || r.Missing == "" {
			continue
		}
		f := Finding{
			Severity: Warning, Members: []string{m.title}, Evidence: []string{m.title + " says: " + trim(r.Cause)},
			Problem:  sprintf("If %s loses its data directory, --auto-replace will not work", m.title),
			advice:   remedy.Do(remedy.FixSettings, "Correct its settings, and restart it"),
			commands: onHost(remedy.RestartService, m.title),
		}
		if obstacle := obstacles[r.Missing]; obstacle != "" { // a later release may have more
			f.Problem += ", because " + obstacle
			f.advice = r.Missing.SupplyMissing(condition.Member{Endpoints: strings.Join(c.joinURLs(m), ",")})
		}
		f.Problem += "."
		f.advise(remedy.Text("."))
		found = append(found, f)
	}
	return found
}

func (c *cluster) autoReplaceOmissions() (all []Omission) {
	for _, m := range c.reporting() {
		if r := m.seen.Report.AutoReplace; r != nil && !r.Works && r.Missing == "" {
			all = append(all, Omission{"--auto-replace of " + m.title, trim(r.Cause)})
		}
	}
	return all
}
