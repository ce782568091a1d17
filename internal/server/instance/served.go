package instance

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// A serializable read is never older than what its member has served, so a restarted member waits for a leader. A
// replica may be cut off for long. So at a clean stop it records what it has served, and its next start need not wait.

// hasServedState reports whether a store that has just been opened has all that the last process has served.
func (r *run) hasServedState(n part.Node, st part.Store) bool {
	if r.served.Revision == 0 || n.Status().Repair != nil {
		return false
	}
	revision, _ := st.Revision()
	return revision >= r.served.Revision && st.Auth().Revision() >= r.served.AuthRevision
}

// recordServed is called once the last call has ended, while the node still locks the data directory.
func (s *Server) recordServed() {
	m := s.member
	if m.Node.Err() != nil || !m.View.IsReplica() || !m.Reads.IsMonotonic() {
		return
	}
	served := datadir.Served{AuthRevision: m.Store.Auth().Revision()}
	served.Revision, _ = m.Store.Revision()
	files, dir := s.run.files, s.run.filesDir
	dir, err := datadir.Find(files, dir)
	if err == nil {
		err = served.Write(files, dir)
	}
	if err != nil {
		s.run.Logger.Warn("failed to record the served revision; the next start serves no reads without a leader",
			"error", err)
	}
}
