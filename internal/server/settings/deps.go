package settings

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Deps are the live objects that a server uses and does not create. All may be nil.
type Deps struct {
	Env      platform.Env // the network and the file system
	Logger   *slog.Logger
	Progress func(balsa.Progress)

	ClientTLS    *tls.Config
	PeerTLS      *node.TLS
	Certificates map[string]func() []*x509.Certificate // by side, "client" or "peer"; only to report their expiry
	JoinTLS      func(host string) *tls.Config         // for JoinEndpoints; by default the system's trust store
	JoinLogin    *dial.Login                           // for JoinEndpoints, and for the replacement of a lost peer key
	Seek         func(ctx context.Context) []string    // see balsa.Config.Seek

	OpenStore func() (kv.Disk, error) // required; the server closes the store
	Archive   *node.Archive
	// BackupFlags are those from which package loader has made Archive. They are zero for any other server.
	BackupFlags backuppolicy.Flags

	// Page makes the web UI from the handler of /v3/.
	Page func(calls http.Handler) http.Handler

	Application Application      // what a program that embeds the server serves on the client ports
	LoadRestart rehearsal.Loader // reads the files that a restart would read; only package loader has one
}

// PeerDialer returns the network and the TLS with which to query other members.
func (d Deps) PeerDialer(e rtt.Estimate) transport.Config {
	return transport.Config{Network: d.Env.Network, TLS: (*transport.TLS)(d.PeerTLS), RTT: e}
}

// BackupInterval returns the time between two full backups, or zero without an archive.
func (d Deps) BackupInterval() time.Duration {
	if d.Archive == nil {
		return 0
	}
	return cmp.Or(d.Archive.FullInterval, backuppolicy.DefaultInterval)
}

// BackupRetention returns how far back a restore can go, or zero without an archive.
func (d Deps) BackupRetention() time.Duration {
	if d.Archive == nil {
		return 0
	}
	return cmp.Or(d.Archive.Retention, backuppolicy.DefaultRetention)
}

// BackupLogInterval returns the time between two uploads of the log.
func (d Deps) BackupLogInterval() time.Duration {
	if d.Archive != nil && d.Archive.LogInterval != 0 {
		return d.Archive.LogInterval
	}
	return 2 * time.Second
}

// BackupSettings describes an archive that flags have configured. It is zero for any other.
func (d Deps) BackupSettings() archive.Settings {
	if d.Archive == nil {
		return archive.Settings{}
	}
	return d.Archive.Settings
}
