package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// HasTLS reports whether any of the listen addresses has TLS.
func HasTLS(addresses ...[]string) bool {
	return slices.ContainsFunc(slices.Concat(addresses...), func(address string) bool {
		e, err := endpoint.ParseListen(address)
		return err == nil && e.Secure
	})
}

// CertificateBypass returns a listen address at which clients would need no certificate although the server requires
// one, or "". Two kinds of plaintext addresses are deliberate, and do not count:
//
//   - One that is also listed with TLS, as during a change to TLS.
//   - A loopback address or Unix socket in clients, beside an address with TLS. Installers add one for local tools.
func CertificateBypass(clients, clientHTTP []string) string {
	for _, address := range withoutTLSTwin(clients) {
		e, _ := endpoint.ParseListen(address)
		isLocal := e.Network == "unix" || endpoint.IsLocal(e.Address)
		if !isLocal || !HasTLS(clients) {
			return address
		}
	}
	if plaintext := withoutTLSTwin(clientHTTP); len(plaintext) > 0 {
		return plaintext[0]
	}
	return ""
}

// withoutTLSTwin returns the valid addresses that are listed only without TLS.
func withoutTLSTwin(addresses []string) (plaintext []string) {
	for _, address := range addresses {
		twin, err := endpoint.ParseListen(address)
		twin.Secure = true
		isTwin := func(other string) bool {
			e, _ := endpoint.ParseListen(other)
			return e == twin
		}
		if err == nil && !slices.ContainsFunc(addresses, isTwin) {
			plaintext = append(plaintext, address)
		}
	}
	return plaintext
}

// CheckProtection returns an error for a field of server.Config that would protect nothing. Package loader does that
// for flags, with the same rule for listeners.
func (s *Settings) CheckProtection(clientTLS *tls.Config) error {
	if s.AuditLog == "" && (len(s.AuditCalls) > 0 || s.AuditLogBytes != 0) {
		return errors.New("server: Config.AuditCalls or AuditLogBytes is set, but there is no audit log: set " +
			"Config.AuditLog, or leave them unset")
	}
	if len(s.ListenClients)+len(s.ListenClientHTTP) == 0 {
		return nil
	}
	verifies := clientTLS != nil && clientTLS.ClientAuth >= tls.VerifyClientCertIfGiven
	requires := clientTLS != nil && clientTLS.ClientAuth != tls.VerifyClientCertIfGiven &&
		clientTLS.ClientAuth >= tls.RequireAnyClientCert
	bypass := CertificateBypass(s.ListenClients, s.ListenClientHTTP)
	switch {
	case clientTLS != nil && !HasTLS(s.ListenClients, s.ListenClientHTTP, s.ListenHTTP):
		return errors.New("server: Config.ClientTLS is set, but no listen address has TLS: write https://HOST:PORT " +
			"in Config.ListenClients")
	case (requires || s.ClientCertAuth) && bypass != "":
		return fmt.Errorf("server: Config.ClientTLS or ClientCertAuth requires client certificates, but %s has no "+
			"TLS: write it with https:// or unixs://, and set Config.ClientTLS", bypass)
	case verifies && clientTLS.ClientCAs == nil:
		return errors.New("server: Config.ClientTLS would accept a client certificate from any public CA: set its " +
			"ClientCAs, or the CA in certs.Config")
	}
	return nil
}
