package loader

import (
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Server is a server's configuration, as flags, the environment and a file give it. The rows of the table fill the
// Settings, and keep the text from which Configure creates the Deps.
type Server struct {
	settings.Settings
	settings.Deps
	Backup Backup
	Place  memberdir.Place // what the data directory had when the settings were loaded

	storeCache     int64    // bytes; 0: see configureStore
	listenClient   []string // URLs, as in the next fields
	listenPeer     []string
	advertise      []string
	clientHTTP     []string
	listenMetrics  []string
	onlyAdvertised bool        // see MissingListenPeerURLs
	page           string      // off, read or edit
	clusterText    string      // --initial-cluster
	client, peer   tlsSettings // TLS with clients, and between members
	peerServerName string
	tlsMin, tlsMax uint16
	cipherSuites   []uint16
	selfSigned     time.Duration // validity of the --auto-tls certificates
	joinUser       *dial.Login   // credentials for the JoinEndpoints

	compactionMode   string
	compactHashCheck time.Duration // interval, if CompactHashCheck is on
	notes            []string      // warnings about settings that are allowed
	concerns         []string      // warnings that the doctor reports too
	risks            []string      // warnings that the doctor only notes, because the setting may be deliberate
}

// Configure prepares a start, and needs the Logger. It logs the settings and Load's warnings, creates the Deps for the
// store, TLS and backups, and validates the Settings. Afterwards neither changes.
//
// It returns how much of the Go heap Pebble's cache and memtables may take: none in a build with cgo.
func (c *Server) Configure(warnings []string) (storeHeapBytes int64, _ error) {
	storeHeapBytes = c.configureStore()
	c.logStartup()
	for _, w := range warnings {
		c.Logger.Warn(w)
	}
	if err := c.ConfigureTLS(); err != nil {
		return 0, err
	}
	if err := c.ConfigureBackup(); err != nil {
		return 0, err
	}
	c.JoinLogin = c.joinUser
	return storeHeapBytes, c.Validate()
}
