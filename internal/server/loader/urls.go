package loader

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// parseURLs parses comma-separated URLs: http://host:port, https://host:port, unix://path or unixs://path.
func parseURLs(value string) ([]string, error) {
	var out []string
	for _, s := range strings.Split(value, ",") {
		s = strings.TrimSpace(s)
		if err := endpoint.CheckURL(s); err != nil {
			return nil, fmt.Errorf("contains %w", err)
		}
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out, nil
}

// parsePeerURLs parses this member's comma-separated peer URLs.
func parsePeerURLs(value string) (urls []string, err error) {
	for s := range strings.SplitSeq(value, ",") {
		u, err := endpoint.InitialPeerURL(s)
		if err != nil {
			return nil, fmt.Errorf("contains %w", err)
		}
		if !slices.Contains(urls, u) {
			urls = append(urls, u)
		}
	}
	return urls, nil
}

// addresses returns the host:port of each http:// URL, and other URLs unchanged.
func addresses(urls []string) []string {
	var out []string
	for _, s := range urls {
		if u, _ := url.Parse(s); u.Scheme == "http" { // validated earlier, so it cannot fail
			s = u.Host
		}
		out = append(out, s)
	}
	return out
}

// uniqueAddresses returns the distinct host:port or unix://PATH of the URLs, whether or not they use TLS.
func uniqueAddresses(urls []string) (all []string) {
	for _, s := range urls {
		if address := endpoint.AddressOf(s); !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// parseCluster parses etcd's --initial-cluster: comma-separated NAME=URL pairs. A member with several URLs appears once
// for each.
//
// For a server that joins, "etcdctl member add" prints a URL as often as it was given, and the members that have not
// started without a name. Those are dropped: the list only says whom to ask.
func parseCluster(value string, joins bool) (members []settings.Member, err error) {
	if value == "" {
		return nil, nil
	}
	seen := map[string]string{}
	for _, pair := range strings.Split(value, ",") {
		name, text, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if isUnstarted := ok && name == ""; joins && isUnstarted {
			continue
		}
		if !ok || name == "" {
			return nil, fmt.Errorf("contains %q: use NAME=http://HOST:PORT, separated by commas", pair)
		}
		peerURL, err := endpoint.InitialPeerURL(text)
		if err != nil {
			return nil, fmt.Errorf("contains %w", err)
		}
		if other, ok := seen[peerURL]; ok && joins && other == name {
			continue
		} else if ok {
			return nil, fmt.Errorf("assigns %s to both %s and %s: each member needs its own URL", peerURL, other, name)
		}
		seen[peerURL] = name
		if i := slices.IndexFunc(members, func(m settings.Member) bool { return m.Name == name }); i >= 0 {
			members[i].PeerURLs = append(members[i].PeerURLs, peerURL)
		} else {
			members = append(members, settings.Member{Name: name, PeerURLs: []string{peerURL}})
		}
	}
	return members, nil
}
