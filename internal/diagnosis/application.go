package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// An application on the library gets the same checks as the server. But its operator has none of the server's flags,
// units and offline commands, so a check whose advice names one also sets Finding.forApplication.

// ApplicationDocs explains the findings about an application.
const ApplicationDocs = "docs/embed/admin.md#findings"

// serverChecks are about what an application's reports do not have.
var serverChecks = []string{
	"rehearsal", "certificate", "reverted-disk", "migration", "overloaded", "process-pauses", "slow-network", "backup",
	"misplaced-files", "no-compaction", "refused-calls", "memory-share", "heavy-client", "settings", "mixed-settings",
	"insecure", "auto-replace",
}

// applicationCommands are the commands that work for any application.
var applicationCommands = []remedy.Action{
	remedy.RunDoctor, remedy.ShowStatus, remedy.ListMembers, remedy.RemoveMember, remedy.MoveLeader,
	remedy.ShowDiskLoad, remedy.ShowDisks, remedy.ShowFreeSpace, remedy.ShowFreeInodes, remedy.SyncClock,
}

func (c *cluster) isApplication() bool { return c.survey.Application }

// renderForApplication is render for an application's operator.
func (f Finding) renderForApplication(check Check) Finding {
	if f.forApplication != nil {
		f.advice = f.forApplication
	}
	f.commands = slices.DeleteFunc(slices.Clone(f.commands), func(s remedy.Step) bool {
		return !slices.Contains(applicationCommands, s.Action)
	})
	f = f.render(check)
	f.Docs = ApplicationDocs
	if f.Commands == nil {
		f.Commands = []string{}
	}
	return f
}

// recoverApplication is the last resort, after a premise that ends with a comma.
func recoverApplication(premise string) remedy.Remedy {
	return remedy.Do(remedy.StartRecovery, "%s keep all data directories, and restore a backup or recover from the "+
		"survivors: see %s.", premise,
		manual.URL("docs/embed/backup-restore.md#disaster-recovery-after-quorum-loss"))
}

func replaceInApplication(m *member, premise remedy.Remedy) remedy.Remedy {
	return remedy.Join(premise, remedy.Do(remedy.EnableAutoReplace, ", restart %s with Config.AutoReplace, or have "+
		"the application call balsa.Replace for it: see %s.", m.title,
		manual.URL("docs/embed/membership.md#replace-a-lost-data-directory")))
}

// adviseOnCondition is the advice about an application's member that does not run with its own data.
func (c *cluster) adviseOnCondition(kind condition.Kind, m *member) remedy.Remedy {
	switch kind {
	case condition.Bootstrapping:
		return remedy.Join(
			remedy.Do(remedy.MountAllVolumes, "If the cluster has run before, mount any volume that is missing. "),
			remedy.Do(remedy.StartMembers, "Otherwise do what the member says above."))
	case condition.Joining:
		return remedy.Join(
			remedy.Do(remedy.StartMembers, `Add it with "balsa members add", at the endpoint of a current member. `),
			remedy.Do(remedy.FixNetwork, "If it is listed already, check that the leader reaches its peer address."))
	}
	return remedy.Join(
		remedy.Do(remedy.KeepDirectory, "Keep its data directory, and check that its volume is mounted. "),
		remedy.Do(remedy.ReadLog, "Follow the advice of the error in its log.\n"),
		c.adviseReplacement(m, remedy.Text("If that says to replace it")))
}

// onlyStopped is for an application whose endpoints respond, although their members do not run. They reach no peer.
func (c *cluster) onlyStopped() Finding {
	f := Finding{
		Severity: Critical, Problem: "The members at these endpoints have stopped, and no running member was reached.",
		advice: remedy.Join(
			remedy.Do(remedy.FixEndpoints, "The others may be running: run the doctor with their endpoints. "),
			remedy.Do(remedy.ReadLog, "Follow the advice of the error in each log, "),
			remedy.Do(remedy.StartMembers, "and restart the application, unless its member was removed.")),
	}
	for _, o := range c.histories[0] {
		f.Members = append(f.Members, c.title(o.Report.ID))
		f.Evidence = append(f.Evidence, sprintf("member %s has stopped: %s", o.Report.ID, trim(o.Report.Stopped)))
	}
	return f
}

func (c *cluster) applicationOmissions() (all []Omission) {
	ofMembers := func(what, reason string, keep func(*member) bool) {
		if members := c.filter(keep); len(members) > 0 {
			all = append(all, Omission{sprintf("the %s of %s", what, list(titles(members))), reason})
		}
	}
	lacks := func(isMissing func(*Report) bool) func(*member) bool {
		return func(m *member) bool { return m.runs() && !m.seen.Report.Partial && isMissing(m.seen.Report) }
	}
	ofMembers("log, disk and clock", "no report", func(m *member) bool { return !m.runs() || m.seen.Report.Partial })
	ofMembers("free space", "the file system has not reported it",
		lacks(func(r *Report) bool { return r.Disk.Total == 0 }))
	ofMembers("fsync latency", "the test needs Linux and a file system with O_TMPFILE",
		lacks(func(r *Report) bool { return r.Fsync.Count == 0 }))
	if c.newest.Groups != nil {
		all = append(all, Omission{"the members of each group", "pass --group"})
	}
	return append(all, Omission{
		"the state machine, the age of backups, certificates, round trips and process pauses",
		"an application does not report them",
	})
}
