package starter

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// Release 0.8 pins a new key only at its client port. This file finds that port during a rolling upgrade.

var errNoEndpoint = fmt.Errorf("%w: the members run Balsa 0.8, and none in --initial-cluster has a client URL that is "+
	"safe for a login", condition.ErrNoPeer)

// loginEndpoints returns the client URLs of the members at some peer addresses, as far as a password may go there: the
// settings must name the peer, and the URL must have TLS or the same host.
func (s *starter) loginEndpoints(ctx context.Context, peers []string) (endpoints []string) {
	for _, peer := range peers {
		if !s.namesPeer(peer) {
			continue
		}
		for _, u := range s.clientURLsAt(ctx, peer) {
			//mutant:true login-goes-to-an-advertised-host
			if endpoint.IsSecure(u) || hostOf(addressOf(u)) == hostOf(peer) {
				endpoints = append(endpoints, u)
			}
		}
	}
	return endpoints
}

// hostOf returns "" for a socket file.
func hostOf(address string) string {
	if endpoint.IsSocket(address) {
		return ""
	}
	host, _, _ := net.SplitHostPort(address)
	return host
}

// membersBytesMax bounds the response to GET /members. A longer one counts as none.
const membersBytesMax = 1 << 20

// clientURLsAt returns the client URLs of the member at a peer address, or none after an error.
func (s *starter) clientURLsAt(ctx context.Context, peer string) []string {
	ctx, cancel := context.WithTimeout(ctx, s.askTimeout())
	defer cancel()
	dial := func(context.Context, string, string) (net.Conn, error) {
		return s.PeerDialer(s.RTT()).Connect(ctx, peer)
	}
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://balsa/members", nil) // the URL is valid
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var members []struct{ PeerURLs, ClientURLs []string }
	json.NewDecoder(io.LimitReader(response.Body, membersBytesMax)).Decode(&members) // an error leaves it empty
	for _, m := range members {
		if slices.Contains(addressesOf(m.PeerURLs), peer) {
			return m.ClientURLs
		}
	}
	return nil
}
