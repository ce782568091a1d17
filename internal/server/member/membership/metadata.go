package membership

import (
	"context"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// forced reports whether the client requests a forced membership change.
func forced(ctx context.Context) bool { return isSet(ctx, etcdapi.MetadataForce) }

func isSet(ctx context.Context, key string) bool {
	wanted := metadata.ValueFromIncomingContext(ctx, key)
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

// SetHeader adds Balsa's version, the priorities, the replicas and any pending change to the response header.
func (s *Manager) SetHeader(ctx context.Context) {
	st := s.Node.Status()
	md := s.ownHeader()
	for _, m := range st.Members {
		if m.Priority != 0 {
			md.Append(etcdapi.MetadataPriority, etcdapi.PriorityEntry(uint64(m.ID), m.Priority))
		}
		if etcdapi.IsReplica(m) {
			md.Append(etcdapi.MetadataReplica, etcdapi.HexID(uint64(m.ID)))
		}
		if m.Promoting {
			md.Append(etcdapi.MetadataCatchingUp, etcdapi.HexID(uint64(m.ID)))
		}
	}
	if st.MembersPending != "" {
		md.Set(etcdapi.MetadataPending, etcdapi.WithMemberNames(s.Store, st.MembersPending))
	}
	grpc.SetHeader(ctx, md) // it fails only outside of a call
}

// ownHeader returns the part of the membership header that describes this member.
func (s *Manager) ownHeader() metadata.MD {
	md := metadata.Pairs(etcdapi.MetadataVersion, strings.Map(etcdapi.Printable, s.Version))
	if address := s.peerAddress(); address != "" {
		md.Set(etcdapi.MetadataPeerAddress, address)
	}
	return md
}

// SetPeerAddress adds only this member's peer address to the response header.
func (s *Manager) SetPeerAddress(ctx context.Context) {
	if address := s.peerAddress(); address != "" {
		grpc.SetHeader(ctx, metadata.Pairs(etcdapi.MetadataPeerAddress, address))
	}
}

// RelayHeader passes on a proxy's membership and level headers, with this member's values in place of the proxy's.
func (s *Manager) RelayHeader(ctx context.Context, ofProxy metadata.MD) {
	if ofProxy[etcdapi.MetadataVersion] == nil {
		return
	}
	md := s.ownHeader()
	for _, key := range []string{
		etcdapi.MetadataCatchingUp, etcdapi.MetadataPending, etcdapi.MetadataLevelInUse, etcdapi.MetadataPriority,
		etcdapi.MetadataReplica,
	} {
		md.Set(key, ofProxy[key]...)
	}
	if ofProxy[etcdapi.MetadataLevel] != nil {
		md.Set(etcdapi.MetadataLevel, strconv.Itoa(kv.LevelMax))
	}
	grpc.SetHeader(ctx, md)
}

// formatIDs lists the matching members in the format of the library's messages: see etcdapi.WithMemberNames.
func (r Roster) formatIDs(match func(m node.Member) bool) string {
	var all []string
	for _, m := range r.want {
		if match(m) {
			all = append(all, "member "+m.ID.Hex())
		}
	}
	return strings.Join(all, ", ")
}

// peerAddress returns the address at which peers reach this member, or "" if only a wildcard address is configured.
func (s *Manager) peerAddress() string {
	for _, address := range []string{s.AdvertisePeer, s.ListenPeer} {
		if transport.CheckAdvertise(address) == nil {
			return address
		}
	}
	return ""
}
