package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
)

// Config names the PEM files, and sets the requirements for the peer's certificate. All fields are optional.
type Config struct {
	// Cert and Key are the local certificate, followed by its intermediates, and its private key. Without them no
	// connection can be accepted, and no client certificate is presented when dialing.
	Cert, Key string
	// SelfSigned describes a self-signed certificate to use if Cert is empty. It is regenerated before it expires.
	// Only a peer that has a copy of it can verify it.
	SelfSigned *Request
	// SelfSignedDir is an existing directory in which that certificate is kept, as cert.pem and key.pem. An existing
	// pair is used regardless of the names in it. Without SelfSignedDir, each Load generates a new certificate.
	SelfSignedDir string
	// DialCert and DialKey are the client certificate and its key. The default is Cert and Key.
	DialCert, DialKey string
	// CA holds the certificates of the trusted CAs. The default is the system's trust store. If CA is set, clients must
	// present a certificate that one of them signed (mTLS).
	CA string
	// CRL is the CAs' certificate revocation list, in PEM or DER.
	CRL string

	// DemandCert requires a client certificate even if CA is empty.
	DemandCert bool
	// CommonNames and HostNames are allowlists: the peer's certificate must have one of the names, whichever side
	// dialed. Set at most one of the two. HostNames may include IP addresses.
	CommonNames, HostNames []string
	// Members rejects client-only certificates, such as those that "balsa certs init" issues for clients. Without it,
	// any client with a certificate from the members' CA can act as a member.
	Members bool
	// TrustAnybody accepts any certificate, regardless of its signer. Connections are encrypted but not authenticated.
	TrustAnybody bool

	// MinVersion and MaxVersion are TLS versions as in crypto/tls. The default minimum is 1.2. CipherSuites apply only
	// to 1.2.
	MinVersion, MaxVersion uint16
	CipherSuites           []uint16

	// Logger logs reloads of changed files. The default is slog.Default.
	Logger *slog.Logger
}

// check returns an error for the first invalid field.
func (c Config) check() error {
	switch {
	case (c.Cert == "") != (c.Key == ""):
		return fmt.Errorf("certs: certificate %q and key %q: set both or neither", c.Cert, c.Key)
	case (c.DialCert == "") != (c.DialKey == ""):
		return fmt.Errorf("certs: client certificate %q and key %q: set both or neither",
			c.DialCert, c.DialKey)
	case len(c.CommonNames) > 0 && len(c.HostNames) > 0:
		return errors.New("certs: allowed common names and allowed host names are mutually exclusive: set only one")
	case len(c.CommonNames)+len(c.HostNames) > 0 && !c.requiresCert():
		return errors.New("certs: allowed names require client certificates: set the trusted CA")
	case c.MaxVersion != 0 && c.MaxVersion < c.minVersion():
		return fmt.Errorf("certs: the maximum TLS version, %s, is below the minimum, %s",
			tls.VersionName(c.MaxVersion), tls.VersionName(c.minVersion()))
	}
	return nil
}

func (c Config) requiresCert() bool { return c.CA != "" || c.DemandCert }

func (c Config) minVersion() uint16 {
	if c.MinVersion == 0 {
		return tls.VersionTLS12
	}
	return c.MinVersion
}
