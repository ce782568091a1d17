package server

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// What etcd's messages have no field for travels as metadata of the calls. Clients of etcd neither send nor read
// it.
const (
	// MetadataForce, with the value "true" in a call that changes members, makes the change even if a majority of
	// the resulting voters does not answer or has not started. It does not help a cluster that has no majority
	// now.
	MetadataForce = "balsa-force"
	// MetadataReplaces, in MemberAdd, is the id, in hexadecimal, of a member that is removed in the same change.
	MetadataReplaces = "balsa-replaces"
	// MetadataCatchingUp, in the headers of MemberList and Status, is the id, in hexadecimal, of a member that
	// becomes a voter as soon as it has caught up. It is there once for each such member.
	MetadataCatchingUp = "balsa-catching-up"
	// MetadataVersion, in the headers of MemberList and Status, is Config.Version. A server of etcd does not send
	// it.
	MetadataVersion = "balsa-version"
	// MetadataPeerAddress, in the headers of MemberList and Status, is the address, host:port, at which peers
	// reach the member that answers, as it was told at its start. When all members have moved, they find each
	// other by it.
	MetadataPeerAddress = "balsa-peer-address"
	// MetadataPending, in the headers of MemberList and Status, says what the current change of the members waits
	// for.
	MetadataPending = "balsa-pending"
	// MetadataLevel, in the headers of Status, is the highest level that the member understands: see Brings. Servers of
	// 0.1.0 do not send it, and understand level 1.
	MetadataLevel = "balsa-level"
	// MetadataLevelInUse, in the headers of Status, is the lowest level that a member must understand to read what
	// the cluster holds.
	MetadataLevelInUse = "balsa-level-in-use"
	// MetadataReason, in the trailer of a call, says more than etcd's error. It is there if a change of the
	// members was refused, or a request was too large.
	MetadataReason = "balsa-reason"
)

// TooLarge is the reason for refusing a request that is too large: its size and the limit.
const TooLarge = "it has %s bytes, and may have %s"

// forced reports whether the client wants to force a change of the members.
func forced(ctx context.Context) bool {
	wanted := metadata.ValueFromIncomingContext(ctx, MetadataForce)
	return len(wanted) > 0 && wanted[0] == "true"
}

// replaced returns the member that MemberAdd is to remove, or 0 for none.
func replaced(ctx context.Context) (uint64, error) {
	wanted := metadata.ValueFromIncomingContext(ctx, MetadataReplaces)
	if len(wanted) == 0 {
		return 0, nil
	}
	id, err := strconv.ParseUint(wanted[0], 16, 64)
	if err != nil || id == 0 {
		return 0, status.Errorf(codes.InvalidArgument, "balsa: %s is %q: it must be a member's id in hexadecimal",
			MetadataReplaces, wanted[0])
	}
	return id, nil
}

// tellChange tells the client that this is Balsa, and which change of the members is under way.
func (s *member) tellChange(ctx context.Context) {
	st := s.node.Status()
	md := metadata.Pairs(MetadataVersion, strings.Map(printable, s.config.Version))
	for _, m := range st.Members {
		if m.Promoting {
			md.Append(MetadataCatchingUp, hexID(uint64(m.ID)))
		}
	}
	if address := s.peerAddress(); address != "" {
		md.Set(MetadataPeerAddress, address)
	}
	if st.MembersPending != "" {
		md.Set(MetadataPending, s.named(st.MembersPending))
	}
	grpc.SetHeader(ctx, md) // it fails only outside of a call
}

// tellLevels tells the client which level this member understands, and which one it must understand.
func (s *member) tellLevels(ctx context.Context) {
	grpc.SetHeader(ctx, metadata.Pairs(
		MetadataLevel, strconv.Itoa(kv.LevelMax), MetadataLevelInUse, strconv.Itoa(s.store.Level()),
	))
}

// tellReason tells the client more about an error than its text, which is etcd's.
func (s *member) tellReason(ctx context.Context, reason string) {
	grpc.SetTrailer(ctx, metadata.Pairs(MetadataReason, s.named(reason)))
}

// memberInText is how the library names a member: in hexadecimal. Leaders of 0.1.0 write n and the decimal
// number instead.
var memberInText = regexp.MustCompile(`\bmember [0-9a-f]+\b|\bn\d+\b`)

// named adds the names of members to a text of the library's.
func (s *member) named(text string) string {
	names := map[uint64]string{}
	for _, a := range s.store.Members() {
		names[a.ID] = a.Name
	}
	return strings.Map(printable, memberInText.ReplaceAllStringFunc(text, func(found string) string {
		digits, base := found[1:], 10
		if hex, ok := strings.CutPrefix(found, "member "); ok {
			digits, base = hex, 16
		}
		id, err := strconv.ParseUint(digits, base, 64)
		switch {
		case err != nil:
			return found
		case names[id] != "":
			return names[id] + " (" + hexID(id) + ")"
		case base == 16:
			return found // it says all that is known, or is no member: "member added"
		}
		return hexID(id)
	}))
}

// printable replaces characters that metadata cannot carry.
func printable(r rune) rune {
	if r < ' ' || r > '~' {
		return '?'
	}
	return r
}

// names lists members as the library's texts do: see named.
func (r roster) names(which func(m balsa.Member) bool) string {
	var all []string
	for _, m := range r.want {
		if which(m) {
			all = append(all, "member "+m.ID.Hex())
		}
	}
	return strings.Join(all, ", ")
}

// peerAddress is where peers reach this member. It is empty if the configuration only says to listen on all
// addresses.
func (s *member) peerAddress() string {
	for _, address := range []string{s.config.AdvertisePeer, s.config.ListenPeer} {
		if transport.CheckAdvertise(address) == nil {
			return address
		}
	}
	return ""
}
