package keyring

import (
	"context"

	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A member that has missed an addition may form a majority with the new member alone. So the new member's own
// configuration must suffice as evidence.

// askForSignature returns the member for which the server at an address has a signed pin of a key, or zero.
func (r *Keyring) askForSignature(
	ctx context.Context, own raft.ConfigurationAt, key peerkey.Key, address string,
) confirmation {
	ctx, cancel := context.WithTimeout(ctx, r.queryTimeout())
	defer cancel()
	conn, err := r.config.Dialer.Connect(ctx, address)
	if err != nil {
		return confirmation{}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.Write(wire.AppendHello(nil, peerquery.LogReport())) // after an error, the read fails too
	report, err := resume.ReadReport(conn)
	if err != nil {
		return confirmation{}
	}
	cluster, _, _ := r.config.Member.Self()
	return followSignatures(cluster, own, report.Members(), key)
}

// followSignatures looks for a chain of signatures from a key that own pins to one in the untrusted configuration
// theirs.
func followSignatures(
	cluster uint64, own raft.ConfigurationAt, theirs raft.Configuration, key peerkey.Key,
) confirmation {
	var signers []peerkey.Key
	for _, m := range own.Members {
		signers = append(signers, pinOf(m))
	}
	isVerified := map[raft.NodeID]bool{}
	for i := 0; i < len(signers); i++ {
		for _, m := range theirs.Members {
			pin := peerkey.PinOf(m.Name)
			// An earlier pin that own does not have was removed or replaced.
			//mutant:true 1 removed-member-shows-its-signature
			//mutant:true 3 any-signature-confirms-a-key
			isNew := pin.Base >= own.Index && !isVerified[m.ID] && pin.IsSignedBy(signers[i], cluster, m.ID)
			if !isNew {
				continue
			}
			if pin.Key == key {
				return confirmation{member: m.ID, version: pin.Base + 1}
			}
			isVerified[m.ID] = true
			signers = append(signers, pin.Key)
		}
	}
	return confirmation{}
}
