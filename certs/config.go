package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
)

// Config names the files, all of them in PEM, and says what is demanded of the other side. Every field may be empty.
type Config struct {
	// Cert and Key are this program's certificate, with those between it and the CA, and its private key. Without them
	// nothing can be accepted, and whoever is dialled is shown no certificate.
	Cert, Key string
	// SelfSigned is what a certificate is made for if there is no Cert. No file has it: it is made anew at each start,
	// and before it ends. Nobody can verify it.
	SelfSigned *Request
	// DialCert and DialKey are shown to whoever is dialled; by default Cert and Key.
	DialCert, DialKey string
	// CA has the certificates of the CAs that are trusted; by default those that the operating system trusts. Who
	// connects to this program needs a certificate of theirs if CA is set.
	CA string
	// CRL has the certificates that the CAs have revoked, in PEM or DER.
	CRL string

	// DemandCert demands a certificate of those who connect even without CA.
	DemandCert bool
	// CommonNames and HostNames are names, of which the certificate on the other side must have one, whoever has
	// dialled. Only one of the two lists may be set. HostNames may also have IP addresses.
	CommonNames, HostNames []string
	// Members refuses those who connect with a certificate for clients alone, as "balsa certs init" makes them for
	// clients. Without it every client with a certificate of the members' CA can be a member.
	Members bool
	// TrustAnybody takes every certificate, whoever has signed it. All is encrypted, but nobody knows for whom.
	TrustAnybody bool

	// MinVersion and MaxVersion are versions as in crypto/tls; by default at least 1.2. CipherSuites are for 1.2 alone.
	MinVersion, MaxVersion uint16
	CipherSuites           []uint16

	// Logger is told of files that have changed; by default it is slog.Default.
	Logger *slog.Logger
}

// check returns an error about the first field that cannot work.
func (c Config) check() error {
	switch {
	case (c.Cert == "") != (c.Key == ""):
		return fmt.Errorf("certs: certificate %q and key %q: set both or neither", c.Cert, c.Key)
	case (c.DialCert == "") != (c.DialKey == ""):
		return fmt.Errorf("certs: client certificate %q and key %q: set both or neither",
			c.DialCert, c.DialKey)
	case len(c.CommonNames) > 0 && len(c.HostNames) > 0:
		return errors.New("certs: allowed common names and allowed host names are mutually exclusive: set only one")
	case len(c.CommonNames)+len(c.HostNames) > 0 && !c.demandsCert():
		return errors.New("certs: allowed names require client certificates: set the trusted CA")
	case c.MaxVersion != 0 && c.MaxVersion < c.minVersion():
		return fmt.Errorf("certs: the maximum TLS version, %s, is below the minimum, %s",
			tls.VersionName(c.MaxVersion), tls.VersionName(c.minVersion()))
	}
	return nil
}

func (c Config) demandsCert() bool { return c.CA != "" || c.DemandCert }

func (c Config) minVersion() uint16 {
	if c.MinVersion == 0 {
		return tls.VersionTLS12
	}
	return c.MinVersion
}
