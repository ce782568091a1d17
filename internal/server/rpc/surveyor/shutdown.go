package surveyor

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/member"
)

// AwaitSafeStop is shutdown.Member.Await. It also returns if the member stops by itself, as after its removal.
func AwaitSafeStop(ctx context.Context, m *member.Member) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-m.Node.Done():
		case <-ctx.Done():
		}
	}()
	safeStop{Announce: m.Reports.SetShutdown, Survey: newSurveyor(m).survey, Logger: m.Config.Logger}.Await(ctx)
}
