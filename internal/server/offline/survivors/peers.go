package survivors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

const peerCheckTimeout = 3 * time.Second

// listener is a server at the peer address of an old member.
type listener struct {
	recovery.Member
	identity peerquery.Lookup
	// isUnknown is set for a proxy, for a member that waits, and with TLS, where only a member can query the port.
	isUnknown bool
}

// findListeners returns the members at whose addresses a server accepts connections.
func findListeners(ctx context.Context, dialer transport.Config, members []recovery.Member) (found []listener) {
	ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
	defer cancel()
	results := make(chan *listener)
	for _, m := range members {
		go func() { results <- findListener(ctx, dialer, m) }()
	}
	for range members {
		if l := <-results; l != nil {
			found = append(found, *l)
		}
	}
	slices.SortFunc(found, func(a, b listener) int { return cmp.Compare(a.Label(), b.Label()) })
	return found
}

func findListener(ctx context.Context, dialer transport.Config, m recovery.Member) *listener {
	conn, err := dialer.Connect(ctx, m.Address)
	if err != nil {
		return nil
	}
	conn.Close()
	identity, err := peerquery.At(ctx, dialer, m.Address).Identify()
	return &listener{Member: m, identity: identity, isUnknown: err != nil}
}

// checkStopped returns an error if another old member is running: its report is stale, or it is not dead.
func checkStopped(ctx context.Context, dialer transport.Config, p *recovery.Plan, self recovery.ID) error {
	var errs []error
	for _, l := range findListeners(ctx, dialer, p.Others()) {
		switch {
		case l.identity.Cluster == uint64(p.Chosen().Cluster):
			errs = append(errs, fmt.Errorf("%s is running at %s: stop it and, if it has data, make a new plan with "+
				"its report", l.Label(), l.Address))
		case self != p.Survivor: // an unknown server may be of the new cluster, and an abort undoes this step
		case l.isUnknown && !p.Rejoins(l.ID):
			errs = append(errs, fmt.Errorf("something listens at the peer address of %s, %s: stop it or, if it is not "+
				"a member of the old cluster, add --skip-peer-check", l.Label(), l.Address))
		case p.IsStartedRecovery(l.identity):
			errs = append(errs, fmt.Errorf("the cluster was already recovered, as cluster %x at %s: join that one",
				l.identity.Cluster, l.Address))
		}
	}
	return cmp.Or(ctx.Err(), errors.Join(errs...))
}

// checkNotStarted returns an error if a member of the new cluster responds. Only the chosen survivor's directory shows
// whether that cluster has ever started.
func checkNotStarted(ctx context.Context, dialer transport.Config, p *recovery.Plan) error {
	if p.IsRehearsal() {
		return nil
	}
	for _, l := range findListeners(ctx, dialer, append(p.Others(), p.Member(p.Survivor))) {
		if l.identity.Cluster == uint64(p.NewCluster) && p.IsStartedRecovery(l.identity) {
			return fmt.Errorf("%w: the new cluster is running at %s, and may have acknowledged writes. Keep this "+
				"member in it, or join it. Nothing was changed", offline.ErrNotAbortable, l.Address)
		}
	}
	return ctx.Err()
}
