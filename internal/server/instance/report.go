package instance

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// exposedListeners returns the listeners that other hosts may be able to reach.
func (r *run) exposedListeners(ds listener.Set) (all []diagnosis.Listener) {
	for _, d := range slices.Concat(ds.Clients, ds.ClientHTTP) {
		if address := d.Addr().String(); d.Addr().Network() == "tcp" && isExposed(address) {
			plaintext := slices.Contains(d.URLs(), "http://"+address)
			all = append(all, diagnosis.Listener{
				Address: address, Plaintext: plaintext, ClientCert: !plaintext && r.requiresClientCert(),
			})
		}
	}
	for _, address := range append([]string{r.ListenPeer}, r.ListenPeerAlso...) {
		if isExposed(address) {
			all = append(all, diagnosis.Listener{
				Address: address, Peer: true, Plaintext: r.PeerTLS == nil || r.PlainPeerURLs,
			})
		}
	}
	return all
}

func isExposed(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && !strings.HasPrefix(address, "unix") && host != "localhost" && !net.ParseIP(host).IsLoopback()
}

func (r *run) requiresClientCert() bool {
	return r.ClientCertAuth || r.ClientTLS.ClientAuth == tls.RequireAndVerifyClientCert
}
