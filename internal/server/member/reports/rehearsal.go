package reports

import (
	"crypto/x509"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

// connectedPeers returns the addresses of the peers with an open connection, which must have TLS if this member does.
// The transport itself dials the others, and reports why that fails.
func (s *Reporter) connectedPeers() map[diagnosis.ID]string {
	addresses, connections := map[diagnosis.ID]string{}, s.Node.Connections()
	hasTLS := s.Certificates["peer"] != nil
	for _, m := range s.Node.Status().Members {
		isOpen := func(c node.Connection) bool { return c.ID == m.ID && c.Connected && c.TLS == hasTLS && !c.Down }
		if slices.ContainsFunc(connections, isOpen) {
			addresses[diagnosis.ID(m.ID)] = m.Address
		}
	}
	return addresses
}

// addCertificates adds the certificates in use, and the issuers in r.Restart.
func (s *Reporter) addCertificates(r *diagnosis.Report) {
	add := func(side string, c *x509.Certificate) {
		r.Certificates = append(r.Certificates, diagnosis.Certificate{
			Side: side, Subject: c.Subject.String(), NotAfter: c.NotAfter, Soon: expiresSoon(c, r.Time),
		})
	}
	earliestExpiries(&s.Deps, add)
	if r.Restart != nil {
		for _, side := range slices.Sorted(maps.Keys(r.Restart.Issuers)) {
			add(side, r.Restart.Issuers[side])
		}
	}
}

// addShared adds what should be equal on all members.
func (s *Reporter) addShared(r *diagnosis.Report) {
	r.Settings, r.TokenKeys.Loaded = map[string]string{}, s.TokenKey
	maps.Copy(r.Settings, s.SharedSettings)
	if r.Restart != nil {
		maps.Copy(r.Settings, r.Restart.InUse)
		r.TokenKeys.InFiles = r.Restart.TokenKey
	}
	// The member uses the cluster's values for these, and not the defaults that its own settings show.
	for _, name := range s.Backups.Inherited() {
		delete(r.Settings, name)
		if r.Restart != nil {
			r.Restart = new(*r.Restart) // other reports share it
			r.Restart.Settings = maps.Clone(r.Restart.Settings)
			delete(r.Restart.Settings, name)
		}
	}
}
