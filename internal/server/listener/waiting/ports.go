// Package waiting has the ports of a server, and serves them while its member is not running.
//
// The client ports are bound once, when the start first needs them, and stay bound through all waits and restarts. They
// are in one of three states:
//
//   - Held: connections wait in the backlog, as they do while etcd starts.
//   - Waiting: the probes report that the member is live, and why it is not ready. gRPC connections are closed before
//     their handshake, so that clients use another member.
//   - Lent: the running member serves them.
//
// The peer port is open only while a Waiter or the node's transport serves it. Members of every release take a refused
// connection for a peer that is starting, and dial again at once. After any other failure they warn, and back off.
package waiting

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Ports are the ports of one server. They are safe for concurrent use.
type Ports struct {
	settings  *settings.Settings
	deps      settings.Deps
	observe   func(reason error)
	nonce     uint64      // for lineage.Description.Process
	isLastRun atomic.Bool // see CloseOnReturn

	mu      sync.Mutex
	sockets map[socketKey]*socket
	probes  *probeServer // nil unless the member waits
}

// socketKey identifies a socket by its place in the settings. They may list an address with port 0 several times.
type socketKey struct {
	network, address string
	occurrence       int
}

// NewPorts binds nothing yet. deps needs a Logger. observe, if not nil, gets each new reason for which a Waiter waits.
func NewPorts(s *settings.Settings, deps settings.Deps, observe func(reason error)) *Ports {
	return &Ports{settings: s, deps: deps, observe: observe, nonce: rand.Uint64() | 1, sockets: map[socketKey]*socket{}}
}

// BindClients binds the client ports that are not bound yet. It fails, for example, if one is in use.
func (p *Ports) BindClients() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.listenAll(never)
	return err
}

// Bind is BindClients, and also fails if the member could not listen for peers.
func (p *Ports) Bind() error {
	if err := p.BindClients(); err != nil {
		return err
	}
	listeners, err := p.listenForPeers()
	closeAll(listeners)
	return err
}

// Lend ends the wait, and returns the listeners for a member that is about to run. When the member closes them, the
// ports are held again.
func (p *Ports) Lend() (listener.Set, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopProbes()
	return p.listenAll(p.isLastRun.Load)
}

// CloseOnReturn frees each port as soon as the running member closes its listener. Otherwise new clients would wait in
// the backlog for the rest of its shutdown.
func (p *Ports) CloseOnReturn() { p.isLastRun.Store(true) }

// ServeProbes reports why the member is not running, until Lend or Close. It skips a port that is in use.
func (p *Ports) ServeProbes(why func() error) { p.serve(&probes{why: why}) }

// StopHolding is ServeProbes if the ports are held, and otherwise does nothing.
func (p *Ports) StopHolding(reason error) {
	p.mu.Lock()
	isHeld := len(p.sockets) > 0 && p.probes == nil
	p.mu.Unlock()
	if isHeld {
		p.ServeProbes(func() error { return reason })
	}
}

func (p *Ports) serve(responses *probes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.probes == nil {
		p.probes = startProbeServer(p.settings, p.deps, p.listenWherePossible(), responses)
	}
	p.probes.respondWith(responses)
}

func (p *Ports) stopProbes() {
	if p.probes != nil {
		p.probes.close()
		p.probes = nil
	}
}

// Close frees the client ports.
func (p *Ports) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopProbes()
	for _, s := range p.sockets {
		s.close()
	}
	clear(p.sockets)
}

// listenAll returns a view of each client port.
func (p *Ports) listenAll(isFinal func() bool) (listener.Set, error) {
	listen := p.viewOpener(isFinal)
	return p.listenWith(func(addresses []string) ([]listener.Listener, error) {
		return listener.Listen(listen, addresses, p.deps.ClientTLS)
	})
}

// listenWherePossible is listenAll, unless that fails. Then it tries each address separately, and one that is
// configured both with and without TLS gets only the first of the two.
func (p *Ports) listenWherePossible() listener.Set {
	all, err := p.listenAll(never)
	if err == nil {
		return all
	}
	listen := p.viewOpener(never)
	all, _ = p.listenWith(func(addresses []string) (opened []listener.Listener, _ error) {
		for _, address := range addresses {
			one, err := listener.Listen(listen, []string{address}, p.deps.ClientTLS)
			if err != nil {
				p.deps.Logger.Warn("failed to listen for probes", "address", address, "error", err)
			}
			opened = append(opened, one...)
		}
		return opened, nil
	})
	return all
}

// listenWith needs no cleanup after an error: a view holds no resources.
func (p *Ports) listenWith(listen func(addresses []string) ([]listener.Listener, error)) (all listener.Set, err error) {
	all.Clients, err = listen(p.settings.ListenClients)
	if err == nil {
		all.ClientHTTP, err = listen(p.settings.ListenClientHTTP)
	}
	if err == nil {
		all.Probes, err = listen(p.settings.ListenHTTP)
	}
	return all, err
}

// viewOpener returns the function for one pass over the addresses in the settings. It binds each socket only once.
func (p *Ports) viewOpener(isFinal func() bool) listener.ListenFunc {
	seen := map[socketKey]bool{}
	return func(network, address string) (net.Listener, error) {
		key := socketKey{network: network, address: address}
		for seen[key] {
			key.occurrence++
		}
		seen[key] = true
		s, err := p.socketOf(key)
		if err != nil {
			return nil, err
		}
		return s.newView(isFinal), nil
	}
}

func (p *Ports) socketOf(key socketKey) (*socket, error) {
	if bound := p.sockets[key]; bound != nil {
		if bound.isUsable() {
			return bound, nil
		}
		bound.close()
	}
	l, err := p.deps.Env.Listen(key.network, key.address)
	if err != nil {
		return nil, err
	}
	p.sockets[key] = newSocket(l)
	return p.sockets[key], nil
}

func never() bool { return false }

// listenForPeers listens on all peer addresses, or on none.
func (p *Ports) listenForPeers() (all []net.Listener, _ error) {
	for _, address := range append([]string{p.settings.ListenPeer}, p.settings.ListenPeerAlso...) {
		l, err := p.deps.Env.Listen(transport.SplitAddress(address))
		if err != nil {
			closeAll(all)
			return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		all = append(all, l)
	}
	return all, nil
}

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		l.Close()
	}
}
