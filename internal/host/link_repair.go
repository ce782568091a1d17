package host

import "github.com/balsa-raft/balsa/raft"

// repairLink implements repair.Host and repair.Member. Any goroutine may call it.
type repairLink struct{ host *Host }

func (l repairLink) Identity() Identity         { return l.host.Identity() }
func (l repairLink) Err() error                 { return l.host.Err() }
func (l repairLink) RepairOnline(cause error)   { l.host.startOnlineRepair(cause) }
func (l repairLink) CheckLog(err error)         { l.host.checkLog(err) }
func (l repairLink) StopIfWiped() bool          { return l.host.stopIfWiped() }
func (l repairLink) LogDeleted(id raft.GroupID) { l.host.reverts.Forget(id) }
func (l repairLink) Repaired()                  { l.host.sender.Run(l.host.repairSource.Release, 0, 0) }

func (l repairLink) GroupDeleted(id raft.GroupID) {
	l.host.preparer.wake() // some WAL segments may be obsolete now
	l.host.reverts.ForgetDiverged(id)
}

func (l repairLink) Joined() []raft.GroupID {
	groups := l.host.registry.all()
	ids := make([]raft.GroupID, len(groups))
	for i, g := range groups {
		ids[i] = g.id
	}
	return ids
}
