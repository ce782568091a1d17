package loader

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// anyHasTLS reports whether any of the listen addresses has TLS.
func anyHasTLS(addresses ...[]string) bool {
	return slices.ContainsFunc(slices.Concat(addresses...), func(address string) bool {
		e, err := endpoint.ParseListen(address)
		return err == nil && e.Secure
	})
}

// certificateBypass returns a listen address at which clients would need no certificate although the server requires
// one, or "". Two kinds of plaintext addresses are deliberate, and do not count:
//
//   - One that is also listed with TLS, as during a change to TLS.
//   - A loopback address or Unix socket in clients, beside an address with TLS. Installers add one for local tools.
func certificateBypass(clients, clientHTTP []string) string {
	for _, address := range withoutTLSTwin(clients) {
		e, _ := endpoint.ParseListen(address)
		isLocal := e.Network == "unix" || endpoint.IsLocal(e.Address)
		if !isLocal || !anyHasTLS(clients) {
			return address
		}
	}
	if plaintext := withoutTLSTwin(clientHTTP); len(plaintext) > 0 {
		return plaintext[0]
	}
	return ""
}

// withoutTLSTwin returns the valid addresses that are listed only without TLS.
func withoutTLSTwin(addresses []string) (plaintext []string) {
	for _, address := range addresses {
		twin, err := endpoint.ParseListen(address)
		twin.Secure = true
		isTwin := func(other string) bool {
			e, _ := endpoint.ParseListen(other)
			return e == twin
		}
		if err == nil && !slices.ContainsFunc(addresses, isTwin) {
			plaintext = append(plaintext, address)
		}
	}
	return plaintext
}
