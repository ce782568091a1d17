package member

import (
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestDowngradeThatCannotBeStored: it is not reported as enabled, because a restart would lose it.
func TestDowngradeThatCannotBeStored(t *testing.T) {
	t.Parallel()
	s := &Member{Config: Config{Dir: filepath.Join(t.TempDir(), "missing")}, Node: &oldPeer{}, levels: newLevels()}
	if err := s.capLevels(t.Context(), true); status.Code(err) != codes.Internal || s.levels.capped.Load() {
		t.Errorf("enabled: %v, %v", s.levels.capped.Load(), err)
	}
}
