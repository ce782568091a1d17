package process

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
)

// proxiedName is a file that records a listed address which is not the member's own, but that of a load balancer, a NAT
// or a DNS alias. Without it, a start during which that address lags could not be distinguished from a move.
const proxiedName = datadir.ProxiedName

// listensAt reports whether address leads to one of this member's listeners directly.
func (p *Process) listensAt(address string) bool {
	host, port, _ := net.SplitHostPort(address)
	listeners := append([]string{p.config.Listen, p.Transport.Addr()}, p.config.ListenAlso...)
	if host == "localhost" || slices.Contains(listeners, address) {
		return true
	}
	isWildcard := func(l string) bool { return strings.HasSuffix(l, ":"+port) && transport.CheckAdvertise(l) != nil }
	if !slices.ContainsFunc(listeners, isWildcard) {
		return false
	}
	ip := net.ParseIP(host)
	return ip.IsLoopback() || isOwnIP(ip, net.InterfaceAddrs)
}

// isOwnIP reports whether an interface of this host has the address, which may be nil.
func isOwnIP(ip net.IP, list func() ([]net.Addr, error)) bool {
	interfaces, err := list()
	if err != nil && ip != nil { // a sandbox may forbid AF_NETLINK
		// This sends nothing. With ip_nonlocal_bind, a bind alone would also succeed for a load balancer's address.
		conn, err := net.DialUDP("udp", &net.UDPAddr{IP: ip}, &net.UDPAddr{IP: ip, Port: 9})
		if err == nil {
			conn.Close()
		}
		return err == nil
	}
	return slices.ContainsFunc(interfaces, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.IP.Equal(ip)
	})
}

// recordProxy records that listed routes to this member while it advertises actual, unless listed is the member's own
// address. It reports whether listed is a proxy address.
func (p *Process) recordProxy(listed, actual string) bool {
	if transport.CheckAdvertise(listed) != nil {
		return false
	}
	record := listed + "\n" + actual + "\n"
	name, isProxy := fspath.Join(p.config.Dir, proxiedName), !p.listensAt(listed)
	var err error
	switch stored, _ := p.readProxy(); {
	case isProxy && stored != record:
		err = datadir.WriteFile(p.config.FS, name, strings.NewReader(record))
	case !isProxy && stored == record:
		// Without AF_NETLINK, 0.5.0 recorded the member's own address. The member would keep it after a move.
		err = p.config.FS.Remove(name)
	}
	if err != nil {
		p.config.Logger.Warn("failed to record this member's proxy address", "file", name, "error", err)
	}
	return isProxy
}

// keepsProxy reports whether listed is a proxy address that actual must not replace. If the member used to advertise
// listed itself, and now advertises another proxy, the user has moved it.
func (p *Process) keepsProxy(listed, actual string) bool {
	stored, err := p.readProxy()
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	advertised, found := strings.CutPrefix(stored, listed+"\n")
	return found && (advertised != listed+"\n" || p.listensAt(actual))
}

func (p *Process) readProxy() (string, error) {
	file, err := p.config.FS.Open(fspath.Join(p.config.Dir, proxiedName))
	if err != nil {
		return "", err
	}
	defer file.Close()
	stored, err := io.ReadAll(io.NewSectionReader(file, 0, 2*(raft.AddressBytesMax+1)))
	return string(stored), err
}
