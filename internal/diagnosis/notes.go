package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/manual"
)

// notes lists the risks of a setup that may be deliberate, as in a test. As findings they would never go away.
func (c *cluster) notes() (all []string) {
	if len(c.voters()) == 2 {
		all = append(all, "The cluster has two voters, so it loses its quorum if either fails. Add a third.")
	}
	for _, m := range c.reporting() {
		if v := m.seen.Report.Volatile; v.FileSystem != "" {
			all = append(all, sprintf("%s has its data on %s, which is in memory: a reboot erases %s, and loses "+
				"acknowledged writes. Move it to a disk, unless the data is disposable.", m.title, v.FileSystem, v.Dir))
		}
	}
	if c.isApplication() {
		return all
	}
	for _, m := range c.members {
		same := c.filter(func(o *member) bool { return o.Name == m.Name })
		if m.Name != "" && len(same) > 1 && same[0] == m {
			all = append(all, sprintf("The members %s have the same name, %q, so commands need their IDs. Restart "+
				"each with its own --name, or remove the one that the other succeeds.", list(titles(same)), m.Name))
		}
	}
	if len(c.rehearsal) == 0 && c.allReport(func(r *Report) bool { return r.Backup == nil }) {
		all = append(all, "There is no continuous backup. Unless you save snapshots regularly, set --backup-url on "+
			"all members: see "+manual.URL("docs/operate/backup.md")+".")
	}
	if c.allReport(func(r *Report) bool { return r.Settings["unsafe-no-fsync"] == "true" }) {
		all = append(all, "The members run with --unsafe-no-fsync, so a power failure can lose acknowledged writes. "+
			"Remove that setting, unless the data is disposable.")
	}
	for _, m := range c.rehearsing() {
		for _, risk := range m.seen.Report.Restart.Risks {
			all = append(all, m.title+": "+risk)
		}
	}
	return slices.Concat(all, c.promotionNotes(), c.standbyNotes())
}

// allReport reports whether there are complete reports, and something holds for all of them.
func (c *cluster) allReport(holds func(*Report) bool) bool {
	reporting := c.reporting()
	return len(reporting) > 0 && !slices.ContainsFunc(reporting, func(m *member) bool { return !holds(m.seen.Report) })
}
