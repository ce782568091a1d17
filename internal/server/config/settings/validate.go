package settings

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa/internal/server/api/requests"
	"github.com/balsa-raft/balsa/internal/server/observe/audit"
	"github.com/balsa-raft/balsa/internal/server/observe/auditpolicy"
)

// MaxRequestBytesLimit is the highest value of MaxRequestBytes. Peer messages have a size limit, and a request may take
// up to twice its size in one.
const MaxRequestBytesLimit = 24 << 20

// These are the minimum and the maximum of BcryptCost.
const (
	BcryptCostMin = bcrypt.MinCost
	BcryptCostMax = bcrypt.MaxCost
)

// The errors name the fields of server.Config. Package loader rejects the same values earlier, by the names of flags.

// Validate completes the settings of a server that determines its identity when it starts, or returns an error that
// names the wrong field.
func (s *Settings) Validate() error {
	canonical, err := s.withCanonicalCluster()
	if err != nil {
		return err
	}
	*s = *canonical.WithDefaults()
	return s.check()
}

// ValidateFor is Validate for a server whose identity is given.
func (s *Settings) ValidateFor(id Identity) error {
	*s = *s.WithDefaults()
	if err := s.check(); err != nil {
		return err
	}
	if err := id.Check(s); err != nil {
		return err
	}
	if self, isInitial := id.Initial(id.ID); isInitial {
		setDefault(&s.ListenPeer, s.addressOf(self))
	}
	return nil
}

func (s *Settings) check() error {
	checks := []func() error{s.checkStorage, s.checkLimits, s.checkAuth, s.checkLeasesAndCompaction, s.checkAudit}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Settings) checkStorage() error {
	hasFiles := s.Dir != "" || s.OnDisk
	switch {
	case s.InMemory && hasFiles:
		return errors.New("server: Config.InMemory excludes Config.Dir and Config.OpenStore: leave them unset")
	case !s.InMemory && s.Dir == "":
		return errors.New("server: Config.Dir is empty: set a data directory")
	}
	return nil
}

func (s *Settings) checkLimits() error {
	switch {
	case min(s.MaxTxnOps, s.MaxRequestBytes, s.MaxLearners) < 0:
		return fmt.Errorf("server: Config.MaxTxnOps %d, MaxRequestBytes %d and MaxLearners %d must not be negative",
			s.MaxTxnOps, s.MaxRequestBytes, s.MaxLearners)
	case s.MaxRequestBytes > MaxRequestBytesLimit:
		return fmt.Errorf("server: Config.MaxRequestBytes is %d, and must be at most %d",
			s.MaxRequestBytes, MaxRequestBytesLimit)
	case s.MemoryBytes < 0:
		return fmt.Errorf("server: Config.MemoryBytes is %d, and must not be negative", s.MemoryBytes)
	}
	return nil
}

func (s *Settings) checkAuth() error {
	isValidCost := s.BcryptCost >= BcryptCostMin && s.BcryptCost <= BcryptCostMax
	if !isValidCost || s.AuthTokenTTL < 0 {
		return fmt.Errorf("server: Config.BcryptCost is %d, and must be between %d and %d; AuthTokenTTL is %v, and "+
			"must not be negative", s.BcryptCost, BcryptCostMin, BcryptCostMax, s.AuthTokenTTL)
	}
	if err := requests.CheckOpenCalls(s.AuthOpenCalls); err != nil {
		return fmt.Errorf("server: Config.AuthOpenCalls %w", err)
	}
	return nil
}

func (s *Settings) checkLeasesAndCompaction() error {
	isValidDrift := s.ClockDrift >= 0 && s.ClockDrift <= 1 // false for NaN
	if !isValidDrift {
		return fmt.Errorf("server: Config.ClockDrift is %v: it must be between 0 and 1", s.ClockDrift)
	}
	isNegative := s.CompactionPeriod < 0 || s.CompactionRevisions < 0
	hasBoth := s.CompactionPeriod > 0 && s.CompactionRevisions > 0
	if isNegative || hasBoth {
		return fmt.Errorf("server: Config.CompactionPeriod is %v and CompactionRevisions %d: "+
			"neither may be negative, and only one may be set", s.CompactionPeriod, s.CompactionRevisions)
	}
	return nil
}

func (s *Settings) checkAudit() error {
	kinds := auditpolicy.AuditKinds()
	for _, kind := range s.AuditCalls {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("server: Config.AuditCalls has %q: use one of %s", kind, strings.Join(kinds, ", "))
		}
	}
	if s.AuditLogBytes < audit.BytesMin {
		return fmt.Errorf("server: Config.AuditLogBytes is %d, and must be at least %d",
			s.AuditLogBytes, audit.BytesMin)
	}
	return nil
}
