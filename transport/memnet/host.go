package memnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"
)

// Host is a host on a Network.
type Host struct {
	net       *Network
	name      string
	crashed   bool
	listeners map[int]*listener // by port
	conns     map[*conn]struct{}
}

// address is host:port.
type address struct {
	host string
	port int
}

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

// resolve parses an address from h's point of view: all local names mean h. So does a loopback address, unless a host
// has that name: tests can then run a server at 127.0.0.1 and its clients on other hosts.
func (h *Host) resolve(text string) (a address, err error) {
	name, port, err := net.SplitHostPort(text)
	if err != nil {
		return a, err
	}
	a.port, err = strconv.Atoi(port)
	if err != nil || a.port < 0 || a.port > 1<<16-1 {
		return a, &net.AddrError{Err: "invalid port", Addr: text}
	}
	ip, _ := netip.ParseAddr(name)
	isOwn := name == "" || name == "localhost" || ip.IsUnspecified() || ip.IsLoopback() && h.net.hosts[name] == nil
	a.host = name
	if isOwn {
		a.host = h.name
	}
	return a, nil
}

// freePort returns a port on which nothing listens.
func (h *Host) freePort() int {
	for {
		h.net.port++
		if h.net.port >= 1<<16 {
			h.net.port = firstPort
		}
		if h.listeners[h.net.port] == nil {
			return h.net.port
		}
	}
}

// Listen listens on an address, host:port. The host must be h's name or empty. Port 0 picks a free port.
func (h *Host) Listen(ctx context.Context, network, at string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	a, err := h.resolve(at)
	switch {
	case err == nil && ctx.Err() != nil:
		err = ctx.Err()
	case err == nil && network != "tcp":
		err = net.UnknownNetworkError(network)
	case err == nil && h.crashed:
		err = errCrashed
	case err == nil && a.host != h.name:
		err = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case err == nil && h.listeners[a.port] != nil:
		err = os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: a, Err: err}
	}
	if a.port == 0 {
		a.port = h.freePort()
	}
	l := newListener(h, a)
	h.listeners[a.port] = l
	return l, nil
}

var errCrashed = errors.New("the host has crashed")

// DialContext connects to an address, host:port.
func (h *Host) DialContext(ctx context.Context, network, to string) (net.Conn, error) {
	c, a, err := h.dial(ctx, network, to)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: a, Err: err}
	}
	return c, nil
}

func (h *Host) dial(ctx context.Context, network, to string) (*conn, address, error) {
	n := h.net
	defer context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.changed.Broadcast()
	})()
	n.mu.Lock()
	defer n.mu.Unlock()
	a, err := h.resolve(to)
	if err != nil {
		return nil, a, err
	}
	if network != "tcp" {
		return nil, a, net.UnknownNetworkError(network)
	}
	if n.hosts[a.host] == nil {
		return nil, a, &net.DNSError{Err: "no such host", Name: a.host, IsNotFound: true}
	}
	w := route{h.name, a.host}
	connectedAt := time.Now().Add(n.links[w].Delay + n.links[route{a.host, h.name}].Delay)
	for {
		peer := n.hosts[a.host]
		switch wait := time.Until(connectedAt); {
		case ctx.Err() != nil:
			return nil, a, dialContextError(ctx)
		case h.crashed:
			return nil, a, errCrashed
		case wait > 0:
			n.wakeAfter(wait)
		case peer.crashed || !n.isUp(w):
		default:
			c, err := peer.accept(h, a)
			return c, a, err
		}
		n.changed.Wait()
	}
}

// accept connects the host from to h's listener at a.
func (h *Host) accept(from *Host, a address) (*conn, error) {
	l := h.listeners[a.port]
	if l == nil || len(l.waiting) >= backlog {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	dialer, acceptor := connect(from, h, address{from.name, from.freePort()}, a)
	l.waiting = append(l.waiting, acceptor)
	l.changed.Signal()
	return dialer, nil
}

// wakeAfter signals changed after d.
func (n *Network) wakeAfter(d time.Duration) {
	time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.changed.Broadcast()
	})
}

// dialContextError returns the error of a dial whose context has ended.
func dialContextError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return os.ErrDeadlineExceeded
	}
	return ctx.Err()
}

// Crash simulates a power failure of h. It can no longer send or receive, and its peers are not notified: their ends of
// its connections stay open. Data in flight is lost. From then on Network.Host returns a new host with that name, as
// after a reboot.
func (h *Host) Crash() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.crashed = true
	for c := range h.conns {
		c.crash()
	}
	for _, l := range h.listeners {
		l.shutdown()
	}
	h.net.changed.Broadcast()
}
