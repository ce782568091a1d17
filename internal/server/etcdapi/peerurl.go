package etcdapi

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// peerURLsMax bounds the peer URLs that a client may record for a member.
const peerURLsMax = 16

// ParsePeerURLs validates the peer URLs of a request. Peers dial the first one. tls is whether peer TLS is on.
func ParsePeerURLs(in []string, tls bool) ([]string, error) {
	if len(in) == 0 {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	if len(in) > peerURLsMax {
		return nil, badPeerURL("%d URLs given, at most %d are allowed", len(in), peerURLsMax)
	}
	var out []string
	for _, s := range in {
		s = strings.TrimSpace(s)
		if err := endpoint.CheckMemberURL(s, tls); errors.Is(err, endpoint.ErrMalformed) {
			return nil, rpctypes.ErrGRPCMemberBadURLs
		} else if err != nil {
			return nil, badPeerURL("%v", err)
		}
		out = append(out, s)
	}
	return out, nil
}

// badPeerURL returns the error for a URL that Balsa rejects although etcd would accept it.
func badPeerURL(format string, args ...any) error {
	text := rpctypes.ErrorDesc(rpctypes.ErrGRPCMemberBadURLs) + ": " + fmt.Sprintf(format, args...)
	return status.Error(codes.InvalidArgument, text)
}

// IsDialable reports whether a peer URL has neither a wildcard address nor port 0. Only a sole member may have those.
func IsDialable(peerURL string) bool { return endpoint.IsDialable(peerURL) }

// ErrUndialable returns the error for adding a member that could not dial the existing member m.
func ErrUndialable(m *pb.Member) error {
	return badPeerURL("a new member cannot dial member %x at %s: first restart that member with an address that "+
		"peers can reach in --initial-advertise-peer-urls", m.ID, m.PeerURLs[0])
}

// ErrNoPeerPort is the error for adding a member to an embedded one that does not listen for peers.
func ErrNoPeerPort() error {
	return badPeerURL("a new member cannot dial this one, which has no peer port: first restart it with " +
		"--listen-peer-urls and --initial-advertise-peer-urls")
}

// PeerAddress returns the host:port or unix://PATH of a peer URL, or "" if it has none.
func PeerAddress(peerURL string) string { return endpoint.PeerAddress(peerURL) }

func PeerAddresses(peerURLs []string) (all []string) {
	for _, u := range peerURLs {
		all = append(all, PeerAddress(u))
	}
	return all
}

// PeerURL returns the canonical form of a member's URL: http://HOST:PORT, https://HOST:PORT, unix://PATH or
// unixs://PATH. Member IDs are derived from it, so all members must spell an address the same way. It rejects URLs
// that no peer could dial.
func PeerURL(s string) (string, error) { return endpoint.PeerURL(s) }

// SamePeerURL reports whether two peer URLs have the same address, regardless of spelling and TLS.
func SamePeerURL(a, b string) bool { return endpoint.SamePeer(a, b) }
