package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Severity says how urgent a finding is.
type Severity string

// The severities, worst first.
const (
	Critical Severity = "critical" // requests fail now, or data is at risk
	Warning  Severity = "warning"  // it needs an operator before it gets worse
	Notice   Severity = "notice"   // it is over, or resolves by itself
)

func (s Severity) rank() int { return slices.Index([]Severity{Critical, Warning, Notice}, s) }

// Finding is one thing that is wrong.
type Finding struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	Members  []string `json:"members,omitzero"` // whose problem it is
	Problem  string   `json:"problem"`
	Evidence []string `json:"evidence"`
	Advice   string   `json:"advice"`
	Commands []string `json:"commands"` // what to run next
	Docs     string   `json:"docs"`

	// Remedy has the steps of Advice, then those of Commands, then those that members advise in Evidence.
	Remedy remedy.Remedy `json:"remedy,omitzero"`

	// A check sets these, and render derives the exported fields.
	advice, commands, quoted remedy.Remedy
	forApplication           remedy.Remedy // replaces advice, unless it is nil
	aboutQuota               bool
}

func (f Finding) render(check Check) Finding {
	f.Check, f.Docs = check.Name, DocsPage+"#"+check.Section
	f.Advice, f.Commands = f.advice.String(), f.commands.Commands()
	f.Remedy = remedy.Join(f.advice, f.commands, f.quoted).Actions()
	f.forApplication = nil
	return f
}

// advise appends to the advice.
func (f *Finding) advise(more ...remedy.Remedy) {
	f.advice = remedy.Join(f.advice, remedy.Join(more...))
}

// Diagnosis is the health of a cluster. It is the output of "balsa doctor -w json".
type Diagnosis struct {
	Time     time.Time     `json:"time"`
	Healthy  bool          `json:"healthy"` // there is no finding but notices
	Summary  string        `json:"summary"`
	Cluster  Identity      `json:"cluster"`
	Members  []MemberState `json:"members"`
	Findings []Finding     `json:"findings"` // worst first
	// Notes are risks of the setup that may be deliberate. They do not affect Healthy.
	Notes []string `json:"notes,omitzero"`
	// NotChecked is what the findings say nothing about.
	NotChecked []Omission `json:"notChecked,omitzero"`
	// Foreign are the endpoints that belong to another cluster than the first endpoint.
	Foreign []string `json:"foreign,omitzero"`
	// Backup is nil unless a member that responds has continuous backup.
	Backup *BackupState `json:"backup,omitzero"`
	// Takeover is nil unless the cluster has replicas.
	Takeover *Takeover `json:"takeover,omitzero"`
}

// Identity says which cluster a diagnosis is about.
type Identity struct {
	Name     string   `json:"name,omitzero"`
	ID       ID       `json:"id,omitzero"`
	Versions []string `json:"versions,omitzero"`
	Leader   string   `json:"leader,omitzero"`
}

// MemberState is one member in a diagnosis.
type MemberState struct {
	ID         ID        `json:"id"`
	Name       string    `json:"name"`
	State      string    `json:"state"`
	ClientURLs []string  `json:"clientURLs,omitzero"`
	PeerURLs   []string  `json:"peerURLs,omitzero"`
	Version    string    `json:"version,omitzero"`
	Error      string    `json:"error,omitzero"`
	DownSince  time.Time `json:"downSince,omitzero"`
	// Replica is nil unless it is one.
	Replica *ReplicaState `json:"replica,omitzero"`
	Figures
}

// Check is a row of the table of checks.
type Check struct {
	Name    string
	Section string // its anchor in DocsPage
	run     func(*cluster) []Finding
}

// DocsPage has a section for each check.
const DocsPage = "docs/operate/troubleshooting.md"

// Checks are in the order in which findings of one severity are shown: a cause comes before its effects.
var Checks = []Check{
	{"login", "the-login-is-rejected", checkLogin},
	{"split-cluster", "endpoints-belong-to-different-clusters", checkSplit},
	{"rehearsal", "a-takeover-is-being-rehearsed", checkRehearsal},
	{"certificate", "a-certificate-expires", checkTLS},
	{"corruption", "corruption-and-repair", checkCorruption},
	{"reverted-disk", "members-have-started-from-volume-snapshots", checkReverted},
	{"migration", "a-migration-from-etcd-is-incomplete", checkMigration},
	{"data-directory", "a-member-cannot-use-its-data-directory", checkDirectories},
	{"no-quorum", "no-leader-or-requests-time-out", checkQuorum},
	{"space", "the-disk-or-the-quota-is-filling-up", checkSpace},
	{"member-down", "a-member-is-unreachable", checkDown},
	{"partition", "members-cannot-reach-each-other", checkPartition},
	{"groups", "groups-of-a-multi-raft-host-need-attention", checkGroups},
	{"overloaded", "a-member-is-overloaded", checkOwnWork},
	{"process-pauses", "process-pauses", checkPauses},
	{"slow-disk", "slow-disk", checkSlowDisk},
	{"slow-network", "slow-network", checkSlowNetwork},
	{"lagging-member", "a-member-is-lagging", checkLag},
	{"member-error", "a-member-reports-an-error", checkErrors},
	{"backup", "backups-are-failing-or-old", checkBackup},
	{"misplaced-files", "other-files-are-in-the-member-directory", checkForeignFiles},
	{"clock-skew", "clock-skew", checkClocks},
	{"no-compaction", "the-history-is-never-compacted", checkCompaction},
	{"refused-calls", "resourceexhausted-memory-limit", checkShortages},
	{"memory-share", "resourceexhausted-memory-limit", checkShares},
	{"heavy-client", "one-client-takes-most-of-the-load", checkClients},
	{"frequent-elections", "frequent-leader-elections", checkElections},
	{"membership-change", "a-membership-change-is-pending", checkMembership},
	{"mixed-versions", "mixed-versions", checkVersions},
	{"settings", "a-setting-is-ambiguous-or-invalid", checkOwnSettings},
	{"auto-replace", "automatic-replacement-would-not-work", checkAutoReplace},
	{"mixed-settings", "mixed-settings", checkSettings},
	{"endpoint", "an-endpoint-is-unreachable", checkEndpoints},
	{"insecure", "open-ports-without-tls-or-authentication", checkSecurity},
}

// withoutReports are the checks that can work with errors alone.
var withoutReports = []string{"login", "certificate", "migration", "data-directory", "space", "endpoint"}

// Options adapt a diagnosis to its reader.
type Options struct {
	Flags  string   // are appended to the balsa commands in findings, such as --endpoints
	Ignore []string // names of checks that are skipped
}

// Diagnose runs all checks.
func Diagnose(s Survey, o Options) Diagnosis {
	c := newCluster(s, o.Flags)
	d := Diagnosis{
		Time: s.Time, Cluster: c.identity(), Members: c.states(), Findings: []Finding{}, Foreign: c.foreign(),
	}
	d.Notes, d.NotChecked = c.notes(), c.omissions(o.Ignore)
	runs := func(name string) bool { return !slices.Contains(o.Ignore, name) }
	if c.newest == nil {
		c.addEndpoints()
		runs = func(name string) bool { return slices.Contains(withoutReports, name) }
	}
	render := Finding.render
	if s.Application {
		render = Finding.renderForApplication
	}
	for _, check := range Checks {
		if !runs(check.Name) || s.Application && slices.Contains(serverChecks, check.Name) {
			continue
		}
		for _, f := range check.run(c) {
			d.Findings = append(d.Findings, render(f, check))
		}
	}
	slices.SortStableFunc(d.Findings, func(a, b Finding) int { return a.Severity.rank() - b.Severity.rank() })
	d.Healthy = !slices.ContainsFunc(d.Findings, func(f Finding) bool { return f.Severity != Notice })
	d.Summary, d.Backup, d.Takeover = c.summary(d), c.backupState(), c.takeover()
	return d
}

func (c *cluster) summary(d Diagnosis) string {
	switch {
	case c.newest == nil && c.survey.HasResponse():
		return "No member could be checked."
	case c.newest == nil:
		return "No member responds."
	case len(c.histories) > 1:
		return sprintf("These endpoints are not one cluster, but %d.", len(c.histories))
	case c.isApplication() && len(c.running()) == 0:
		return "No running member could be checked."
	case c.mayHaveQuorumElsewhere():
		return sprintf("There is no leader for %s, so writes there fail.", list(titles(c.running())))
	case c.leader == nil:
		return "There is no leader, so writes fail."
	case len(c.blockingWrites()) > 0:
		return "Writes fail, because too many voters are stalled."
	case !d.Healthy && d.Findings[0].Severity == Critical:
		return "The cluster needs attention now."
	case !d.Healthy && !c.hasQuorumWithout(c.votersWith((*Report).mayHaveStalledWAL)):
		return "Writes may fail, because too many disks have not completed a test fsync. Check again."
	case !d.Healthy:
		return sprintf("The cluster is available and %s is the leader, but it needs attention.", c.leader.title)
	case len(c.members) == 1:
		return sprintf("The cluster is healthy: %s is its only member.", c.leader.title)
	case len(c.running()) < len(c.members):
		return sprintf("The cluster is available, and %s is the leader.", c.leader.title)
	}
	return sprintf("The cluster is healthy: all %d members respond, and %s is the leader.", len(c.members),
		c.leader.title)
}

func (c *cluster) identity() (id Identity) {
	if c.newest == nil {
		return id
	}
	id.ID, id.Name = c.newest.Cluster, c.newest.ClusterName
	for _, m := range c.running() {
		id.Name = cmp.Or(id.Name, m.seen.Report.ClusterName)
		if v := m.seen.Report.Version; v != "" && !slices.Contains(id.Versions, v) {
			id.Versions = append(id.Versions, v)
		}
	}
	if c.leader != nil {
		id.Leader = c.leader.title
	}
	return id
}

func (c *cluster) states() []MemberState {
	all := []MemberState{}
	for _, m := range c.members {
		s := MemberState{ID: m.ID, Name: m.title, State: c.state(m), ClientURLs: m.ClientURLs, PeerURLs: m.PeerURLs}
		if m.runs() {
			s.Version, s.Figures = m.seen.Report.Version, c.figures(m)
		} else {
			s.Error, s.DownSince = m.reason(), c.lastContact(m)
		}
		s.Replica = c.replicaState(m)
		all = append(all, s)
	}
	return all
}

func (c *cluster) foreign() (endpoints []string) {
	for _, history := range c.histories[min(1, len(c.histories)):] {
		endpoints = append(endpoints, endpointsOf(history)...)
	}
	return endpoints
}

func endpointsOf(history []Observation) (all []string) {
	for _, o := range history {
		if o.Endpoint != "" && !slices.Contains(all, o.Endpoint) {
			all = append(all, o.Endpoint)
		}
	}
	return all
}
