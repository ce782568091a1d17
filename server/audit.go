package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/server/audit"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
)

const auditBytesDefault = 1 << 30

func (c *Config) checkAudit() error {
	for _, kind := range c.AuditCalls {
		if !slices.Contains(AuditKinds(), kind) {
			return fmt.Errorf("server: Config.AuditCalls has %q: choose of %s", kind, strings.Join(AuditKinds(), ", "))
		}
	}
	if c.AuditLogBytes < audit.BytesMin {
		return fmt.Errorf("server: Config.AuditLogBytes is %d, and must be at least %d",
			c.AuditLogBytes, audit.BytesMin)
	}
	return nil
}

// openAudit opens the audit log, if there is to be one.
func (c *Config) openAudit() error {
	if c.AuditLog == "" {
		return nil
	}
	log, err := audit.Open(audit.Config{
		File: c.AuditLog, Bytes: c.AuditLogBytes, Member: etcdapi.HexID(c.ID), Logger: c.Logger,
		Room: c.disk.AuditSpaceCheck(c.AuditLog),
	})
	if err != nil {
		// Without %w: a program that looks for the cause would take it for one of the data folder's.
		return fmt.Errorf("server: cannot open the audit log: %v", err)
	}
	c.audit = auditing.New(log, c.AuditCalls)
	return nil
}
