package loader

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// auditLog has the audit log settings.
var auditLog = group{"Audit log", []Setting{
	textSetting("audit-log", "", "audit log destination: a file, or - for standard output (default: disabled)",
		func(c *Server) *string { return &c.AuditLog }).onOverride(harmlessUnlessInFile),
	newSetting("audit-log-calls", strings.Join(settings.DefaultAuditCalls(), ","),
		"requests to log: all, writes, refusals, or admin (changes to users, "+
			"roles and members)", kindList, nil, applyAuditCalls).onOverride(harmlessUnlessInFile),
	newSetting("audit-log-bytes", fmt.Sprint(settings.DefaultAuditLogBytes),
		"maximum total size of the audit log files; the oldest entries are deleted first",
		kindBytes, nil,
		func(c *Server, v string) error {
			n, err := count(v, math.MaxInt64)
			if err == nil && n < audit.BytesMin {
				return fmt.Errorf("is too small: use a size with a unit, such as 1GiB")
			}
			c.AuditLogBytes = int64(n)
			return err
		}).onOverride(harmlessUnlessInFile),
}}

func applyAuditCalls(c *Server, v string) error {
	c.AuditCalls = items(strings.ToLower(v))
	for _, kind := range c.AuditCalls {
		if !slices.Contains(audit.Kinds(), kind) {
			return fmt.Errorf("contains %q: choose from %s", kind, strings.Join(audit.Kinds(), ", "))
		}
	}
	return nil
}
