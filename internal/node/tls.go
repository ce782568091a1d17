package node

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

type TLS = transport.TLS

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
