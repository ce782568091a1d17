package loader

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
)

// tlsSettings is the TLS configuration of one side: clients or peers.
type tlsSettings struct {
	files certs.Config
	auto  bool // generate a self-signed certificate, unless one is configured
	// optional is set for peers that have valid certificate settings, but no TLS listen URL.
	optional bool
}

func (s *tlsSettings) hasCertificate() bool { return s.files.Cert != "" || s.files.Key != "" || s.auto }

var clientTLS = group{"Client TLS, for https:// and unixs:// URLs", []Setting{
	fileSetting("cert-file", "certificate of this member",
		func(c *Server) *string { return &c.client.files.Cert }).onOverride(harmless),
	fileSetting("key-file", "private key of that certificate", func(c *Server) *string { return &c.client.files.Key }).
		onOverride(harmless),
	fileSetting("trusted-ca-file", "CA bundle to verify clients with; clients must then present a certificate",
		func(c *Server) *string { return &c.client.files.CA }).overridableIf(override.wasUnset),
	boolSetting("client-cert-auth",
		"use the common name of a client's certificate as its user; needs --trusted-ca-file",
		func(c *Server) *bool { return &c.client.files.DemandCert }).overridableIf(override.turnsOn),
	fileSetting("client-crl-file", "certificate revocation list",
		func(c *Server) *string { return &c.client.files.CRL }).overridableIf(override.wasUnset),
	namesSetting("client-cert-allowed-cn", "allowed common names of client certificates",
		func(c *Server) *[]string { return &c.client.files.CommonNames }).overridableIf(override.allowsFewer),
	namesSetting("client-cert-allowed-hostname", "allowed host names (SANs) of those certificates",
		func(c *Server) *[]string { return &c.client.files.HostNames }).overridableIf(override.allowsFewer),
	fileSetting("client-cert-file", "certificate for connecting to other servers as a client (default: --cert-file)",
		func(c *Server) *string { return &c.client.files.DialCert }).onOverride(harmless),
	fileSetting("client-key-file", "private key of that certificate", func(c *Server) *string {
		return &c.client.files.DialKey
	}).onOverride(harmless),
	boolSetting("auto-tls", "generate a self-signed certificate if none is set, in DATA-DIR/fixtures/client",
		func(c *Server) *bool { return &c.client.auto }).onOverride(harmlessUnlessInFile),
}}

var peerTLS = group{"Peer TLS, for https:// and unixs:// URLs", []Setting{
	fileSetting("peer-cert-file", "certificate of this member",
		func(c *Server) *string { return &c.peer.files.Cert }).onOverride(harmless),
	fileSetting("peer-key-file", "private key of that certificate", func(c *Server) *string {
		return &c.peer.files.Key
	}).onOverride(harmless),
	fileSetting("peer-trusted-ca-file", "CA bundle to verify peers with",
		func(c *Server) *string { return &c.peer.files.CA }).overridableIf(override.wasUnset),
	boolSetting("peer-client-cert-auth", "require peer certificates; always on with peer TLS",
		func(c *Server) *bool { return &c.peer.files.DemandCert }).overridableIf(override.turnsOn),
	fileSetting("peer-crl-file", "certificate revocation list",
		func(c *Server) *string { return &c.peer.files.CRL }).overridableIf(override.wasUnset),
	namesSetting("peer-cert-allowed-cn", "allowed common names of peer certificates",
		func(c *Server) *[]string { return &c.peer.files.CommonNames }).overridableIf(override.allowsFewer),
	namesSetting("peer-cert-allowed-hostname", "allowed host names (SANs) of those certificates",
		func(c *Server) *[]string { return &c.peer.files.HostNames }).overridableIf(override.allowsFewer),
	textSetting("peer-server-name", "", "name that a dialed peer's certificate must have (default: its URL's host)",
		func(c *Server) *string { return &c.peerServerName }),
	fileSetting("peer-client-cert-file", "certificate for dialing peers (default: --peer-cert-file)",
		func(c *Server) *string { return &c.peer.files.DialCert }).onOverride(harmless),
	fileSetting("peer-client-key-file", "private key of that certificate", func(c *Server) *string {
		return &c.peer.files.DialKey
	}).onOverride(harmless),
	boolSetting("peer-auto-tls", "generate a self-signed certificate if none is set; peers do not verify it",
		func(c *Server) *bool { return &c.peer.auto }).onOverride(harmlessUnlessInFile),
}}

var commonTLS = group{"Client and peer TLS", []Setting{
	newSetting("tls-min-version", "", "minimum TLS version (default: TLS1.2)", kindTLSVersion, tlsVersions,
		func(c *Server, v string) error {
			c.tlsMin = tlsVersionIDs[v]
			return nil
		}).overridableIf(override.raisesMinVersion),
	newSetting("tls-max-version", "", "maximum TLS version (default: the newest)", kindTLSVersion, tlsVersions,
		func(c *Server, v string) error {
			c.tlsMax = tlsVersionIDs[v]
			return nil
		}).overridableIf(override.allowsNewestVersion),
	newSetting("cipher-suites", "", "cipher suites for TLS 1.2 (default: Go's secure suites)", kindList, nil,
		func(c *Server, v string) (err error) {
			c.cipherSuites, err = parseCipherSuites(v)
			return err
		}).overridableIf(override.fewerCipherSuites),
	newSetting("self-signed-cert-validity", "", "validity of self-signed certificates, in years (default: 1)",
		kindNumber, nil, func(c *Server, v string) error {
			n, err := limit(cmp.Or(v, "1"), 100)
			c.selfSigned = time.Duration(n) * 365 * 24 * time.Hour
			return err
		}).onOverride(harmless),
}}

func fileSetting(name, usage string, to func(*Server) *string) Setting {
	s := textSetting(name, "", usage, to)
	s.kind = kindFile
	return s
}

func namesSetting(name, usage string, to func(*Server) *[]string) Setting {
	return newSetting(name, "", usage, kindList, nil, func(c *Server, v string) error {
		*to(c) = items(v)
		return nil
	})
}

var (
	kindFile       = kind{"file", "file", func(v string) (string, error) { return v, nil }}
	kindTLSVersion = kind{"version", "TLS1.2 or TLS1.3", parseTLSVersion}
	tlsVersions    = []string{"TLS1.2", "TLS1.3"}
	tlsVersionIDs  = map[string]uint16{"TLS1.2": tls.VersionTLS12, "TLS1.3": tls.VersionTLS13}
)

// parseTLSVersion accepts TLS1.2 and 1.2, and the spellings of others: VersionTLS12, TLSv1.2.
func parseTLSVersion(v string) (string, error) {
	words := strings.NewReplacer("version", "", "tls", "", "v", "", ".", "", "_", "")
	switch digits := words.Replace(strings.ToLower(unquoted(v))); digits {
	case "":
		return "", nil
	case "12", "13":
		return "TLS1." + digits[1:], nil
	}
	return "", errors.New("must be TLS1.2 or TLS1.3")
}

// parseCipherSuites accepts Go's and etcd's names.
func parseCipherSuites(v string) (ids []uint16, err error) {
	known := map[string]uint16{}
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		known[s.Name] = s.ID
		known[strings.TrimSuffix(s.Name, "_SHA256")] = s.ID // legacy names of the CHACHA20 suites
	}
	for _, name := range items(v) {
		id, ok := known[strings.ToUpper(name)]
		if !ok {
			return nil, fmt.Errorf("contains %q, which is not a known cipher suite: use a name such as "+
				"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func isPlaintext(u string) bool { return !endpoint.IsSecure(u) }

// clientURLs returns all URLs that serve clients.
func (c *Server) clientURLs() []string {
	return slices.Concat(c.listenClient, c.clientHTTP, c.listenMetrics)
}

// checkTLS validates the TLS settings against each other, and reads the files.
func (c *Server) checkTLS() error {
	if c.tlsMin == tls.VersionTLS13 && len(c.cipherSuites) > 0 {
		return Invalid("--cipher-suites applies only to TLS 1.2, which --tls-min-version excludes: remove one " +
			"of them")
	}
	if err := c.checkSecurity(&c.client, "--", c.clientURLs()); err != nil {
		return err
	}
	c.warnPlaintextClients()
	hasListener := c.listenPeer[0] != endpoint.Nowhere
	if hasListener && !c.listensForPeerTLS() && c.peer.hasCertificate() {
		return c.checkOptionalPeerTLS()
	}
	return c.checkSecurity(&c.peer, "--peer-", c.listenPeer)
}

// peerKeysNote is conditional, because the settings do not show whether authentication is enabled.
const peerKeysNote = "Unless clients must log in or present a certificate, such peers prove no key either, and their " +
	"traffic can be read and forged"

// checkOptionalPeerTLS lets a member that listens only on http:// use its certificate with peers that also have one:
// see peersMayUseTLS.
func (c *Server) checkOptionalPeerTLS() error {
	var secure []string
	for _, address := range uniqueAddresses(c.listenPeer) {
		secure = append(secure, transport.URLOf(address, true))
	}
	c.peer.optional = true
	c.notes = append(c.notes, strings.Join(c.listenPeer, ",")+" accepts peers without a certificate, despite the "+
		"peer certificate flags. "+peerKeysNote+": use https:// to require certificates")
	return c.checkSecurity(&c.peer, "--peer-", secure)
}

// warnPlaintextClients warns about plaintext URLs, which are easily left behind in a migration to TLS.
func (c *Server) warnPlaintextClients() {
	urls := slices.Concat(c.listenClient, c.clientHTTP)
	if !slices.ContainsFunc(urls, endpoint.IsSecure) {
		return
	}
	if i := slices.IndexFunc(urls, isPlaintext); i >= 0 {
		if c.client.files.CA != "" || c.client.files.DemandCert {
			c.notes = append(c.notes, fmt.Sprintf("clients need no certificate at %s, which has no TLS", urls[i]))
		}
	} else if i := slices.IndexFunc(c.advertise, isPlaintext); i >= 0 {
		c.notes = append(c.notes, fmt.Sprintf("--advertise-client-urls sends clients to %s, but this member serves "+
			"only TLS: use https:// there", c.advertise[i]))
	}
}

// checkSecurity validates one side, whose flags start with prefix. urls are its listen URLs.
func (c *Server) checkSecurity(s *tlsSettings, prefix string, urls []string) error {
	s.files.MinVersion, s.files.MaxVersion, s.files.CipherSuites = c.tlsMin, c.tlsMax, c.cipherSuites
	first := slices.IndexFunc(urls, endpoint.IsSecure)
	isNamed := s.files.Cert != "" || s.files.Key != ""
	switch {
	case first < 0:
		return nil
	case isNamed && s.auto:
		c.notes = append(c.notes, prefix+"auto-tls has no effect, because a certificate is set")
		s.auto = false
	case !isNamed && !s.auto && s == &c.client && first >= len(c.listenClient)+len(c.clientHTTP):
		return Invalid("%s needs a certificate: client TLS key/cert (--cert-file, --key-file) must be "+
			"provided for metrics secure url", urls[first])
	case !isNamed && !s.auto:
		return Invalid(`%s needs a certificate: set %scert-file and %[2]skey-file; "balsa certs init" creates `+
			`them`, urls[first], prefix)
	}
	if s == &c.peer {
		if err := c.checkPeers(urls); err != nil {
			return err
		}
		if s.files.CA == "" && !s.auto {
			return Invalid("%s needs --peer-trusted-ca-file: any holder of a server certificate from that CA "+
				"can act as a member", urls[first])
		}
		s.files.DemandCert = true
		// A member has a separate certificate for dialing because its main one is not valid for client authentication.
		// The separate one is then often valid for nothing else.
		s.files.Members = s.files.DialCert == ""
	}
	if s.auto {
		s.files.SelfSigned = &certs.Request{CommonName: c.Name, Hosts: hostsOf(urls), Valid: c.selfSigned}
		s.files.TrustAnybody = s.files.CA == ""
	}
	_, err := s.load(slog.New(slog.DiscardHandler))
	return err
}

// checkPeers rejects conflicting peer authentication settings, and warns of those that let anyone act as a member.
func (c *Server) checkPeers(urls []string) error {
	if c.peer.auto && c.peer.files.CA != "" {
		return Invalid("--peer-auto-tls generates a self-signed certificate, but --peer-trusted-ca-file " +
			"requires one signed by a CA: set --peer-cert-file and --peer-key-file, or remove one of the two flags")
	}
	if c.peer.auto && c.client.files.CA == "" {
		c.notes = append(c.notes, `--peer-auto-tls does not authenticate peers: they prove their keys only while `+
			`clients must log in or present a certificate`)
	}
	if !slices.ContainsFunc(urls, isPlaintext) {
		return nil
	}
	for _, address := range uniqueAddresses(urls) {
		without, with := transport.URLOf(address, false), transport.URLOf(address, true)
		there := slices.DeleteFunc(slices.Clone(urls), func(u string) bool { return transport.AddressOf(u) != address })
		if !slices.ContainsFunc(there, isPlaintext) || !slices.ContainsFunc(there, endpoint.IsSecure) {
			return Invalid("--listen-peer-urls: http:// on one address makes TLS optional on all of them. Use "+
				"only https://, or during a migration both schemes for each address: %s,%s", without, with)
		}
	}
	c.notes = append(c.notes, "http:// in --listen-peer-urls accepts peers without a certificate. "+peerKeysNote+
		": once all members have certificates, keep only https://")
	return nil
}

// load reads the files, and logs when they change.
func (s *tlsSettings) load(log *slog.Logger) (*certs.Files, error) {
	config := s.files
	config.Logger = log
	files, err := certs.Load(config)
	if err != nil {
		return nil, Invalid("%w", err)
	}
	return files, nil
}

// ConfigureTLS enables TLS for the URLs that need it.
func (c *Server) ConfigureTLS() error {
	c.Certificates = map[string]func() []*x509.Certificate{}
	if c.hasClientTLS() {
		c.keepSelfSigned(&c.client, "client")
		files, err := c.client.load(c.Logger)
		if err != nil {
			return err
		}
		c.ClientTLS, c.ClientCertAuth = files.Accept(), c.client.files.DemandCert
		c.Certificates["client"] = files.Certificates
	}
	// Without --join, a replacement presents its client certificate to the other members.
	mayLogIn := c.AutoReplace && c.ClientTLS != nil && !c.client.files.TrustAnybody
	if mayLogIn || slices.ContainsFunc(c.JoinEndpoints, endpoint.IsSecure) {
		if err := c.configureJoinTLS(); err != nil {
			return err
		}
	}
	if c.hasPeerTLS() {
		c.keepSelfSigned(&c.peer, "peer")
		files, err := c.peer.load(c.Logger)
		if err != nil {
			return err
		}
		c.PeerTLS = &node.TLS{
			Accept: files.Accept(), Dial: files.Dial(c.peerServerName),
			OrClear: slices.ContainsFunc(c.listenPeer, isPlaintext), Unverified: c.peer.files.TrustAnybody,
		}
		c.PlainPeerURLs = c.peer.optional
		c.Certificates["peer"] = files.Certificates
	}
	return nil
}

// keepSelfSigned keeps a generated certificate where etcd does, because clients and scripts name these files.
func (c *Server) keepSelfSigned(s *tlsSettings, side string) {
	if s.files.SelfSigned == nil {
		return
	}
	s.files.SelfSignedDir = filepath.Join(c.Dir, datadir.CertsDir, side)
	// This may create the data directory, so its entry must be durable. After a failure, certs logs that it cannot
	// save.
	_ = vfs.OS().MkdirAll(s.files.SelfSignedDir)
}

// configureJoinTLS enables TLS for the requests to --join.
func (c *Server) configureJoinTLS() error {
	servers := c.client
	servers.files.CommonNames, servers.files.HostNames = nil, nil // these restrictions apply only to clients
	if servers.files.CA == "" && c.peer.files.CA != "" {
		servers.files.TrustAnybody = false
		return c.joinWithEitherCA(servers)
	}
	if servers.files.TrustAnybody && c.joinUser.DialOptions() != nil {
		return Invalid("--join %s: with --auto-tls this server cannot verify the cluster, and would send the "+
			"password anyway: set the servers' CA with --trusted-ca-file", strings.Join(c.JoinEndpoints, ","))
	}
	files, err := servers.load(c.Logger)
	if err == nil {
		c.JoinTLS = files.Dial
	}
	return err
}

// joinWithEitherCA accepts servers whose certificate is signed by the peer CA or by one of the system's roots. A
// cluster without client certificates has no reason to set a client CA.
func (c *Server) joinWithEitherCA(servers tlsSettings) error {
	known, err := servers.load(c.Logger)
	if err != nil {
		return err
	}
	servers.files.CA = c.peer.files.CA
	own, err := servers.load(c.Logger)
	if err != nil {
		return err
	}
	c.JoinTLS = func(host string) *tls.Config {
		config := own.Dial(host)
		verify, orElse := config.VerifyConnection, known.Dial(host).VerifyConnection
		config.VerifyConnection = func(state tls.ConnectionState) error {
			err := verify(state)
			if err != nil && orElse(state) == nil {
				return nil
			}
			return err
		}
		return config
	}
	return nil
}

// hostsOf returns the names and IP addresses in URLs.
func hostsOf(urls []string) (all []string) {
	for _, s := range urls {
		if u, err := url.Parse(s); err == nil && u.Hostname() != "" && !slices.Contains(all, u.Hostname()) {
			all = append(all, u.Hostname())
		}
	}
	return all
}
