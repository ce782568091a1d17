package loader

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// Protection that was meant is in force, or the server does not start. This file has that rule for the settings that
// were understood, from whichever source. misspelled.go has it for unknown names.

// protection describes a setting that protects the data.
type protection struct {
	// needs are the conditions without which a value would protect nothing.
	needs []precondition
	// emptyMatters reports whether the server has what the setting protects. An empty value, as from an unset shell
	// variable, is then an error. If it is nil, the default is no less safe.
	emptyMatters func(*Server) bool
}

// precondition returns "" if it holds. Otherwise it returns the reason and the edit, to follow "because".
type precondition func(*Draft) string

// protections has a row for each protective setting. A row also makes it an error to misspell the setting, or to
// override it with a weaker value.
var protections = map[string]protection{
	"cert-file":                    {needs: []precondition{clientsUseTLS}},
	"key-file":                     {needs: []precondition{clientsUseTLS}},
	"auto-tls":                     {needs: []precondition{clientsUseTLS}},
	"trusted-ca-file":              {[]precondition{clientsCannotBypass}, (*Server).hasClientTLS},
	"client-cert-auth":             clientRestriction,
	"client-crl-file":              clientRestriction,
	"client-cert-allowed-cn":       clientRestriction,
	"client-cert-allowed-hostname": clientRestriction,

	"peer-cert-file":             {needs: []precondition{peersMayUseTLS}},
	"peer-key-file":              {needs: []precondition{peersMayUseTLS}},
	"peer-auto-tls":              {needs: []precondition{peersMayUseTLS}},
	"peer-trusted-ca-file":       {[]precondition{peersMayUseTLS}, (*Server).listensForPeerTLS},
	"peer-server-name":           {needs: []precondition{peersMayUseTLS, hasPeerCA}},
	"peer-client-cert-auth":      peerRestriction,
	"peer-crl-file":              peerRestriction,
	"peer-cert-allowed-cn":       peerRestriction,
	"peer-cert-allowed-hostname": peerRestriction,

	// Templates, such as etcd's sample file, set these two for servers without TLS too.
	"tls-min-version": {emptyMatters: (*Server).hasTLS},
	"cipher-suites":   {emptyMatters: (*Server).hasTLS},

	"enable-grpc-gateway": {},
	"cors":                {},
	"host-whitelist":      {emptyMatters: always},
	"auth-token":          {emptyMatters: always},
	"auth-token-ttl":      {},
	"bcrypt-cost":         {},

	// Without --backup-url nothing is uploaded, and the manual has copies of a cluster omit only that flag.
	"backup-recipients":    {emptyMatters: func(c *Server) bool { return c.Backup.URL != "" }},
	"backup-identity-file": {needs: []precondition{archiveIsEncrypted}},
	"audit-log":            {emptyMatters: always},
	"audit-log-calls":      {[]precondition{hasAuditLog}, func(c *Server) bool { return c.AuditLog != "" }},
	"audit-log-bytes":      {needs: []precondition{hasAuditLog}},
}

var (
	clientRestriction = protection{[]precondition{clientsCannotBypass, hasClientCA}, (*Server).hasClientTLS}
	peerRestriction   = protection{[]precondition{peersUseTLS, hasPeerCA}, (*Server).listensForPeerTLS}
)

func isProtective(name string) bool {
	_, ok := protections[name]
	return ok
}

func always(*Server) bool { return true }

// requiresPeerKeys reports whether clients need a certificate. The settings do not show whether they need a password.
func (c *Server) requiresPeerKeys() bool {
	return c.hasClientTLS() && (c.client.files.CA != "" || c.client.files.DemandCert)
}

func (c *Server) hasClientTLS() bool      { return anyHasTLS(c.clientURLs()) }
func (c *Server) listensForPeerTLS() bool { return anyHasTLS(c.listenPeer) }
func (c *Server) hasTLS() bool            { return c.hasClientTLS() || c.listensForPeerTLS() }

// checkProtection reports each protective setting that would not be in force. The settings must have been applied.
func (r *Draft) checkProtection() {
	if r.in.Offline {
		return
	}
	var reasons []string
	affected := map[string][]string{} // by reason: where the settings are set
	for _, s := range All {
		p, ok := protections[s.Name]
		if !ok {
			continue
		}
		r.fail(cmp.Or(r.checkEmpty(s, p), r.checkOverridden(s)))
		g := r.values[s.Name]
		if s.isDefault(g.value) {
			continue
		}
		if reason := p.unmet(r); reason != "" {
			if affected[reason] == nil {
				reasons = append(reasons, reason)
			}
			affected[reason] = append(affected[reason], g.where)
		}
	}
	for _, reason := range reasons {
		r.fail(notInForce(strings.Join(affected[reason], ", "), reason))
	}
}

func notInForce(where, reason string) error {
	return Invalid("%s would not be in force, because %s", where, reason)
}

func (p protection) unmet(r *Draft) (reason string) {
	for _, need := range p.needs {
		if reason := need(r); reason != "" {
			return reason
		}
	}
	return ""
}

// isDefault reports whether a value is empty, or only repeats the default.
func (s Setting) isDefault(value string) bool {
	parsed, err := s.kind.parse(value)
	byDefault, _ := s.kind.parse(s.value)
	return value == "" || err == nil && (parsed == "" || parsed == byDefault)
}

const isEmptyReason = "it is empty, as from an unset shell variable: give it a value, or remove it"

// checkEmpty rejects an empty value that leaves something unprotected. Empty keys and ETCD_ variables are accepted:
// etcd's sample file has them, and Bitnami's image always exports ETCD_TRUSTED_CA_FILE. No such template has
// backup-recipients.
func (r *Draft) checkEmpty(s Setting, p protection) error {
	used := r.values[s.Name]
	if used.value != "" || p.emptyMatters == nil || !p.emptyMatters(r.settings) {
		return nil
	}
	for _, g := range append(r.in.variablesFor(s.Name), r.emptyKeys[s.Name], used) {
		mayBeTemplate := g.origin == fromFile || strings.HasPrefix(g.where, "ETCD_")
		isEmpty := g.origin != fromDefault && s.isDefault(g.value)
		if isEmpty && (!mayBeTemplate || s.Name == "backup-recipients") {
			return notInForce(g.where, isEmptyReason)
		}
	}
	return nil
}

// checkOverridden rejects a flag or variable that another one replaces with a weaker value. guardFile does that for the
// values of a file.
func (r *Draft) checkOverridden(s Setting) error {
	used := r.values[s.Name]
	if used.origin <= fromFile {
		return nil
	}
	earlier := r.in.variablesFor(s.Name)
	for _, value := range r.in.EarlierFlags[s.Name] {
		earlier = append(earlier, sourcedValue{value, fromFlag, "the first --" + s.Name})
	}
	for _, g := range earlier {
		base, _ := s.kind.parse(g.value)
		if s.isDefault(g.value) || base == used.value {
			continue
		}
		replaced := map[string]sourcedValue{s.Name: {base, fromFile, g.where}}
		if s.riskOf(override{name: s.Name, value: used.value, base: base, file: replaced}) != noRisk {
			return notInForce(g.where, fmt.Sprintf("a later %s replaces it: remove one of them", used.where))
		}
	}
	return nil
}

// checkSwallowedFlags rejects "--name $UNSET --client-cert-auth", where one flag has become the value of another.
func (r *Draft) checkSwallowedFlags(flags map[string]string) {
	for _, f := range Flags() {
		text, isFlag := strings.CutPrefix(flags[f.Name], "-")
		next, _, _ := strings.Cut(strings.TrimPrefix(text, "-"), "=")
		if isFlag && IsFlag(next) && (isProtective(next) || isProtective(f.Name)) {
			r.fail(Invalid("--%s has no value, and would take --%s as one: give it a value, or remove it",
				f.Name, next))
		}
	}
}

func clientsUseTLS(r *Draft) string {
	c := r.settings
	if urls := slices.Concat(c.listenClient, c.clientHTTP); len(urls) > 0 && !c.hasClientTLS() {
		return r.lacksClientTLS(urls[0])
	}
	return ""
}

func clientsCannotBypass(r *Draft) string {
	if bypass := certificateBypass(r.settings.listenClient, r.settings.clientHTTP); bypass != "" {
		return r.lacksClientTLS(bypass)
	}
	return ""
}

func (r *Draft) lacksClientTLS(url string) string {
	if slices.Contains(r.settings.listenClient, url) {
		return r.lacksTLS("listen-client-urls", url)
	}
	return r.lacksTLS("listen-client-http-urls", url) + ". For probes without TLS, use --listen-metrics-urls"
}

func (r *Draft) lacksTLS(name, url string) string {
	where := r.values[name].where
	if g, isSet := environment(r.in, IsSetting)[name]; isSet && r.values[name].origin <= fromFile {
		where = fmt.Sprintf("the configuration file's %s, which overrides %s", name, g.where)
	}
	secure := endpoint.URLOf(endpoint.AddressOf(url), true)
	return fmt.Sprintf("%s has no TLS: change it to %s in %s. During a change to TLS, list both: %[1]s,%[2]s. For a "+
		"server without TLS, remove the TLS settings", url, secure, where)
}

func peersUseTLS(r *Draft) string {
	c := r.settings
	if c.listensForPeerTLS() || c.listenPeer[0] == endpoint.Nowhere {
		return ""
	}
	return r.lacksTLS("listen-peer-urls", c.listenPeer[0])
}

// peersMayUseTLS also holds during etcd's procedure for enabling peer TLS: the members of a running cluster get
// certificates, and then change to https:// one at a time. And it holds if peer keys protect the http:// URLs.
func peersMayUseTLS(r *Draft) string {
	c := r.settings
	isComplete := c.peer.auto || c.peer.files.Cert != "" && c.peer.files.CA != ""
	if isComplete && !anyHasTLS(c.PeerURLs) && (c.Place.HasData || c.requiresPeerKeys()) {
		return ""
	}
	return peersUseTLS(r)
}

func hasClientCA(r *Draft) string {
	if r.settings.client.files.CA != "" || len(r.settings.clientURLs()) == 0 {
		return ""
	}
	return "no CA is set to verify clients with: set --trusted-ca-file to the CA that signs their certificates"
}

func hasPeerCA(r *Draft) string {
	if r.settings.peer.files.CA != "" {
		return ""
	}
	if r.settings.peer.auto {
		return "--peer-auto-tls does not verify peers: replace that flag with --peer-cert-file, --peer-key-file and " +
			`--peer-trusted-ca-file, which "balsa certs init" creates`
	}
	return "no CA is set to verify peers with: set --peer-trusted-ca-file to the CA that signs their certificates"
}

func archiveIsEncrypted(r *Draft) string {
	if b := r.settings.Backup; b.URL == "" || len(b.Keys.Recipients) > 0 {
		return ""
	}
	return `it only decrypts, and new backups would not be encrypted: set --backup-recipients to the public key that ` +
		`"age-keygen -y FILE" prints, or remove it`
}

func hasAuditLog(r *Draft) string {
	if r.settings.AuditLog != "" {
		return ""
	}
	return "there is no audit log: set --audit-log, or remove it"
}
