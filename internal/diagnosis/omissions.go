package diagnosis

// Omission is something that could not be checked. Without it, the lack of a finding would pass for a clean result.
type Omission struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
}

// ownState is what only a member's complete report shows.
const ownState = "disk, latency, clock, certificates, backup and settings"

func (c *cluster) omissions(ignored []string) (all []Omission) {
	if c.newest == nil {
		return []Omission{{"anything but the errors of the endpoints", "no member has sent a report"}}
	}
	if c.isApplication() {
		all = c.applicationOmissions()
	} else {
		all = c.serverOmissions()
	}
	if c.mayHaveQuorumElsewhere() {
		all = append(all, Omission{"whether the other members have a quorum", "they were not reached from here"})
	}
	if c.leader == nil {
		all = append(all, Omission{"membership changes", "there is no leader"})
	}
	if c.newest.Backup != nil {
		all = append(all, Omission{"changes to the backup archive since the leader has last read it",
			`"balsa backup verify" reads it now`})
	}
	if foreign := c.foreign(); len(foreign) > 0 {
		all = append(all, Omission{"the members behind " + list(foreign), "they belong to another cluster"})
	}
	if len(ignored) > 0 {
		all = append(all, Omission{list(ignored), "--ignore"})
	}
	return all
}

func (c *cluster) serverOmissions() (all []Omission) {
	ofMembers := func(reason string, keep func(*member) bool) {
		if members := c.filter(keep); len(members) > 0 {
			all = append(all, Omission{sprintf("the %s of %s", ownState, list(titles(members))), reason})
		}
	}
	isPartial := func(m *member) bool { return m.runs() && m.seen.Report.Partial }
	responded := func(m *member) bool { return m.failed.Failure.Responded() || m.isWaiting() || m.stopped }
	ofMembers("no response", func(m *member) bool { return !m.runs() && !responded(m) })
	ofMembers("the request for a report has failed", func(m *member) bool { return !m.runs() && responded(m) })
	ofMembers("etcd and older releases do not report them",
		func(m *member) bool { return isPartial(m) && m.seen.Report.Version != "" })
	ofMembers("no complete report was available, as when nobody can log in without a quorum or an intact store",
		func(m *member) bool { return isPartial(m) && m.seen.Report.Version == "" })
	all = append(all, c.oldReportOmissions()...)
	all = append(all, c.restartOmissions()...)
	all = append(all, c.autoReplaceOmissions()...)
	all = append(all, c.tokenKeyOmissions()...)
	all = append(all, c.clientURLOmissions()...)
	return all
}

// oldReportOmissions names the members whose reports lack fields that the checks read. A missing field looks healthy.
func (c *cluster) oldReportOmissions() []Omission {
	old := c.filter(func(m *member) bool {
		return m.runs() && !m.seen.Report.Partial && m.seen.Report.StartedAs == "" // every report since 0.7.0 has it
	})
	if len(old) == 0 {
		return nil
	}
	what := sprintf("parts of the %s of %s", ownState, list(titles(old)))
	return []Omission{{what, "releases before 0.7.0 do not report them: upgrade"}}
}
