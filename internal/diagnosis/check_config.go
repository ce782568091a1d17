package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of how members are set up: clocks, certificates, versions, settings and security.

// skewMax is the difference between clocks from which etcd warns, too.
const skewMax = time.Second

func checkClocks(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		if m.seen.skewMin() < skewMax {
			continue
		}
		direction := map[bool]string{true: "ahead of", false: "behind"}[m.seen.Skew > 0]
		found = append(found, Finding{
			Severity: Warning, Members: []string{m.title},
			Problem: sprintf("The clock of %s is %s %s the other members'.", m.title, duration(m.seen.Skew.Abs()),
				direction),
			Evidence: []string{sprintf("it showed %s when the others showed %s, give or take %s",
				moment(m.seen.Report.Time), moment(m.seen.Report.Time.Add(-m.seen.Skew)), duration(m.seen.SkewError))},
			advice: remedy.Do(remedy.SyncClock, "Synchronize the clocks with NTP. Raft and leases do not depend on "+
				"them, but certificates, tokens, logs and point-in-time restores do."),
			commands: onHost(remedy.SyncClock, m.title),
		})
	}
	return found
}

func checkCertificates(c *cluster) (found []Finding) {
	for _, expired := range []bool{true, false} {
		f := Finding{
			Severity: Warning,
			advice: remedy.Do(remedy.FixCertificates, "Issue new certificates, and overwrite the files. The "+
				"members reload them within a second, without a restart."),
			commands: remedy.Args{}.Run(remedy.CheckCertificate),
		}
		left := c.addCertificates(&f, expired)
		who := sprintf("%s of %s", pick(len(f.Members), "A certificate", "Certificates"), list(f.Members))
		f.Problem = sprintf("%s will expire in %s.", who, duration(left))
		if expired {
			f.Problem = sprintf("%s %s expired, so new connections fail.", who, pick(len(f.Members), "has", "have"))
		}
		if len(f.Members) > 0 {
			found = append(found, f)
		}
	}
	return found
}

// addCertificates adds those that have expired, or those that will soon. It returns the time until the first does.
func (c *cluster) addCertificates(f *Finding, expired bool) (least time.Duration) {
	for _, m := range c.members {
		before := len(f.Evidence)
		if !m.runs() && expired && c.condition(m) == condition.CertificateExpired {
			f.Evidence = append(f.Evidence, c.describeDown(m))
		}
		for _, cert := range cmp.Or(m.seen.Report, &Report{}).Certificates {
			if left := cert.NotAfter.Sub(m.seen.Report.Time); cert.Soon && left <= 0 == expired {
				least = min(cmp.Or(least, left), left)
				f.Evidence = append(f.Evidence, sprintf("the %s certificate of %s, %s, is valid until %s", cert.Side,
					m.title, cert.Subject, moment(cert.NotAfter)))
			}
		}
		if len(f.Evidence) > before {
			f.Members = append(f.Members, m.title)
			if expired && !m.Replica {
				f.Severity = Critical
			}
		}
	}
	return least
}

func differences(members []*member, valueOf func(*Report) (string, bool)) (text string, odd []string) {
	holders := map[string][]string{}
	for _, m := range members {
		if value, known := valueOf(m.seen.Report); known {
			holders[value] = append(holders[value], m.title)
		}
	}
	if len(holders) < 2 {
		return "", nil
	}
	values := slices.Sorted(maps.Keys(holders))
	slices.SortStableFunc(values, func(a, b string) int { return len(holders[b]) - len(holders[a]) })
	var parts []string
	for i, value := range values {
		parts = append(parts, value+" on "+list(holders[value]))
		if i > 0 {
			odd = append(odd, holders[value]...)
		}
	}
	return strings.Join(parts, "; "), odd
}

func checkVersions(c *cluster) []Finding {
	text, odd := differences(c.running(), func(r *Report) (string, bool) { return r.Version, r.Version != "" })
	if text == "" || len(c.stillEtcd()) > 0 {
		return nil
	}
	return []Finding{{
		Severity: Warning, Members: odd, Problem: "The members run different versions.", Evidence: []string{text},
		advice: remedy.Do(remedy.CompleteUpgrade, "That is normal during a rolling upgrade: complete it, one "+
			"member at a time. New features stay off until then."),
		commands: onHost(remedy.ShowVersion, odd...),
	}}
}

func checkSettings(c *cluster) []Finding {
	inUse := func(r *Report) map[string]string { return r.Settings }
	inFiles := func(r *Report) map[string]string { return cmp.Or(r.Restart, &Restart{}).Settings }
	// A setting that no member would change is equal, or is in the first finding.
	names, edited := map[string]bool{}, map[string]bool{}
	for _, m := range c.reporting() {
		for name, value := range inUse(m.seen.Report) {
			names[name] = true
			if next, known := inFiles(m.seen.Report)[name]; known && next != value {
				edited[name] = true
			}
		}
	}
	return slices.Concat(checkTokenKeys(c), checkStandby(c), c.mixedSettings(names, inUse, Finding{
		Problem: "The members have different values of %s.",
		advice: remedy.Do(remedy.FixSettings, "The cluster behaves differently depending on which member leads or "+
			"serves a request. Give all members the same values, and restart them one at a time. Changed CA and CRL "+
			"files need no restart."),
	}), c.mixedSettings(edited, inFiles, Finding{
		Problem: "After a restart, the members would have different values of %s.",
		advice: remedy.Do(remedy.FixSettings, "A configuration or key file has changed. Make the same change on all "+
			"members, or put the previous file back."),
	}))
}

// mixedSettings completes f with the named settings that differ. f.Problem has a %s for their flags.
func (c *cluster) mixedSettings(names map[string]bool, valuesOf func(*Report) map[string]string, f Finding) []Finding {
	var flags []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		text, odd := differences(c.reporting(), func(r *Report) (string, bool) {
			value, known := valuesOf(r)[name]
			return value, known
		})
		if text != "" {
			flags, f.Evidence = append(flags, "--"+name), append(f.Evidence, sprintf("--%s is %s", name, text))
			f.Members = append(f.Members, odd...)
		}
	}
	if len(flags) == 0 {
		return nil
	}
	slices.Sort(f.Members)
	f.Members = slices.Compact(f.Members)
	f.Severity, f.Problem = Warning, sprintf(f.Problem, list(flags))
	f.commands = onHost(remedy.CheckConfig, f.Members...)
	return []Finding{f}
}

// exposure is one way in which a cluster can be open to others.
type exposure struct {
	problem, advice string
	applies         func(*Report, Listener) bool
	commands        []remedy.Action
}

var exposures = []exposure{{
	"Anyone who reaches the client port can read and write all keys: authentication is off.",
	"Create the root user and a user for each application, and enable authentication. Or require client " +
		"certificates with --trusted-ca-file, or listen on 127.0.0.1 only.",
	func(r *Report, l Listener) bool { return !l.Peer && !l.ClientCert && !r.Auth },
	[]remedy.Action{remedy.AddRootUser, remedy.EnableAuth},
}, {
	"Anyone who reaches the peer port can act as a member, and read or change all data: it does not require TLS.",
	"Generate certificates, and restart the members with --peer-cert-file, --peer-key-file, " +
		"--peer-trusted-ca-file and https:// peer URLs.",
	func(r *Report, l Listener) bool { return l.Peer && l.Plaintext && r.PeerKeys == "" },
	[]remedy.Action{remedy.CreateCertificates},
}, {
	"Client traffic, with its values and passwords, is not encrypted.",
	"Generate certificates, and restart the members with --cert-file, --key-file and https:// client URLs. Or " +
		"listen on 127.0.0.1 only.",
	func(_ *Report, l Listener) bool { return !l.Peer && l.Plaintext },
	[]remedy.Action{remedy.CreateCertificates},
}}

func checkSecurity(c *cluster) (found []Finding) {
	for _, e := range exposures {
		f := Finding{Severity: Warning, Problem: e.problem, advice: remedy.Do(remedy.FixSettings, e.advice)}
		for _, m := range c.reporting() {
			for _, l := range m.seen.Report.Listeners {
				if e.applies(m.seen.Report, l) {
					f.Members = slices.Compact(append(f.Members, m.title))
					f.Evidence = append(f.Evidence, sprintf("%s listens on %s", m.title, l.Address))
				}
			}
		}
		for _, action := range e.commands {
			f.commands = remedy.Join(f.commands, c.command(action))
		}
		if len(f.Members) > 0 {
			found = append(found, f)
		}
	}
	return slices.Concat(found, pendingPeerKeys(c), unsafePeers(c))
}

// pendingPeerKeys reports members whose peer port is still a way around the login, also on a local address.
func pendingPeerKeys(c *cluster) []Finding {
	f := Finding{
		Severity: Warning,
		advice: remedy.Do(remedy.FixSettings, "Upgrade every member, and start or remove those that are down. The "+
			"members then require peer keys by themselves."),
		commands: c.command(remedy.ListMembers),
	}
	for _, m := range c.running() {
		// A member that is catching up may not have the pins yet.
		if r := m.seen.Report; r.PeerKeys == PeerKeysPending && r.Leader == r.ID {
			f.Members = append(f.Members, m.title)
			f.Evidence = append(f.Evidence, m.title+" leads, and has not got the peer key of every member")
		}
	}
	if len(f.Members) == 0 {
		return nil
	}
	f.Problem = "Clients must authenticate, but anyone who reaches a peer port can still act as a member."
	return []Finding{f}
}

// unsafePeers reports members that have peer TLS, but do not enforce it.
func unsafePeers(c *cluster) []Finding {
	f := Finding{
		Severity: Warning,
		advice: remedy.Do(remedy.FixSettings, "Complete the change to TLS: restart each member with only https:// "+
			"peer URLs, and with certificates of a trusted CA instead of --peer-auto-tls."),
		commands: c.command(remedy.ListMembers),
	}
	for _, m := range c.running() {
		if text := m.seen.Report.Unsafe; text != "" {
			f.Members, f.Evidence = append(f.Members, m.title), append(f.Evidence, m.title+": "+trim(text))
		}
	}
	if len(f.Members) == 0 {
		return nil
	}
	f.Problem = sprintf("Peer traffic of %s is unsafe: TLS is configured, but not enforced.", list(f.Members))
	return []Finding{f}
}
