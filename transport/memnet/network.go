package memnet

import (
	"sync"
	"time"
)

// Network is an in-memory network. It is safe for concurrent use.
type Network struct {
	mu      sync.Mutex // guards everything here, and all hosts, listeners and connections
	changed sync.Cond  // signalled when a link, a host or a listener has changed
	hosts   map[string]*Host
	links   map[route]Link
	streams map[*stream]struct{} // streams that may still carry data
	port    int                  // the last ephemeral port assigned
}

// route is the one-way path from one host to another.
type route struct{ from, to string }

// Link is the condition of the path from one host to another. The zero Link is healthy.
type Link struct {
	// Down: nothing arrives.
	Down bool
	// Delay is the one-way latency.
	Delay time.Duration
}

// firstPort is the lowest ephemeral port, assigned to callers that ask for any port.
const firstPort = 49152

// New returns a network without hosts.
func New() *Network {
	n := &Network{
		hosts: map[string]*Host{}, links: map[route]Link{}, streams: map[*stream]struct{}{}, port: firstPort - 1,
	}
	n.changed.L = &n.mu
	return n
}

// Host returns the host with that name. It creates one if there is none, or if the last one has crashed.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[name]
	if h == nil || h.crashed {
		h = &Host{net: n, name: name, listeners: map[int]*listener{}, conns: map[*conn]struct{}{}}
		n.hosts[name] = h
		n.changed.Broadcast()
	}
	return h
}

// OneWay sets the link from one host to another to l. The reverse direction is unchanged.
func (n *Network) OneWay(from, to string, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.set(route{from, to}, l)
}

// BothWays sets the links in both directions between two hosts to l.
func (n *Network) BothWays(a, b string, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.set(route{a, b}, l)
	n.set(route{b, a}, l)
}

func (n *Network) set(w route, l Link) {
	n.links[w] = l
	for s := range n.streams {
		if s.route == w {
			s.deliverDue()
		}
	}
	n.changed.Broadcast()
}

// isUp reports whether the links in both directions are up.
func (n *Network) isUp(w route) bool { return !n.links[w].Down && !n.links[route{w.to, w.from}].Down }
