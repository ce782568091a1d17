package hashicorp

import (
	"reflect"

	"github.com/balsa-raft/balsa"
)

// leaderlessTimeouts is the number of HeartbeatTimeouts after which a restarted server replays its log without a
// leader. It exceeds the first election: an FSM that proposes while it replays expects that, as in hashicorp/raft, one
// server leads by then.
const leaderlessTimeouts = 4

var _ balsa.LateApplier = (*machine)(nil)

// AppliesAfterOpen keeps balsa.Open from waiting for the replay of the log. That would deadlock, because Apply waits
// until NewRaft has returned: see machine.started.
func (m *machine) AppliesAfterOpen() {}

// restoredIndex returns the index of the snapshot from which the FSM was restored. Call it before the FSM is started.
// The node's applied index may already be later, because the replay passes entries that are not commands.
func (m *machine) restoredIndex() uint64 {
	m.lock()
	defer m.unlock()
	return uint64(m.applied)
}

// restoresCommittedLogs returns raft.Config.RestoreCommittedLogs. hashicorp/raft has that field since 1.8, and the
// adapter also compiles with 1.7.
func restoresCommittedLogs(conf any) bool {
	field := reflect.ValueOf(conf).Elem().FieldByName("RestoreCommittedLogs")
	return field.IsValid() && field.Bool()
}
