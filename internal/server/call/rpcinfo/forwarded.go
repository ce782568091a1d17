package rpcinfo

import (
	"context"
	"net"
	"strconv"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
)

// Origin is what a degraded member reports about a call that it forwards (ADR 36).
type Origin struct {
	Member          uint64
	Address         string // of the client
	CertificateUser string // the common name, if the member accepts it as the client's user
	WantsNote       bool   // the member's audit log needs what only the store can tell: see audit.Note

	// OwnsExpiry means that the member checks the expiry of the client's token, which a watcher may outlive.
	OwnsExpiry bool
	// PasswordHash is a hash that the password of a login is known to match.
	PasswordHash []byte
	// Tag is set if the member awaits the result of the write too.
	Tag *proposaltag.Tag
	// StepOf and StepKey are the method and the audited key of the lock or election call that a write is a step of.
	StepOf  string
	StepKey []byte
}

const (
	metadataOriginMember      = "balsa-origin-member"
	metadataOriginAddress     = "balsa-origin-address-bin"
	metadataOriginCertificate = "balsa-origin-certificate-bin"
	metadataOriginNote        = "balsa-origin-note"
	metadataOriginExpiry      = "balsa-origin-expiry"
	metadataOriginHash        = "balsa-origin-hash-bin"
	metadataOriginTag         = "balsa-origin-tag-bin"
	metadataOriginStepOf      = "balsa-origin-step-of"
	metadataOriginStepKey     = "balsa-origin-step-key-bin"
)

// Metadata encodes o for OriginOf.
func (o Origin) Metadata() metadata.MD {
	md := metadata.Pairs(
		metadataOriginMember, strconv.FormatUint(o.Member, 16), metadataOriginAddress, o.Address,
		metadataOriginCertificate, o.CertificateUser, metadataOriginNote, strconv.FormatBool(o.WantsNote),
		metadataOriginExpiry, strconv.FormatBool(o.OwnsExpiry), metadataOriginHash, string(o.PasswordHash),
		metadataOriginStepOf, o.StepOf, metadataOriginStepKey, string(o.StepKey),
	)
	if o.Tag != nil {
		md.Set(metadataOriginTag, string(o.Tag[:]))
	}
	return md
}

// OriginOf returns the origin of a forwarded call. It ignores the metadata of any other call, or a client could choose
// its user.
func OriginOf(ctx context.Context) (o Origin, forwarded bool) {
	if !IsForwarded(ctx) {
		return Origin{}, false
	}
	o.Member = OriginMember(ctx)
	o.Address, o.CertificateUser = lastOf(ctx, metadataOriginAddress), lastOf(ctx, metadataOriginCertificate)
	o.WantsNote = lastOf(ctx, metadataOriginNote) == "true"
	o.OwnsExpiry = lastOf(ctx, metadataOriginExpiry) == "true"
	o.PasswordHash, o.Tag = []byte(lastOf(ctx, metadataOriginHash)), proposaltag.Parse(lastOf(ctx, metadataOriginTag))
	o.StepOf, o.StepKey = lastOf(ctx, metadataOriginStepOf), []byte(lastOf(ctx, metadataOriginStepKey))
	return o, true
}

// OriginMember returns Origin.Member, or zero for a call that is not forwarded.
func OriginMember(ctx context.Context) uint64 {
	if !IsForwarded(ctx) {
		return 0
	}
	member, _ := strconv.ParseUint(lastOf(ctx, metadataOriginMember), 16, 64)
	return member
}

// MemberAddr is the remote address of a peer stream that carries forwarded calls.
type MemberAddr struct{ net.Addr }

// Network implements net.Addr. With the stream's own network, FromGateway could mistake it for the gateway.
func (MemberAddr) Network() string { return "peer" }

// FromMember reports whether a remote address is a MemberAddr.
func FromMember(remote net.Addr) bool {
	_, ok := remote.(MemberAddr)
	return ok
}

// IsForwarded reports whether another member has forwarded a call.
func IsForwarded(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	return ok && FromMember(p.Addr)
}
