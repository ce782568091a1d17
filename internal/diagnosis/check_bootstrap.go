package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of a bootstrap that differs from what the operator has intended.

// checkBootstrappedAlone finds a split cluster from one side. The other servers may refuse to start, or may not be
// among the endpoints.
func checkBootstrappedAlone(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		r := m.seen.Report
		if len(r.NeverAdded) == 0 {
			continue
		}
		f := Finding{
			Severity: Warning, Members: []string{m.title},
			Problem: sprintf("%s has bootstrapped a cluster of one, but its --initial-cluster also lists %s. They do "+
				"not have its data.", m.title, list(r.NeverAdded)),
			Evidence: []string{sprintf("%s: cluster %s, %s", m.title, r.Cluster, c.describeContents(r))},
			commands: c.saveSnapshot(),
		}
		f.advise(
			remedy.Text("That setting adds no members after the first start. "),
			remedy.Do(remedy.FixEndpoints, "If the other servers are running, run the doctor with all their endpoints "+
				"too: it shows the data of each cluster, and how to make them one. "),
			remedy.Text("If they have no data yet, start them with "),
			condition.JoinFlags(first(m.ClientURLs)),
			remedy.Do(remedy.FixSettings, ". If %s is meant to be alone, remove the others from the setting.", m.title))
		found = append(found, f)
	}
	return found
}

// hasNeverElected reports whether all members that respond are still waiting for their first leader. A recovery from
// them would yield an empty store.
func (c *cluster) hasNeverElected() bool {
	mayHaveData := func(m *member) bool {
		r := m.seen.Report
		isOlderRelease := r.Partial && r.Version != ""
		hasLostData := r.Condition != "" || r.Repair != ""
		hasLog := r.Term > 0 || r.Durable > 0
		return hasLog || hasLostData || isOlderRelease
	}
	running := c.running()
	return len(running) > 0 && !slices.ContainsFunc(running, mayHaveData)
}

// adviseNewBootstrap has a premise, because the empty members may have lost their disks, beside others that have data.
func (c *cluster) adviseNewBootstrap() remedy.Remedy {
	return remedy.Join(
		remedy.Text(" No member that responds has ever had a leader, so there is no data to recover from %s. A data "+
			"directory keeps the --initial-cluster of its first start. ", list(titles(c.running()))),
		remedy.Do(remedy.FixSettings, "If this is a new cluster that has never served a client, and you want other "+
			"members, stop all servers, and start them with the new list and new data directories or volumes. "),
		remedy.Do(remedy.StartRecovery, "If the missing members had data and cannot return, keep all directories, and "+
			"see %s.", manual.URL("docs/operate/disaster-recovery.md")))
}
