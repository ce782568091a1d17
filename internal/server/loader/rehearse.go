package loader

import (
	"cmp"
	"crypto/x509"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// RestartLoader returns a function that reads the files as a restart would. locate is memberdir.Locate. It must be
// called before the Configure methods, so that the function writes no self-signed certificate.
func (c *Server) RestartLoader(in Input, locate func(memberdir.Search) memberdir.Place) rehearsal.Loader {
	started, startedSides := *c, c.readSides()
	// A pipe cannot be read twice, and an application may rewrite its file for each start.
	info, err := os.Stat(in.configFile())
	rereads := err == nil && info.Mode().IsRegular() && !in.Embedded
	return func() (l rehearsal.Loaded) {
		next := started
		next.notes, next.peer.optional = nil, false
		l.Ambiguous, l.Risks, l.Issuers = started.concerns, started.risks, map[string]*x509.Certificate{}
		l.InUse, l.Plaintext = started.shared(), !started.hasPeerTLS()
		var invalid error
		if rereads {
			r := Parse(in)
			r.Search.CountsMembers = false // checkRestart does not need them
			if r.complete(locate(r.Search), (*Draft).checkRestart); len(r.errs) > 0 {
				invalid = r.errs[0]
			} else {
				next, invalid = *r.settings, started.checkChange(r.settings)
				l.Ambiguous = slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.Ambiguous, next.concerns))))
			}
		}
		if err := cmp.Or(invalid, checkAuthToken(next.AuthToken), next.rehearseBackup()); err != nil {
			l.Error = err.Error()
		} else {
			next.rehearseShared(&l)
		}
		if err := next.rehearseTLS(&l, startedSides); err != nil {
			l.TLS = append(l.TLS, err.Error())
		}
		l.InitialPeers = next.initialPeers()
		return l
	}
}

// initialPeers returns the names of the other members in --initial-cluster.
func (c *Server) initialPeers() (names []string) {
	members, err := parseCluster(c.clusterText, c.Existing)
	if err != nil || len(members) == 1 { // a single entry may have this member's previous name
		return nil
	}
	for _, m := range members {
		if m.Name != c.Name {
			names = append(names, m.Name)
		}
	}
	return names
}

// checkChange returns an error for valid settings with which this member could not return to its cluster.
func (c *Server) checkChange(next *Server) error {
	switch {
	case absPath(next.Dir) != absPath(c.Dir):
		return Invalid("the configuration file changes the data directory from %s to %s: if that is intended, move "+
			"the directory while the member is stopped", c.Dir, next.Dir)
	case c.hasPeerTLS() && !c.peer.optional && !next.hasPeerTLS():
		return Invalid("the configuration file turns off peer TLS, which the running member requires")
	}
	return nil
}

// isSpecialFile reports whether path is a pipe or a device. A second read would find it empty, or block for ever.
func isSpecialFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir() && path != os.DevNull
}

// checkAuthToken leaves a key in a special file for the server to read.
func checkAuthToken(options string) error {
	if hasSpecialKeyFile(options) {
		return nil
	}
	return authn.CheckAuthToken(options)
}

func hasSpecialKeyFile(options string) bool {
	for option := range strings.SplitSeq(options, ",") {
		name, path, _ := strings.Cut(strings.TrimSpace(option), "=")
		if strings.HasSuffix(name, "-key") && isSpecialFile(path) {
			return true
		}
	}
	return false
}

func (c *Server) rehearseBackup() error {
	if keys := c.Backup.Keys; isSpecialFile(keys.IdentityFile) || slices.ContainsFunc(keys.Recipients, isSpecialFile) {
		return nil
	}
	return c.ConfigureBackup()
}

// checkRestart is checkTogether without the bootstrap settings, which a restart ignores, and whose check resolves
// names. It leaves TLS to rehearseTLS.
func (r *Draft) checkRestart() {
	r.checkProtection()
	r.fail(r.settings.finishMember(r.values))
	r.fail(r.settings.checkBackup(r.values))
	if r.values["initial-advertise-peer-urls"].origin == fromDefault {
		r.settings.PeerURLs = nil // no peer dials the default
	}
}

func (c *Server) rehearseTLS(l *rehearsal.Loaded, started [2]rehearsal.Side) error {
	if err := c.checkTLS(); err != nil {
		return err
	}
	for i, side := range c.readSides() {
		side.Check(&l.Restart, started[i], time.Now())
	}
	l.TLS = slices.Compact(l.TLS) // both sides may use the same files
	if !c.hasPeerTLS() {
		return nil
	}
	files, err := c.peer.load(slog.New(slog.DiscardHandler))
	if err == nil {
		l.PeerTLS = files.Dial(c.peerServerName)
	}
	return err
}

// readSides returns the certificates for clients and for peers.
func (c *Server) readSides() (sides [2]rehearsal.Side) {
	if c.hasClientTLS() {
		sides[0] = rehearsal.ReadSide("client", c.client.files, hostsOf(c.advertise))
	}
	if c.hasPeerTLS() {
		names := hostsOf(c.PeerURLs)
		if c.peerServerName != "" {
			names = []string{c.peerServerName}
		}
		sides[1] = rehearsal.ReadSide("peer", c.peer.files, names)
	}
	return sides
}

func (c *Server) hasPeerTLS() bool {
	return c.listensForPeerTLS() || c.peer.optional
}
