package server

import (
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/internal/server/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/rehearsal"
	"github.com/balsa-raft/balsa/server/internal/listener"
)

type rehearsalOption = private.Option[rehearsal.Loader]

// sharedSettings returns the settings that should be equal on all members, by flag name. None is a secret.
func (c Config) sharedSettings() map[string]string {
	retention := c.CompactionPeriod.String()
	if c.CompactionRevisions > 0 {
		retention = fmt.Sprint(c.CompactionRevisions, " revisions")
	}
	tokenType, _, _ := strings.Cut(c.AuthToken, ",")
	setDefault(&tokenType, "simple")
	shared := map[string]string{
		"heartbeat-interval": c.HeartbeatInterval.String(), "election-timeout": c.ElectionTimeout.String(),
		"auto-compaction-retention": retention, "quota-backend-bytes": fmt.Sprint(c.QuotaBackendBytes),
		"max-request-bytes": fmt.Sprint(c.MaxRequestBytes), "max-txn-ops": fmt.Sprint(c.MaxTxnOps),
		"max-learners": fmt.Sprint(c.MaxLearners), "clock-drift": fmt.Sprint(c.ClockDrift),
		"auth-token": tokenType, "auth-token-ttl": c.AuthTokenTTL.String(),
		"client-cert-auth": fmt.Sprint(c.ClientCertAuth), "unsafe-no-fsync": fmt.Sprint(c.UnsafeNoFsync),
	}
	if c.ClusterName != "" {
		shared["cluster-name"] = c.ClusterName
	}
	switch kept := c.backupRetention(); { // each leader prunes by its own value, so the shortest wins
	case kept == math.MaxInt64:
		shared["backup-retention"] = "unlimited"
	case kept > 0:
		shared["backup-retention"] = kept.String()
	}
	return shared
}

// exposedListeners returns the listeners that other hosts may be able to reach.
func (c Config) exposedListeners(ds listener.Set) (all []diagnosis.Listener) {
	for _, d := range slices.Concat(ds.Clients, ds.ClientHTTP) {
		if address := d.Addr().String(); d.Addr().Network() == "tcp" && isExposed(address) {
			plaintext := slices.Contains(d.URLs(), "http://"+address)
			all = append(all, diagnosis.Listener{
				Address: address, Plaintext: plaintext, ClientCert: !plaintext && c.requiresClientCert(),
			})
		}
	}
	for _, address := range append([]string{c.ListenPeer}, c.ListenPeerAlso...) {
		if isExposed(address) {
			all = append(all, diagnosis.Listener{
				Address: address, Peer: true, Plaintext: c.PeerTLS == nil || c.PlainPeerURLs,
			})
		}
	}
	return all
}

func isExposed(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && !strings.HasPrefix(address, "unix") && host != "localhost" && !net.ParseIP(host).IsLoopback()
}

func (c Config) requiresClientCert() bool {
	config := c.ClientTLS
	if get := config.GetConfigForClient; get != nil && c.Certificates["client"] != nil { // built by package certs
		if current, err := get(&tls.ClientHelloInfo{}); err == nil && current != nil {
			config = current
		}
	}
	return c.ClientCertAuth || config.ClientAuth == tls.RequireAndVerifyClientCert
}
