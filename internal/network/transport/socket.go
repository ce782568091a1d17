package transport

import (
	"net"
	"os"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// IsSocket reports whether address is a Unix socket address, unix://PATH. It is valid wherever host:port is.
func IsSocket(address string) bool { return endpoint.IsSocket(address) }

// SplitAddress returns the network and the address that package net takes.
func SplitAddress(address string) (network, rest string) { return endpoint.Split(address) }

// AddressOf returns the address in a URL, or "" if text is not a URL. As in etcd, unix://localhost:2380 is the file
// localhost:2380 in the working directory.
func AddressOf(text string) string { return endpoint.AddressOf(text) }

// URLOf returns the URL of an address, with or without TLS.
func URLOf(address string, secure bool) string { return endpoint.URLOf(address, secure) }

// certifiedName returns the name that the certificate of the server at address must contain.
func certifiedName(address string) string {
	network, rest := endpoint.Split(address)
	return endpoint.Endpoint{Network: network, Address: rest}.ServerName()
}

// ListenAt is like net.Listen, but replaces a stale Unix socket left by a killed server.
func ListenAt(network, address string) (net.Listener, error) {
	if network+"://"+address == endpoint.Nowhere {
		return endpoint.ListenNowhere(), nil
	}
	l, err := net.Listen(network, address)
	if network != "unix" || !oserr.Is(err, syscall.EADDRINUSE) {
		return l, err
	}
	c, err := net.Dial(network, address)
	if err == nil {
		c.Close()
	}
	// Another error may come from a server that is only busy.
	isStale := oserr.Is(err, syscall.ECONNREFUSED)
	if info, err := os.Lstat(address); isStale && err == nil && info.Mode()&os.ModeSocket != 0 {
		osfile.Remove(address)
	}
	return net.Listen(network, address)
}
