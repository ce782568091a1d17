package loader

import (
	"cmp"
	"crypto/tls"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
)

// rehearseShared adds what a member that started with c now would compare with its peers. It must follow
// rehearseBackup, which reads the recipients.
func (c *Server) rehearseShared(l *rehearsal.Loaded) {
	next := c.WithDefaults()
	next.ClientCertAuth = c.client.files.DemandCert && slices.ContainsFunc(c.clientURLs(), endpoint.IsSecure)
	var signer authn.Signer
	if !hasSpecialKeyFile(next.AuthToken) {
		if valid, err := authn.NewSigner(next.AuthToken); err == nil {
			signer = valid
		}
	}
	l.Settings, l.TokenKey = next.Shared(c.Deps, signer), signer.KeyDigest()
	maps.Copy(l.Settings, c.shared())
	if c.Backup.URL == "" { // for a running member, the doctor's backup check reports that
		l.Settings["backup-url"] = rehearsal.NotSet
	}
}

// shared returns the settings that should be equal on all members, and that only flags have.
func (c *Server) shared() map[string]string {
	shared, sides := map[string]string{}, c.readSides()
	maps.Copy(shared, sides[1].Trust(time.Now()))
	if slices.ContainsFunc(slices.Concat(c.listenClient, c.clientHTTP), endpoint.IsSecure) {
		maps.Copy(shared, sides[0].Trust(time.Now()))
		var suites []string
		for _, id := range c.cipherSuites {
			suites = append(suites, tls.CipherSuiteName(id))
		}
		shared["cipher-suites"] = rehearsal.DescribeSet(suites)
		shared["tls-min-version"] = tls.VersionName(cmp.Or(c.tlsMin, tls.VersionTLS12))
		shared["tls-max-version"] = tls.VersionName(cmp.Or(c.tlsMax, tls.VersionTLS13))
	}
	if b := c.Backup; b.URL != "" {
		shared["backup-auto-restore"] = strconv.FormatBool(b.AutoRestore)
		if location := archiveLocation(b.URL); location != "" {
			shared["backup-url"] = location
		}
	}
	return shared
}

// archiveLocation omits mount points, endpoints and the aliases of access points, which may differ for one archive. The
// doctor's backup check finds a member that does not see the leader's backups.
func archiveLocation(text string) string {
	location := archiveurl.Bucket(text)
	if bucket, _, _ := strings.Cut(strings.TrimPrefix(location, "s3://"), "/"); strings.HasSuffix(bucket, "-s3alias") {
		return ""
	}
	return cmp.Or(location, "a directory")
}
