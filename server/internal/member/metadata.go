package member

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/priority"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// forced reports whether the client requests a forced membership change.
func forced(ctx context.Context) bool {
	wanted := metadata.ValueFromIncomingContext(ctx, etcdapi.MetadataForce)
	return len(wanted) > 0 && wanted[0] == "true"
}

// replaced returns the member that MemberAdd is to remove, or 0 for none.
func replaced(ctx context.Context) (uint64, error) {
	wanted := metadata.ValueFromIncomingContext(ctx, etcdapi.MetadataReplaces)
	if len(wanted) == 0 {
		return 0, nil
	}
	id, err := strconv.ParseUint(wanted[0], 16, 64)
	if err != nil || id == 0 {
		return 0, status.Errorf(codes.InvalidArgument, "balsa: %s is %q: it must be a member ID in hexadecimal",
			etcdapi.MetadataReplaces, wanted[0])
	}
	return id, nil
}

// SetMembershipHeader adds Balsa's version, the priorities and any pending membership change to the response header.
func (s *Member) SetMembershipHeader(ctx context.Context) {
	st := s.Node.Status()
	md := s.ownHeader()
	for _, m := range st.Members {
		if m.Priority != 0 {
			md.Append(priority.Metadata, priority.Entry(uint64(m.ID), m.Priority))
		}
		if m.Promoting {
			md.Append(etcdapi.MetadataCatchingUp, etcdapi.HexID(uint64(m.ID)))
		}
	}
	if st.MembersPending != "" {
		md.Set(etcdapi.MetadataPending, s.withMemberNames(st.MembersPending))
	}
	grpc.SetHeader(ctx, md) // it fails only outside of a call
}

// ownHeader returns the part of the membership header that describes this member.
func (s *Member) ownHeader() metadata.MD {
	md := metadata.Pairs(etcdapi.MetadataVersion, strings.Map(printable, s.Config.Version))
	if address := s.peerAddress(); address != "" {
		md.Set(etcdapi.MetadataPeerAddress, address)
	}
	return md
}

// RelayHeader passes on a proxy's membership and level headers, with this member's values in place of the proxy's.
func (s *Member) RelayHeader(ctx context.Context, ofProxy metadata.MD) {
	if ofProxy[etcdapi.MetadataVersion] == nil {
		return
	}
	md := s.ownHeader()
	for _, key := range []string{
		etcdapi.MetadataCatchingUp, etcdapi.MetadataPending, etcdapi.MetadataLevelInUse, priority.Metadata,
	} {
		md.Set(key, ofProxy[key]...)
	}
	if ofProxy[etcdapi.MetadataLevel] != nil {
		md.Set(etcdapi.MetadataLevel, strconv.Itoa(kv.LevelMax))
	}
	grpc.SetHeader(ctx, md)
}

// SetLevelHeader adds the supported and the required feature level to the response header.
func (s *Member) SetLevelHeader(ctx context.Context) {
	grpc.SetHeader(ctx, metadata.Pairs(
		etcdapi.MetadataLevel, strconv.Itoa(kv.LevelMax), etcdapi.MetadataLevelInUse, strconv.Itoa(s.Store.Level()),
	))
}

// setReason adds detail to an error in the trailer, because the error text must stay etcd's.
func (s *Member) setReason(ctx context.Context, reason string) {
	grpc.SetTrailer(ctx, metadata.Pairs(etcdapi.MetadataReason, s.withMemberNames(reason)))
}

// memberInText matches a member ID in the library's messages: in hexadecimal or, from a 0.1.0 leader, as n and the
// decimal ID.
var memberInText = regexp.MustCompile(`\bmember [0-9a-f]+\b|\bn\d+\b`)

// withMemberNames adds member names to the IDs in a message from the library.
func (s *Member) withMemberNames(text string) string {
	if !memberInText.MatchString(text) { // a forwarded call must not wait for the store's lock
		return strings.Map(printable, text)
	}
	names := map[uint64]string{}
	for _, a := range s.Store.Members() {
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
			return names[id] + " (" + etcdapi.HexID(id) + ")"
		case base == 16:
			return found // the name is unknown, or this is not an ID: "member added"
		}
		return etcdapi.HexID(id)
	}))
}

// printable replaces characters that metadata cannot carry.
func printable(r rune) rune {
	if r < ' ' || r > '~' {
		return '?'
	}
	return r
}

// formatIDs lists the matching members in the format of the library's messages: see withMemberNames.
func (r Roster) formatIDs(match func(m balsa.Member) bool) string {
	var all []string
	for _, m := range r.want {
		if match(m) {
			all = append(all, "member "+m.ID.Hex())
		}
	}
	return strings.Join(all, ", ")
}

// peerAddress returns the address at which peers reach this member, or "" if only a wildcard address is configured.
func (s *Member) peerAddress() string {
	for _, address := range []string{s.Config.AdvertisePeer, s.Config.ListenPeer} {
		if transport.CheckAdvertise(address) == nil {
			return address
		}
	}
	return ""
}
