package starter

import (
	"strings"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// addressOf returns the host:port or unix://PATH of a validated peer URL.
func addressOf(peerURL string) string {
	if address := transport.AddressOf(peerURL); transport.IsSocket(address) {
		return address
	}
	_, address, _ := strings.Cut(peerURL, "://")
	return address
}

func addressesOf(peerURLs []string) (all []string) {
	for _, u := range peerURLs {
		all = append(all, addressOf(u))
	}
	return all
}

// firstURL returns this member's primary peer URL according to the configuration.
func (s *starter) firstURL() string {
	if len(s.PeerURLs) == 0 {
		return transport.URLOf(s.ListenPeer, s.PeerTLS != nil)
	}
	return s.PeerURLs[0]
}
