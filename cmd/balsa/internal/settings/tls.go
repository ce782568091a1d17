package settings

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/transport"
)

// tlsSettings is what the settings say about TLS on one side: between clients and this member, or between members.
type tlsSettings struct {
	files certs.Config
	auto  bool // make a certificate for this member, unless one is named
}

var clientTLS = group{"TLS with clients, for https:// and unixs:// URLs", []Setting{
	fileSetting("cert-file", "this member's certificate",
		func(c *Server) *string { return &c.client.files.Cert }),
	fileSetting("key-file", "its key", func(c *Server) *string { return &c.client.files.Key }),
	fileSetting("trusted-ca-file", "the CAs of clients, which need certificates then",
		func(c *Server) *string { return &c.client.files.CA }),
	boolSetting("client-cert-auth", "clients need certificates, by default of a CA that the system trusts",
		func(c *Server) *bool { return &c.client.files.DemandCert }),
	fileSetting("client-crl-file", "certificates that were revoked",
		func(c *Server) *string { return &c.client.files.CRL }),
	namesSetting("client-cert-allowed-cn", "common names, of which a client's certificate must have one",
		func(c *Server) *[]string { return &c.client.files.CommonNames }),
	namesSetting("client-cert-allowed-hostname", "host names, of which it must have one",
		func(c *Server) *[]string { return &c.client.files.HostNames }),
	fileSetting("client-cert-file", "what this member shows as a client of others (default: --cert-file)",
		func(c *Server) *string { return &c.client.files.DialCert }),
	fileSetting("client-key-file", "its key", func(c *Server) *string { return &c.client.files.DialKey }),
	boolSetting("auto-tls", "make a certificate, which clients cannot verify, if none is named",
		func(c *Server) *bool { return &c.client.auto }),
}}

var peerTLS = group{"TLS between members, for https:// URLs", []Setting{
	fileSetting("peer-cert-file", "this member's certificate",
		func(c *Server) *string { return &c.peer.files.Cert }),
	fileSetting("peer-key-file", "its key", func(c *Server) *string { return &c.peer.files.Key }),
	fileSetting("peer-trusted-ca-file", "the CAs of the other members",
		func(c *Server) *string { return &c.peer.files.CA }),
	boolSetting("peer-client-cert-auth", "members need certificates, which they always do with TLS",
		func(c *Server) *bool { return &c.peer.files.DemandCert }),
	fileSetting("peer-crl-file", "certificates that were revoked",
		func(c *Server) *string { return &c.peer.files.CRL }),
	namesSetting("peer-cert-allowed-cn", "common names, of which a member's certificate must have one",
		func(c *Server) *[]string { return &c.peer.files.CommonNames }),
	namesSetting("peer-cert-allowed-hostname", "host names, of which it must have one",
		func(c *Server) *[]string { return &c.peer.files.HostNames }),
	fileSetting("peer-client-cert-file", "what this member shows to members that it dials (default: --peer-cert-file)",
		func(c *Server) *string { return &c.peer.files.DialCert }),
	fileSetting("peer-client-key-file", "its key", func(c *Server) *string { return &c.peer.files.DialKey }),
	boolSetting("peer-auto-tls", "make a certificate, which others cannot verify, if none is named",
		func(c *Server) *bool { return &c.peer.auto }),
}}

var commonTLS = group{"TLS, for both", []Setting{
	{"tls-min-version", "", "the lowest version (default: TLS1.2)", kindTLSVersion, tlsVersions,
		func(c *Server, v string) error {
			c.tlsMin = tlsVersionIDs[v]
			return nil
		}},
	{"tls-max-version", "", "the highest (default: the newest)", kindTLSVersion, tlsVersions,
		func(c *Server, v string) error {
			c.tlsMax = tlsVersionIDs[v]
			return nil
		}},
	{"cipher-suites", "", "for TLS 1.2 (default: those that Go thinks safe)", kindList, nil,
		func(c *Server, v string) (err error) {
			c.cipherSuites, err = parseCipherSuites(v)
			return err
		}},
	{"self-signed-cert-validity", "", "for how many years the server makes its own certificates (default: 1)",
		kindNumber, nil, func(c *Server, v string) error {
			n, err := count(cmp.Or(v, "1"), 100)
			if n == 0 && err == nil {
				err = errors.New("must not be 0")
			}
			c.selfSigned = time.Duration(n) * 365 * 24 * time.Hour
			return err
		}},
}}

func fileSetting(name, usage string, to func(*Server) *string) Setting {
	s := textSetting(name, "", usage, to)
	s.kind = kindFile
	return s
}

func namesSetting(name, usage string, to func(*Server) *[]string) Setting {
	return Setting{name, "", usage, kindList, nil, func(c *Server, v string) error {
		*to(c) = items(v)
		return nil
	}}
}

var (
	kindFile       = kind{"file", "a file", func(v string) (string, error) { return v, nil }}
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

// parseCipherSuites accepts the names that Go and etcd have.
func parseCipherSuites(v string) (ids []uint16, err error) {
	known := map[string]uint16{}
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		known[s.Name] = s.ID
		known[strings.TrimSuffix(s.Name, "_SHA256")] = s.ID // the old names of those with CHACHA20
	}
	for _, name := range items(v) {
		id, ok := known[strings.ToUpper(name)]
		if !ok {
			return nil, fmt.Errorf("contains %q, which is no cipher suite that Go knows, such as "+
				"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func isPlaintext(u string) bool { return !client.IsSecure(u) }

// clientURLs returns all URLs at which clients are answered.
func (c *Server) clientURLs() []string {
	return slices.Concat(c.listenClient, c.clientHTTP, c.listenMetrics)
}

// checkTLS checks what the settings of TLS say together, and reads the files.
func (c *Server) checkTLS() error {
	if c.tlsMin == tls.VersionTLS13 && len(c.cipherSuites) > 0 {
		return cli.InputError("--cipher-suites are those of TLS 1.2, which --tls-min-version excludes: leave one of " +
			"them")
	}
	if err := c.checkSecurity(&c.client, "--", c.clientURLs()); err != nil {
		return err
	}
	c.warnPlaintextClients()
	return c.checkSecurity(&c.peer, "--peer-", c.listenPeer)
}

// warnPlaintextClients warns of what is easily left behind when clients change to TLS.
func (c *Server) warnPlaintextClients() {
	urls := slices.Concat(c.listenClient, c.clientHTTP)
	if !slices.ContainsFunc(urls, client.IsSecure) {
		return
	}
	if i := slices.IndexFunc(urls, isPlaintext); i >= 0 {
		if c.client.files.CA != "" || c.client.files.DemandCert {
			c.notes = append(c.notes, fmt.Sprintf("clients need no certificate at %s, which has no TLS", urls[i]))
		}
	} else if i := slices.IndexFunc(c.advertise, isPlaintext); i >= 0 {
		c.notes = append(c.notes, fmt.Sprintf("--advertise-client-urls sends clients to %s, and this member answers "+
			"only with TLS: write https:// there", c.advertise[i]))
	}
}

// checkSecurity checks the settings of one side, whose flags begin with prefix. urls are where it is answered.
func (c *Server) checkSecurity(s *tlsSettings, prefix string, urls []string) error {
	s.files.MinVersion, s.files.MaxVersion, s.files.CipherSuites = c.tlsMin, c.tlsMax, c.cipherSuites
	first := slices.IndexFunc(urls, client.IsSecure)
	isNamed := s.files.Cert != "" || s.files.Key != ""
	switch {
	case first < 0 && (isNamed || s.files.CA != "" || s.files.DemandCert || s.auto):
		c.notes = append(c.notes, fmt.Sprintf("%s is answered without TLS, and %scert-file and the like do nothing "+
			"there: write https:// for TLS", strings.Join(urls, ","), prefix))
		return nil
	case first < 0:
		return nil
	case isNamed && s.auto:
		c.notes = append(c.notes, prefix+"auto-tls does nothing, because a certificate is named")
		s.auto = false
	case !isNamed && !s.auto:
		return cli.InputError("%s needs a certificate: name it with %scert-file and %[2]skey-file; "+
			"\"balsa certs init\" makes one", urls[first], prefix)
	}
	if s == &c.peer {
		if err := c.checkPeers(urls); err != nil {
			return err
		}
		if s.files.CA == "" && !s.auto {
			return cli.InputError("%s needs --peer-trusted-ca-file: whoever has a server's certificate of that CA "+
				"can be "+
				"a member", urls[first])
		}
		s.files.DemandCert = true
		// Members with a second certificate for dialling have it because the first is not good for clients. The second
		// is then often good for nothing else.
		s.files.Members = s.files.DialCert == ""
	}
	if s.auto {
		s.files.SelfSigned = &certs.Request{CommonName: c.Config.Name, Hosts: hostsOf(urls), Valid: c.selfSigned}
		s.files.TrustAnybody = s.files.CA == "" && (s == &c.peer || !s.files.DemandCert)
	}
	_, err := s.load(slog.New(slog.DiscardHandler))
	return err
}

// checkPeers refuses settings that say two things of who can be a member, and warns of those that let anybody be one.
func (c *Server) checkPeers(urls []string) error {
	if c.peer.auto && c.peer.files.CA != "" {
		return cli.InputError("--peer-auto-tls makes a certificate that no CA has signed, and --peer-trusted-ca-file " +
			"demands one of a CA: name it with --peer-cert-file and --peer-key-file, or leave one of them out")
	}
	if c.peer.auto {
		c.notes = append(c.notes, "--peer-auto-tls lets everybody be a member who reaches --listen-peer-urls: "+
			"\"balsa certs init\" makes certificates for members")
	}
	if !slices.ContainsFunc(urls, isPlaintext) {
		return nil
	}
	for _, address := range uniqueAddresses(urls) {
		without, with := transport.URLOf(address, false), transport.URLOf(address, true)
		there := slices.DeleteFunc(slices.Clone(urls), func(u string) bool { return transport.AddressOf(u) != address })
		if !slices.ContainsFunc(there, isPlaintext) || !slices.ContainsFunc(there, client.IsSecure) {
			return cli.InputError("--listen-peer-urls: with http:// at one address, members need no TLS at any of "+
				"them. "+
				"Write https:// alone, or for a time both for each address: %s,%s", without, with)
		}
	}
	c.notes = append(c.notes, "members may speak without TLS, and others can read and forge that: once all members "+
		"speak TLS, write https:// alone in --listen-peer-urls")
	return nil
}

// load reads the files, and says in the log when they change.
func (s *tlsSettings) load(log *slog.Logger) (*certs.Files, error) {
	config := s.files
	config.Logger = log
	files, err := certs.Load(config)
	if err != nil {
		return nil, cli.InputError("%w", err)
	}
	return files, nil
}

// ConfigureTLS lets the server speak TLS where its URLs say so.
func (c *Server) ConfigureTLS() error {
	c.Config.Certificates = map[string]func() []*x509.Certificate{}
	if slices.ContainsFunc(c.clientURLs(), client.IsSecure) {
		files, err := c.client.load(c.Config.Logger)
		if err != nil {
			return err
		}
		c.Config.ClientTLS, c.Config.ClientCertAuth = files.Accept(), c.client.files.DemandCert
		c.Config.Certificates["client"] = files.Certificates
	}
	if slices.ContainsFunc(c.join, client.IsSecure) {
		if err := c.configureJoinTLS(); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(c.listenPeer, client.IsSecure) {
		files, err := c.peer.load(c.Config.Logger)
		if err != nil {
			return err
		}
		c.Config.PeerTLS = &balsa.TLS{
			Accept: files.Accept(), Dial: files.Dial(""), OrClear: slices.ContainsFunc(c.listenPeer, isPlaintext),
			Unverified: c.peer.files.TrustAnybody,
		}
		c.Config.Certificates["peer"] = files.Certificates
	}
	return nil
}

// configureJoinTLS lets the server ask those of --join with TLS.
func (c *Server) configureJoinTLS() error {
	servers := c.client
	servers.files.CommonNames, servers.files.HostNames = nil, nil // they are demanded of clients
	if servers.files.CA == "" && c.peer.files.CA != "" {
		servers.files.TrustAnybody = false
		return c.joinWithEitherCA(servers)
	}
	if servers.files.TrustAnybody && c.joinUser.DialOptions() != nil {
		return cli.InputError("--join %s: with --auto-tls this server cannot tell who answers there, and would send "+
			"the "+
			"password all the same: name the servers' CA with --trusted-ca-file", strings.Join(c.join, ","))
	}
	files, err := servers.load(c.Config.Logger)
	if err == nil {
		c.joinTLS = files.Dial
	}
	return err
}

// joinWithEitherCA takes servers with a certificate of the members' CA, or of one that the system trusts. Clients that need
// no certificates are no reason to name a CA of clients.
func (c *Server) joinWithEitherCA(servers tlsSettings) error {
	known, err := servers.load(c.Config.Logger)
	if err != nil {
		return err
	}
	servers.files.CA = c.peer.files.CA
	own, err := servers.load(c.Config.Logger)
	if err != nil {
		return err
	}
	c.joinTLS = func(host string) *tls.Config {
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
