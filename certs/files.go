package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/base/certwatch"
)

// checkInterval is the minimum time between two checks for changed files. Handshakes and Files.sweep run them.
const checkInterval = time.Second

// Files holds certificates, CAs and a CRL, and reloads them when their files change. It is safe for concurrent use.
type Files struct {
	config Config
	now    func() time.Time
	inUse  atomic.Pointer[contents]
	open   openConns

	mu        sync.Mutex // held while files are read; a handshake that finds it held does not wait
	lastCheck time.Time

	selfSigned *tls.Certificate // for Config.SelfSigned

	// Each is nil if its file is not configured.
	pair, dialPair *part[*tls.Certificate]
	cas            *part[*x509.CertPool]
	revoked        *part[revocations]
}

// contents is an immutable snapshot of all parsed files.
type contents struct {
	pair, dialPair *tls.Certificate
	cas            *x509.CertPool
	revoked        revocations
	accept         *tls.Config
}

// Load reads the files. An error names the invalid file. Relative paths are resolved now, for all later reloads.
func Load(config Config) (*Files, error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	if config.Logger == nil {
		config.Logger = slog.Default()
	}
	config.SelfSignedDir = abspath.Of(config.SelfSignedDir)
	f := &Files{config: config, now: time.Now}
	f.pair = newPart("certificate", f.parsePair, config.Cert, config.Key)
	f.dialPair = newPart("certificate", f.parsePair, config.DialCert, config.DialKey)
	f.cas = newPart("CAs", parseCAs, config.CA)
	f.revoked = newPart("revoked certificates", parseRevoked, config.CRL)
	if err := errors.Join(f.pair.load(), f.dialPair.load(), f.cas.load(), f.revoked.load()); err != nil {
		return nil, err
	}
	// Only now, so that the errors above name the files as the caller has.
	f.pair.resolvePaths()
	f.dialPair.resolvePaths()
	f.cas.resolvePaths()
	f.revoked.resolvePaths()
	f.lastCheck = f.now()
	if _, err := f.renew(f.lastCheck); err != nil {
		return nil, err
	}
	f.publish()
	return f, nil
}

// parsePair rejects an expired certificate, except at startup: the one in use may be better.
func (f *Files) parsePair(files [][]byte) (*tls.Certificate, error) {
	pair, err := parsePair(files)
	if err == nil && f.inUse.Load() != nil && time.Now().After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("the certificate expired on %v", pair.Leaf.NotAfter)
	}
	return pair, err
}

// Accept returns a configuration for a listener. It picks up changes to the files. protocols are the ALPN protocols.
//
// Modifying the configuration has no effect: each connection uses the one that GetConfigForClient returns.
func (f *Files) Accept(protocols ...string) *tls.Config {
	first := f.inUse.Load().accept
	return &tls.Config{
		// These three are for applications that inspect them, and otherwise unused.
		MinVersion: f.config.minVersion(), ClientAuth: first.ClientAuth, ClientCAs: first.ClientCAs,
		NextProtos: protocols,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			now := f.current()
			if now.pair == nil {
				return nil, errors.New("certs: no server certificate is configured")
			}
			if hello != nil {
				certwatch.Offer(hello.Context(), f.watcher(x509.ExtKeyUsageClientAuth))
			}
			c := now.accept.Clone()
			c.NextProtos = protocols
			return c, nil
		},
	}
}

// Dial returns a configuration for dialing host, a name or IP address that the server's certificate must have. It picks
// up changes to the files.
//
// If host is empty, the certificate is verified against each connection's ServerName. crypto/tls does not report a
// ServerName that is an IP address, so such a connection fails. balsa.TLS does report it, so Dial("") is correct there.
func (f *Files) Dial(host string) *tls.Config {
	return &tls.Config{
		MinVersion: f.config.minVersion(), MaxVersion: f.config.MaxVersion, CipherSuites: f.config.CipherSuites,
		ServerName: host,
		// crypto/tls reads RootCAs only once, so verifyServer checks the certificate against the current CAs.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			state.ServerName = cmp.Or(host, state.ServerName)
			now := f.current()
			return cmp.Or(f.config.verifyServer(now.cas, state), f.config.verify(now.revoked, state))
		},
		// With Certificates instead, crypto/tls would present none if the server lists other CAs, and the server would
		// misleadingly report a missing certificate.
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if request != nil {
				certwatch.Offer(request.Context(), f.watcher(x509.ExtKeyUsageServerAuth))
			}
			now := f.current()
			return cmp.Or(now.dialPair, now.pair, &tls.Certificate{}), nil
		},
	}
}

// Certificate returns the server certificate, or nil if there is none.
func (f *Files) Certificate() *x509.Certificate {
	if now := f.current(); now.pair != nil {
		return now.pair.Leaf
	}
	return nil
}

// Certificates returns the one or two local certificates: the server certificate and the client certificate.
func (f *Files) Certificates() (all []*x509.Certificate) {
	now := f.current()
	for _, pair := range []*tls.Certificate{now.pair, now.dialPair} {
		if pair != nil {
			all = append(all, pair.Leaf)
		}
	}
	return all
}

// current returns the parsed files. It first reloads changed ones if checkInterval has passed.
func (f *Files) current() *contents {
	if f.mu.TryLock() {
		defer f.mu.Unlock()
		if now := f.now(); now.Sub(f.lastCheck) >= checkInterval || now.Before(f.lastCheck) {
			f.reload(now)
		}
	}
	return f.inUse.Load()
}

// reload reloads the files that have changed.
func (f *Files) reload(now time.Time) {
	f.lastCheck = now
	log := f.config.Logger
	results := []result{f.pair.reload(now, log), f.dialPair.reload(now, log), f.cas.reload(now, log),
		f.revoked.reload(now, log)}
	isNew, err := f.renew(now)
	if err != nil {
		log.Error("failed to renew the expiring self-signed certificate", "error", err)
	}
	for _, r := range results {
		isNew = isNew || r == reloaded
		if r == unsettled {
			f.lastCheck = time.Time{} // the next handshake checks again
		}
	}
	if isNew {
		f.publish()
	}
}

// publish makes new handshakes use the loaded files.
func (f *Files) publish() {
	c := &contents{
		pair: cmp.Or(f.pair.get(), f.selfSigned), dialPair: f.dialPair.get(),
		cas: f.cas.get(), revoked: f.revoked.get(),
	}
	c.accept = &tls.Config{
		MinVersion: f.config.minVersion(), MaxVersion: f.config.MaxVersion, CipherSuites: f.config.CipherSuites,
		VerifyConnection: func(state tls.ConnectionState) error {
			if err := cmp.Or(f.config.verifyMember(state), f.config.verify(c.revoked, state)); err != nil {
				return fmt.Errorf("client certificate authentication failed: %w", err)
			}
			return nil
		},
	}
	if c.pair != nil {
		c.accept.Certificates = []tls.Certificate{*c.pair}
	}
	if f.config.requiresCert() {
		c.accept.ClientAuth, c.accept.ClientCAs = tls.RequireAndVerifyClientCert, c.cas
		if f.config.TrustAnybody {
			c.accept.ClientAuth = tls.RequireAnyClientCert
		}
		// A resumed session would not be verified against CAs that have changed since.
		c.accept.SessionTicketsDisabled = true
	}
	f.inUse.Store(c)
}
