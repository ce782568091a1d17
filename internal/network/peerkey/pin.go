package peerkey

import (
	"crypto/ed25519"
	"fmt"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Pin is what a configuration has as a member's name: its key, and the signature of the leader that has pinned it. With
// the signature, a member that has missed the configuration can verify the key, also after that leader is gone.
type Pin struct {
	Key       Key
	Base      raft.Index // the index of the preceding configuration
	signature string     // empty until a leader has signed the pin
}

// PinOf returns the zero Pin unless name is a result of Pin.String.
func PinOf(name string) Pin {
	key, rest, _ := strings.Cut(name, ".")
	base, signature, _ := strings.Cut(rest, ".")
	index, _ := strconv.ParseUint(base, 16, 64)
	p := Pin{Key: Parse(key), Base: raft.Index(index), signature: signature}
	if p.Key == "" || p.String() != name {
		return Pin{}
	}
	return p
}

// String returns the member's name.
func (p Pin) String() string {
	if !p.IsSigned() {
		return string(p.Key)
	}
	return fmt.Sprintf("%s.%x.%s", p.Key, uint64(p.Base), p.signature)
}

// IsSigned reports whether the pin has a signature, valid or not.
func (p Pin) IsSigned() bool { return p.signature != "" }

// statement is what a leader signs. The TLS handshake signs only messages that start with spaces.
func (p Pin) statement(cluster uint64, member raft.NodeID) []byte {
	return fmt.Appendf(nil, "balsa-peer-key %x %x %x %s", cluster, uint64(member), uint64(p.Base), p.Key)
}

// Sign returns the pin of a member's key, for the configuration that follows the one at base.
func (s *Secret) Sign(cluster uint64, member raft.NodeID, key Key, base raft.Index) Pin {
	p := Pin{Key: key, Base: base}
	p.signature = encoding.EncodeToString(ed25519.Sign(s.private, p.statement(cluster, member)))
	return p
}

// IsSignedBy reports whether the holder of a key has signed the pin for a member.
func (p Pin) IsSignedBy(signer Key, cluster uint64, member raft.NodeID) bool {
	public := signer.public()
	signature, err := encoding.DecodeString(p.signature)
	return public != nil && err == nil && ed25519.Verify(public, p.statement(cluster, member), signature)
}
