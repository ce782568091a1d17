package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// checkRehearsal reports the members that rehearse a takeover, because that does not end by itself.
func checkRehearsal(c *cluster) []Finding {
	members := c.filter(c.isInRehearsal)
	if len(members) == 0 {
		return nil
	}
	abort := remedy.Args{File: "plan.json", Dir: "DATA-DIR"}
	return []Finding{{
		Severity: Warning, Members: titles(members),
		Problem: sprintf("%s %s rehearsing a takeover, so production has no standby. The rehearsal's cluster has "+
			"outdated data, and accepts no writes.", list(titles(members)), pick(len(members), "is", "are")),
		Evidence: []string{sprintf("the rehearsal's cluster has the ID %s", c.rehearsal[0].Report.Cluster)},
		advice: remedy.Text("To end the rehearsal, stop each of its members, abort the plan there, and start it " +
			"again. If production is lost, abort the plan before you make the reports for a takeover."),
		commands: abort.Run(remedy.AbortRecovery),
	}}
}

// separateRehearsal keeps a rehearsal beside production from counting as a split cluster.
func (c *cluster) separateRehearsal() {
	c.rehearsal = slices.DeleteFunc(slices.Concat(c.histories...), func(o Observation) bool { return !isRehearsal(o) })
	production := slices.DeleteFunc(slices.Clone(c.histories), func(h []Observation) bool {
		return slices.ContainsFunc(h, isRehearsal)
	})
	if len(production) > 0 {
		c.histories = production
	}
}

func isRehearsal(o Observation) bool { return lineage.IsRehearsal(uint64(o.Report.Cluster)) }

func (c *cluster) isInRehearsal(m *member) bool {
	return slices.ContainsFunc(c.rehearsal, func(o Observation) bool { return o.Report.ID == m.ID })
}
