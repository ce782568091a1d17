package diagnosis

import (
	"crypto/x509"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Restart is what a member would find if it restarted now: see package rehearsal.
type Restart struct {
	Unfinished bool        `json:"unfinished,omitzero"` // the other fields are old or unknown
	Error      string      `json:"error,omitzero"`      // why it would not start, other than TLS
	TLS        []string    `json:"tls,omitzero"`        // the problems with its certificate files
	Handshakes []Handshake `json:"handshakes,omitzero"`
	// Ambiguous are the settings, in use or in its file, that may not mean what the member takes them to mean.
	Ambiguous []string `json:"ambiguous,omitzero"`
	// Risks are the settings in use that are doubtful, but may be deliberate.
	Risks []string `json:"risks,omitzero"`
	// ForeignFiles are some paths in member/ that are not Balsa's.
	ForeignFiles []string `json:"foreignFiles,omitzero"`
	// Dials replace Handshakes without peer TLS.
	Dials []Handshake `json:"dials,omitzero"`
	// Settings are what Report.Settings would be.
	Settings map[string]string `json:"settings,omitzero"`
	// InUse and TokenKey are reported in Report.Settings and Report.TokenKeys. InUse are the shared settings that
	// a server's Settings do not show, such as the contents of the files that a running member reloads.
	InUse    map[string]string `json:"-"`
	TokenKey KeyDigest         `json:"-"`
	// InitialPeers are the other names in --initial-cluster: see Report.NeverAdded.
	InitialPeers []string `json:"-"`
	// Issuers expire before the member's own certificates. It reports them in Report.Certificates, by side.
	Issuers map[string]*x509.Certificate `json:"-"`
}

// Handshake is the result of a new connection to a peer.
type Handshake struct {
	Peer         ID     `json:"peer"`
	Error        string `json:"error,omitzero"`
	Inconclusive bool   `json:"inconclusive,omitzero"` // Error is the network's
}

// restartFinding completes f with each member's evidence. f.Problem has a %s for the members that have some.
func (c *cluster) restartFinding(f Finding, command remedy.Action, evidence func(*Restart) []string) []Finding {
	for _, m := range c.rehearsing() {
		for _, text := range evidence(m.seen.Report.Restart) {
			f.Members, f.Evidence = slices.Compact(append(f.Members, m.title)), append(f.Evidence, m.title+": "+text)
		}
	}
	if len(f.Members) == 0 {
		return nil
	}
	f.Severity, f.Problem = Warning, sprintf(f.Problem, list(f.Members))
	f.commands = onHost(command, f.Members...)
	return []Finding{f}
}

func (c *cluster) rehearsing() []*member {
	return c.filter(func(m *member) bool { return m.runs() && m.seen.Report.Restart != nil })
}

// checkTLS reports certificates that expire, and files that do not work.
func checkTLS(c *cluster) []Finding {
	f := Finding{
		Problem: "New TLS connections of %s fail, or would fail after a restart.",
		advice: remedy.Do(remedy.FixCertificates, "Do not restart a member yet: open connections still work. "+
			"Correct the files, or put the previous ones back; the members reload them within a second. To change "+
			"the peer CA, first add the new one to --peer-trusted-ca-file on every member."),
	}
	failed := c.restartFinding(f, remedy.CheckChain, func(r *Restart) []string {
		return slices.Concat(r.TLS, c.failedHandshakes(r))
	})
	interrupted := c.restartFinding(Finding{
		Problem: "New TLS connections from %s to a running member do not complete.",
		advice:  allowNewConnections,
	}, remedy.ProbePeerPort, func(r *Restart) []string { return c.interruptedHandshakes(r.Handshakes) })
	return slices.Concat(checkCertificates(c), failed, interrupted)
}

// checkDials finds what open connections hide. A leader needs a new one to send a snapshot.
func checkDials(c *cluster) []Finding {
	return c.restartFinding(Finding{
		Problem: "New connections from %s to a running member fail.", advice: allowNewConnections,
	}, remedy.ProbePeerPort, func(r *Restart) []string { return c.interruptedHandshakes(r.Dials) })
}

var allowNewConnections = remedy.Do(remedy.FixNetwork, "Do not restart a member yet: open connections still work. "+
	"Check that the peer URLs resolve, and that firewalls and proxies accept new connections to them.")

// interruptedHandshakes leaves out peers that are down, which other checks report.
func (c *cluster) interruptedHandshakes(tried []Handshake) (all []string) {
	for _, h := range tried {
		if peer := c.member(h.Peer); h.Inconclusive && peer != nil && peer.runs() {
			all = append(all, sprintf("in a test handshake with %s, %s", peer.title, h.Error))
		}
	}
	return all
}

func (c *cluster) failedHandshakes(r *Restart) (all []string) {
	for _, h := range r.Handshakes {
		if h.Error != "" && !h.Inconclusive {
			all = append(all, sprintf("in a test handshake with %s, %s", c.title(h.Peer), h.Error))
		}
	}
	return all
}

func checkOwnSettings(c *cluster) []Finding {
	const command = remedy.CheckConfig
	invalid := c.restartFinding(Finding{
		Problem: "A restart of %s would fail, because a configuration or key file has changed.",
		advice: remedy.Do(remedy.FixSettings,
			"Correct the file, or put the previous one back, before the next restart."),
	}, command, func(r *Restart) []string {
		if r.Error == "" {
			return nil
		}
		return []string{r.Error}
	})
	unread := c.restartFinding(Finding{
		Problem: "The configuration and key files that a restart of %s needs could not be read in time.",
		advice:  remedy.Do(remedy.FixHost, "Check that their file system responds, before the next restart."),
	}, command, func(r *Restart) []string {
		if !r.Unfinished {
			return nil
		}
		return []string{"the read has not returned"}
	})
	return slices.Concat(invalid, unread, c.restartFinding(Finding{
		Problem: "A setting of %s is ambiguous or misspelled.",
		advice:  remedy.Do(remedy.FixSettings, "Correct it, and restart these members one at a time."),
	}, command, func(r *Restart) []string { return r.Ambiguous }))
}

func (c *cluster) restartOmissions() (all []Omission) {
	for _, m := range c.reporting() {
		if r := m.seen.Report; r.Restart == nil && len(r.Certificates) > 0 {
			files := sprintf("the files that a restart of %s would load", m.title)
			all = append(all, Omission{files, "it does not report them, as in \"balsa dev\""})
		}
	}
	return all
}
