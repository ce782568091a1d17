package drill

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/certs"
)

const (
	validity     = 10 * 365 * 24 * time.Hour
	rootPassword = "secret"
)

// pki has the certificates of a plan with TLS. They are on no host's disk, so disk faults spare them.
type pki struct {
	dir string
	ca  *certs.CA
	// root is for the model's clients. Unlike a password, a certificate also works without a quorum.
	root    tls.Certificate
	trusted *x509.CertPool
}

func newCA() *certs.CA {
	ca, err := certs.NewCA("drill", validity)
	must(err)
	return ca
}

func newPKI(dir string) *pki {
	p := &pki{dir: dir, ca: newCA(), trusted: x509.NewCertPool()}
	must(os.Mkdir(dir, 0o700), os.WriteFile(p.path("ca.crt"), p.ca.Cert, 0o600))
	p.trusted.AppendCertsFromPEM(p.ca.Cert)
	p.issue(p.ca, "operator")
	p.issue(p.ca, "root")
	var err error
	p.root, err = tls.LoadX509KeyPair(p.path("root.crt"), p.path("root.key"))
	must(err)
	return p
}

func (p *pki) path(name string) string { return filepath.Join(p.dir, name) }

func (p *pki) issue(ca *certs.CA, name string, hosts ...string) {
	pair, err := ca.Issue(certs.Request{CommonName: name, Hosts: hosts, Valid: validity})
	must(err, os.WriteFile(p.path(name+".crt"), pair.Cert, 0o600), os.WriteFile(p.path(name+".key"), pair.Key, 0o600))
}

func (p *pki) clientConfig(host string) *tls.Config {
	return &tls.Config{
		ServerName: host, RootCAs: p.trusted, Certificates: []tls.Certificate{p.root}, NextProtos: []string{"h2"},
	}
}

func (p plan) hasPeerTLS() bool { return p.TLS && !p.PlainPeers }

// securityFlags are a server's.
func (d *drill) securityFlags(h *host) (flags []string) {
	if !d.TLS {
		return nil
	}
	ports := []string{""}
	if d.hasPeerTLS() {
		ports = append(ports, "peer-")
	}
	for _, port := range ports {
		own := d.pki.path(port + h.ip)
		flags = append(flags, "--"+port+"cert-file", own+".crt", "--"+port+"key-file", own+".key",
			"--"+port+"trusted-ca-file", d.pki.path("ca.crt"))
	}
	return append(flags, "--client-cert-auth", "--bcrypt-cost", "4")
}

// environment returns the variables of a host's processes.
func (d *drill) environment(h *host) map[string]string {
	env := map[string]string{}
	if d.TLS && h == d.laptop {
		env["BALSA_CACERT"] = d.pki.path("ca.crt")
		env["BALSA_CERT"], env["BALSA_KEY"] = d.pki.path("operator.crt"), d.pki.path("operator.key")
	}
	if d.Auth && (!d.hasPeerTLS() || h == d.laptop || h == d.shell) { // a server with a peer certificate needs no login
		env["BALSA_USER"], env["BALSA_PASSWORD"] = "root", rootPassword
	}
	return env
}

func (d *drill) enableAuth() {
	d.succeeds("user", "add", "root:"+rootPassword)
	d.succeeds("user", "grant-role", "root", "root")
	d.succeeds("auth", "enable")
	d.recordChange(d.write(d.members[0]), authEnabled)
}

func (d *drill) renewCertificates(hosts ...*host) bool {
	if !d.TLS {
		return false
	}
	for _, h := range hosts {
		d.logf("  issue certificates for %s", h)
		d.pki.issue(d.pki.ca, h.ip, h.ip)
		d.pki.issue(d.pki.ca, "peer-"+h.ip, h.ip)
		h.untrusted = false
	}
	return len(hosts) > 0
}

// renewByOtherCA leaves the established connections working, so only a check of the files can notice it.
func (d *drill) renewByOtherCA(h *host) {
	if !d.hasPeerTLS() || len(d.members) == 1 {
		return
	}
	ca := newCA()
	for _, h := range d.some(h) {
		d.logf("  renew the peer certificate of %s with a CA that no member trusts", h)
		d.pki.issue(ca, "peer-"+h.ip, h.ip)
		h.untrusted, h.disturbed = true, true
	}
}

func (d *drill) fixCertificates() bool {
	return d.renewCertificates(filter(d.hosts, func(h *host) bool { return h.untrusted })...)
}
