package balsa

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/transport"
)

// TLS secures all that the members of a cluster say to each other: see Config.TLS. Each member shows the others a
// certificate, and speaks only with those that show one of the cluster's CA.
//
// The functions of a tls.Config (GetConfigForClient, GetCertificate, GetClientCertificate, VerifyConnection) are asked
// about each new connection. So certificates and CAs can change while the member runs. Package certs makes such
// configurations from files:
//
//	files, err := certs.Load(certs.Config{Cert: "member.crt", Key: "member.key", CA: "ca.crt"})
//	...
//	config.TLS = &balsa.TLS{Accept: files.Accept(), Dial: files.Dial("")}
//
// Connections that are open stay open when certificates change or expire.
type TLS struct {
	// Accept is for connections that other members open to this one, and Dial for those that this member opens. Both
	// can be the same tls.Config, with this member's certificate, and the cluster's CA as RootCAs.
	//
	// Other members must show a certificate whatever Accept.ClientAuth says. If Accept has no ClientCAs, its RootCAs
	// count. And a member's certificate must be good for the address at which it is dialled, as in a browser, or else
	// for Dial.ServerName, if that is set. So if members can move to other addresses, give all certificates one name in
	// common, and set ServerName to it.
	Accept, Dial *tls.Config
	// OrClear also takes connections without TLS, and speaks without TLS where TLS does not work. It is for a cluster
	// that changes from one to the other, member by member. While it is set, all that members say can be read and
	// forged, and Status.Unsafe says so.
	//
	// First restart each member with it, one after the other. When Status.Unsafe names no other member any more, on
	// any of them, restart each without OrClear. The way back is the same: with OrClear, and then without TLS. A member
	// that was down meanwhile starts with the configuration that the others have now.
	OrClear bool
	// Unverified says that Accept and Dial take every certificate, whoever has signed it. It changes nothing but
	// Status.Unsafe: everybody who reaches the members' addresses can be a member then.
	Unverified bool
	// VerifyMember, if it is set, returns an error if a certificate is not that of the member with the given ID. The
	// certificate's CA, and the name by which the member was dialled, have been checked before. Without VerifyMember,
	// each server that has a certificate of the cluster is believed to be the member that it says it is. If the
	// certificate of each member has a name of its own, this is enough:
	//
	//	func(id balsa.NodeID, c *x509.Certificate) error { return c.VerifyHostname(fmt.Sprintf("member-%d", id)) }
	VerifyMember func(id NodeID, certificate *x509.Certificate) error
}

// FindPlace is FindPlace for a cluster whose members speak TLS. If t is nil, they do not.
func (t *TLS) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{TLS: t}.FindPlace(ctx, peer, address)
}

// FindMember is FindMember for a cluster whose members speak TLS. If t is nil, they do not.
func (t *TLS) FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return t.FindPlace(ctx, peer, fmt.Sprintf("%s%x", byID, uint64(id)))
}

func (t *TLS) transport() *transport.TLS { return (*transport.TLS)(t) }

// unsafe is Status.Unsafe.
func (n *Node[C, R]) unsafe() string {
	if n.config.TLS == nil {
		return ""
	}
	var all []string
	if n.config.TLS.Unverified {
		all = append(all, "everybody who reaches the members' addresses can be a member, because their certificates "+
			"are not verified")
	}
	if n.config.TLS.OrClear {
		all = append(all, n.speaksClear())
	}
	return strings.Join(all, "; ")
}

// speaksClear says with whom this member speaks without TLS, while TLS.OrClear is set.
func (n *Node[C, R]) speaksClear() string {
	var clear []string
	for _, c := range n.Connections() {
		if c.Connected && !c.TLS {
			clear = append(clear, c.ID.Hex())
		}
	}
	const may = "members may speak without TLS, because TLS.OrClear is set"
	if len(clear) == 0 {
		return may
	}
	return fmt.Sprintf("%s, and this one does with %s", may, strings.Join(clear, ", "))
}
