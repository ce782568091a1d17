package loader

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// lookupTimeout bounds the DNS lookups that compare this member's peer URLs.
const lookupTimeout = 5 * time.Second

// lookupHost is net.Resolver.LookupHost.
type lookupHost func(ctx context.Context, host string) ([]string, error)

// adoptListedURLs advertises the URLs that --initial-cluster gives this member, in the cases in which etcd accepts that
// the two settings differ: they resolve to the same addresses, or none is advertised and the listener is a wildcard.
func (c *Server) adoptListedURLs(isAdvertised bool, lookup lookupHost) {
	i := slices.IndexFunc(c.InitialCluster, func(m settings.Member) bool { return m.Name == c.Name })
	if i < 0 || len(c.InitialCluster[i].PeerURLs) != len(c.PeerURLs) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for _, listed := range c.InitialCluster[i].PeerURLs {
		advertises := func(u string) bool { return resolveAlike(ctx, lookup, u, listed) }
		listens := func(u string) bool {
			return !isAdvertised && !endpoint.IsDialable(u) && sameSchemeAndPort(u, listed)
		}
		if !slices.ContainsFunc(c.PeerURLs, advertises) && !slices.ContainsFunc(c.listenPeer, listens) {
			return
		}
	}
	isUnlisted := func(u string) bool { return !slices.Contains(c.InitialCluster[i].PeerURLs, u) }
	if !slices.ContainsFunc(c.PeerURLs, isUnlisted) {
		return // keep the order: peers dial the first
	}
	c.PeerURLs = c.InitialCluster[i].PeerURLs
}

// sameSchemeAndPort requires validated URLs.
func sameSchemeAndPort(a, b string) bool {
	one, _ := url.Parse(a)
	other, _ := url.Parse(b)
	return one.Scheme == other.Scheme && one.Port() == other.Port() && !endpoint.IsSocket(endpoint.AddressOf(a))
}

// resolveAlike reports whether two validated URLs are equal, or differ only in hosts that share an IP address.
func resolveAlike(ctx context.Context, lookup lookupHost, a, b string) bool {
	if a == b || !sameSchemeAndPort(a, b) {
		return a == b
	}
	resolve := func(u string) []string {
		host, _, _ := net.SplitHostPort(endpoint.AddressOf(u))
		ips, _ := lookup(ctx, host) // a host that does not resolve matches nothing
		return ips
	}
	ips := resolve(a)
	return slices.ContainsFunc(resolve(b), func(ip string) bool { return slices.Contains(ips, ip) })
}

// checkUndialable handles a wildcard address or port 0 in the peer URLs, which only a sole member may have. Any
// other member drops them at a restart, or it would announce an address that its peers cannot dial.
func (c *Server) checkUndialable(restart bool) {
	undialable := func(u string) bool { return !endpoint.IsDialable(u) }
	i := slices.IndexFunc(c.PeerURLs, undialable)
	if i >= 0 {
		c.notes = append(c.notes, fmt.Sprintf("peers cannot dial the advertised peer URL %s: before you add a member, "+
			"set --initial-advertise-peer-urls to an address that it can reach, and restart", c.PeerURLs[i]))
	}
	if restart && (i < 0 || !c.isSoleMember()) {
		c.PeerURLs = slices.DeleteFunc(slices.Clone(c.PeerURLs), undialable)
		c.InitialCluster = slices.DeleteFunc(c.InitialCluster, func(m settings.Member) bool {
			return slices.ContainsFunc(m.PeerURLs, undialable)
		})
	}
}

// isSoleMember reports whether both the settings and the data directory have no other member.
func (c *Server) isSoleMember() bool {
	return len(c.InitialCluster) <= 1 && !c.Existing && c.JoinEndpoints == nil && c.Place.Members == 1
}

// checkPeerScheme rejects a TLS peer URL of a member without peer TLS, which etcd allows behind a TLS proxy.
func (c *Server) checkPeerScheme() error {
	i := slices.IndexFunc(c.PeerURLs, endpoint.IsSecure)
	if i < 0 || c.listensForPeerTLS() {
		return nil
	}
	return Invalid("the peer URL %s has TLS, but this member has no peer TLS: use https:// in "+
		"--listen-peer-urls with peer certificates, or http:// in --initial-advertise-peer-urls", c.PeerURLs[i])
}
