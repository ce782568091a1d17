package balsa

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// TLS configures mutual TLS between members: see Config.TLS. Each member presents a certificate, and accepts only peers
// with one from the cluster's CA.
//
// The callbacks of a tls.Config (GetConfigForClient, GetCertificate, GetClientCertificate, VerifyConnection) run for
// each new connection, so certificates and CAs can be rotated without a restart. Package certs builds such
// configurations from files:
//
//	files, err := certs.Load(certs.Config{Cert: "member.crt", Key: "member.key", CA: "ca.crt"})
//	...
//	config.TLS = &balsa.TLS{Accept: files.Accept(), Dial: files.Dial("")}
//
// With package certs, an established connection is closed when its certificate is revoked, or its CA is no longer
// trusted. With other configurations it stays open. Expiry closes no connection.
type TLS struct {
	// Accept is for incoming connections, and Dial for outgoing ones. Both can be the same tls.Config, with this
	// member's certificate, and the cluster's CA as RootCAs.
	//
	// Client certificates are required regardless of Accept.ClientAuth. If Accept has no ClientCAs, its RootCAs are
	// used. A member's certificate must be valid for the address at which it is dialled, or for Dial.ServerName if that
	// is set. So if members can change their addresses, give all certificates a common name, and set ServerName to it.
	Accept, Dial *tls.Config
	// OrClear allows plaintext: it accepts connections without TLS, and falls back to plaintext where TLS fails. It is
	// for a rolling migration to or from TLS. While it is set, peer traffic can be read and forged, and Status.Unsafe
	// says so.
	//
	// To enable TLS, restart the members one by one with OrClear. When no member's Status.Unsafe lists a peer, restart
	// each without OrClear. To disable TLS, restart with OrClear, and then without TLS. A member that was down in the
	// meantime starts with the configuration that the others have now.
	OrClear bool
	// Unverified declares that Accept and Dial skip certificate verification. Its only effect is on Status.Unsafe,
	// which then warns that anyone who reaches the peer addresses can act as a member.
	Unverified bool
	// VerifyMember, if set, binds certificates to member IDs: it returns an error if the certificate does not belong to
	// the given member. The CA and the dialled name have been verified before. Without it, any holder of a cluster
	// certificate can claim any member ID. If each member's certificate has its own name, this is enough:
	//
	//	func(id balsa.NodeID, c *x509.Certificate) error { return c.VerifyHostname(fmt.Sprintf("member-%d", id)) }
	VerifyMember func(id NodeID, certificate *x509.Certificate) error
}

func (t *TLS) transport() *transport.TLS { return (*transport.TLS)(t) }

// unsafe returns Status.Unsafe.
func (n *Node[C, R]) unsafe() string {
	if n.config.TLS == nil {
		return ""
	}
	var all []string
	if n.config.TLS.Unverified {
		all = append(all, "anyone who reaches the peer addresses can act as a member, because certificates are not "+
			"verified")
	}
	if n.config.TLS.OrClear {
		all = append(all, n.plaintextWarning())
	}
	return strings.Join(all, "; ")
}

// plaintextWarning returns the warning for TLS.OrClear, with the peers that are connected without TLS.
func (n *Node[C, R]) plaintextWarning() string {
	var plaintext []string
	for _, c := range n.Connections() {
		if c.Connected && !c.TLS {
			plaintext = append(plaintext, c.ID.Hex())
		}
	}
	const warning = "members may connect without TLS, because TLS.OrClear is set (--listen-peer-urls has http://)"
	if len(plaintext) == 0 {
		return warning
	}
	return fmt.Sprintf("%s; connected without TLS: %s", warning, strings.Join(plaintext, ", "))
}
