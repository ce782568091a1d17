package settings

import "golang.org/x/crypto/bcrypt"

// MaxRequestBytesLimit is the highest value of MaxRequestBytes. Peer messages have a size limit, and a request may take
// up to twice its size in one.
const MaxRequestBytesLimit = 24 << 20

// These are the minimum and the maximum of BcryptCost.
const (
	BcryptCostMin = bcrypt.MinCost
	BcryptCostMax = bcrypt.MaxCost
)

// Package loader has checked each value, so these functions check only the member and its cluster.

// Validate completes the settings of a server that determines its identity when it starts.
func (s *Settings) Validate() error {
	canonical, err := s.withCanonicalCluster()
	if err != nil {
		return err
	}
	*s = *canonical.WithDefaults()
	return nil
}

// ValidateFor is Validate for a server whose identity a test chooses.
func (s *Settings) ValidateFor(id Identity) error {
	*s = *s.WithDefaults()
	if err := id.Check(s); err != nil {
		return err
	}
	if self, isInitial := id.Initial(id.ID); isInitial {
		setDefault(&s.ListenPeer, s.addressOf(self))
	}
	return nil
}
