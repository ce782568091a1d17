package balsa

import "github.com/balsa-raft/balsa/internal/network/transport"

// CheckAddress returns an error if peers cannot dial an address, for example because it has no port or names no host.
// Config.Advertise and the address of a new member must pass it.
func CheckAddress(address string) error { return transport.CheckAdvertise(address) }
