package settings

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/authn"
)

// Shared returns the settings that should be equal on all members, by flag name. Any user can read them. Every release
// compares them as text, so a released name must keep the form of its value. Package loader adds those that only flags
// have. signer is that of AuthToken, or zero if its key files are unreadable.
func (s *Settings) Shared(deps Deps, signer authn.Signer) map[string]string {
	retention := s.CompactionPeriod.String()
	if s.CompactionRevisions > 0 {
		retention = fmt.Sprint(s.CompactionRevisions, " revisions")
	}
	shared := s.taggedAsShared()
	for name, value := range map[string]any{
		"auto-compaction-retention": retention,
		"corrupt-check-time":        max(s.CorruptCheckInterval, 0),
		"compact-hash-check-time":   max(s.CompactHashCheckInterval, 0),
		"max-concurrent-streams":    cmp.Or(s.MaxConcurrentStreams, DefaultMaxConcurrentStreams),
		"max-client-connections":    max(s.MaxClientConnections, 0),
		"max-client-streams":        max(s.MaxClientStreams, 0),
		"max-client-watches":        max(s.MaxClientWatches, 0),
		"max-client-request-rate":   max(s.MaxClientRequestRate, 0),
		"auth-open-calls":           cmp.Or(joinSet(s.AuthOpenCalls), "none"),
	} {
		shared[name] = fmt.Sprint(value)
	}
	if s.ClusterName != "" {
		shared["cluster-name"] = s.ClusterName
	}
	maps.Copy(shared, s.sharedTokenSettings(signer))
	maps.Copy(shared, s.sharedAuditSettings())
	maps.Copy(shared, deps.sharedBackupSettings())
	return shared
}

// taggedAsShared returns the settings that are compared as they are.
func (s *Settings) taggedAsShared() map[string]string {
	shared := map[string]string{}
	for field, value := range reflect.ValueOf(*s).Fields() {
		if flag := field.Tag.Get("shared"); flag != "" {
			shared[flag] = fmt.Sprint(value.Interface())
		}
	}
	return shared
}

func joinSet(names []string) string {
	sorted := slices.Sorted(slices.Values(names))
	return strings.Join(slices.Compact(sorted), ",")
}

func (s *Settings) sharedTokenSettings(signer authn.Signer) map[string]string {
	tokenType, _, _ := strings.Cut(s.AuthToken, ",")
	shared := map[string]string{"auth-token": cmp.Or(tokenType, "simple")}
	if strings.TrimSpace(tokenType) != "jwt" {
		shared["auth-token-ttl"] = s.AuthTokenTTL.String()
	}
	for name, value := range signer.Options() {
		shared["auth-token "+name] = value
	}
	return shared
}

func (s *Settings) sharedAuditSettings() map[string]string {
	if s.AuditLog == "" {
		return map[string]string{"audit-log": "not set"}
	}
	calls := joinSet(s.AuditCalls)
	if slices.Contains(s.AuditCalls, audit.KindAll) {
		calls = audit.KindAll
	}
	return map[string]string{"audit-log": "set", "audit-log-calls": calls}
}

func (d Deps) sharedBackupSettings() map[string]string {
	if d.Archive == nil {
		return nil
	}
	shared := map[string]string{
		"backup-interval":  d.BackupInterval().String(),
		"backup-retention": d.BackupRetention().String(),
	}
	if d.BackupRetention() == math.MaxInt64 {
		shared["backup-retention"] = "unlimited"
	}
	if d.Archive.Encrypt == nil {
		shared["backup-recipients"] = "not set"
	} else if id := d.BackupSettings().KeyID; id != "" { // a hash of public keys
		shared["backup-recipients"] = "the keys with fingerprint " + id
	}
	return shared
}
