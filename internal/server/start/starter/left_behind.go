package starter

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// A restore creates a cluster of the voters alone, with an unrelated ID. A replica cannot tell that cluster from a
// drill, or from another one at those addresses, so it gives up nothing by itself, and only says what to do.

const (
	// leftBehindInterval is how often a replica without a leader asks for the cluster of its voters.
	leftBehindInterval = 5 * time.Second
	// leftBehindReminder is how often it repeats its warning.
	leftBehindReminder = time.Minute
)

// warnWhileLeftBehind runs until ctx is done.
func (m *Member) warnWhileLeftBehind(ctx context.Context) {
	for pause := leftBehindInterval; wakeup.Wait(ctx, pause); {
		pause = leftBehindInterval
		if other := m.findOtherCluster(ctx, m.Status()); other != nil {
			m.start.Logger.Warn("this replica has no leader, and another cluster runs at the address of a voter",
				"address", other.Address, "other-cluster-id", hex(other.Cluster),
				"advice", condition.RestoredWithoutReplica().String())
			pause = leftBehindReminder
		}
	}
}

// findOtherCluster returns nil unless this is a learner without a leader, and a voter's address has such a cluster.
func (m *Member) findOtherCluster(ctx context.Context, st node.Status) *survey.Reply {
	isOwnLearner := func(o node.Member) bool { return o.ID == st.ID && o.Learner }
	if st.Leader != 0 || !slices.ContainsFunc(st.Members, isOwnLearner) {
		return nil
	}
	var voters []string
	for _, o := range st.Members {
		if !o.Learner {
			voters = append(voters, o.Address)
		}
	}
	for _, reply := range m.start.describeAt(ctx, voters).Replies {
		relation := lineage.Compare(lineage.Record{Cluster: st.Cluster}, lineage.Record{Cluster: reply.Cluster})
		if reply.IsRunning() && relation.Is(lineage.Unrelated) {
			return &reply
		}
	}
	return nil
}

// adviseOnOtherCluster returns the remedy for a usable directory of another cluster than the one in --join.
func (s *starter) adviseOnOtherCluster() error {
	advice := condition.WrongCluster(s.describe(nil))
	if s.Replica {
		advice = remedy.Join(condition.RestoredWithoutReplica(), remedy.Text("\n"), advice)
	}
	return advice.Err()
}
