package settings

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/server/audit"
)

// auditLog has the settings of the log of who has called what.
var auditLog = group{"Audit log", []Setting{
	textSetting("audit-log", "", "where to log who calls what: a file, or - for the standard output (default: nowhere)",
		func(c *Server) *string { return &c.Config.AuditLog }),
	{"audit-log-calls", "writes,refusals", "which calls: all, writes, refusals, or admin, which are changes of " +
		"users, roles and members", kindList, nil, applyAuditCalls},
	{"audit-log-bytes", "1073741824", "how much its files may take; the oldest lines go first", kindBytes, nil,
		func(c *Server, v string) error {
			n, err := count(v, math.MaxInt64)
			if err == nil && n < audit.BytesMin {
				return fmt.Errorf("is too little for a log: write a size with its unit, as in 1GiB")
			}
			c.Config.AuditLogBytes = int64(n)
			return err
		}},
}}

func applyAuditCalls(c *Server, v string) error {
	c.Config.AuditCalls = items(strings.ToLower(v))
	for _, kind := range c.Config.AuditCalls {
		if !slices.Contains(server.AuditKinds(), kind) {
			return fmt.Errorf("contains %q: choose of %s", kind, strings.Join(server.AuditKinds(), ", "))
		}
	}
	return nil
}
