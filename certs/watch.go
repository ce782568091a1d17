package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/certwatch"
)

// openConns are the connections that are verified again when the files change: see package certwatch.
type openConns struct {
	mu    sync.Mutex
	all   map[*openConn]struct{}
	timer *time.Timer // for the next sweep; nil without connections
}

// openConn is a connection whose other end has presented a certificate.
type openConn struct {
	conn *tls.Conn
	// state is a copy, because tls.Conn.ConnectionState takes a lock that a blocked call may hold.
	state  tls.ConnectionState
	usage  x509.ExtKeyUsage // of the other end's certificate
	expiry certwatch.Expiry
	opened time.Time

	mu       sync.Mutex // two sweeps overlap if all connections close during the first
	verified *contents  // the files of the last verification; nil until the first sweep
	expires  time.Time  // zero if expiry does not close the connection
}

// watcher returns the watcher for connections whose other end needs a certificate with this usage.
func (f *Files) watcher(usage x509.ExtKeyUsage) certwatch.Watcher {
	return func(conn *tls.Conn, e certwatch.Expiry) (stop func()) {
		c := &openConn{conn: conn, state: conn.ConnectionState(), usage: usage, expiry: e, opened: time.Now()}
		if len(c.state.PeerCertificates) == 0 {
			return func() {}
		}
		f.open.mu.Lock()
		defer f.open.mu.Unlock()
		if f.open.timer == nil {
			f.open.all, f.open.timer = map[*openConn]struct{}{}, time.AfterFunc(checkInterval, f.sweep)
		}
		f.open.all[c] = struct{}{}
		return func() { f.open.remove(c) }
	}
}

func (o *openConns) remove(c *openConn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, c)
	if len(o.all) == 0 && o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
}

// sweep reloads changed files, and closes the connections that they reject.
func (f *Files) sweep() {
	now := f.current()
	f.open.mu.Lock()
	all := slices.Collect(maps.Keys(f.open.all))
	f.open.mu.Unlock()

	closed := map[[2]string]int{} // one client may have thousands of connections
	for _, c := range all {
		if err := c.verify(f.config, now); err != nil {
			f.open.remove(c)
			c.conn.NetConn().Close() // tls.Conn.Close would wait for a peer that does not read
			closed[[2]string{c.state.PeerCertificates[0].Subject.String(), err.Error()}]++
		}
	}
	for why, n := range closed {
		f.config.Logger.Warn("closed connections whose certificate is no longer accepted",
			"subject", why[0], "connections", n, "error", why[1])
	}

	f.open.mu.Lock()
	defer f.open.mu.Unlock()
	if f.open.timer != nil {
		f.open.timer.Reset(checkInterval)
	}
}

// verify repeats the checks of the handshake, unless their result cannot have changed.
func (c *openConn) verify(config Config, files *contents) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if files == c.verified && (c.expires.IsZero() || !now.After(c.expires)) {
		return nil
	}
	c.verified = files
	state := c.state
	if config.TrustAnybody {
		return config.verify(files.revoked, state)
	}
	options := x509.VerifyOptions{Roots: files.cas, KeyUsages: []x509.ExtKeyUsage{c.usage}, CurrentTime: now}
	chains, err := verifyChain(state.PeerCertificates, options)
	if err != nil && c.expiry == certwatch.KeepExpired {
		options.CurrentTime = c.opened
		chains, err = verifyChain(state.PeerCertificates, options)
	}
	if err != nil {
		return err
	}
	if c.expiry == certwatch.CloseExpired {
		byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
		c.expires = slices.MinFunc(chains[0], byEnd).NotAfter
	}
	if state.VerifiedChains = chains; c.usage == x509.ExtKeyUsageClientAuth {
		err = config.verifyMember(state)
	}
	return cmp.Or(err, config.verify(files.revoked, state))
}
