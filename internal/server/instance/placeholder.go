package instance

import "github.com/balsa-raft/balsa/internal/lifecycle/datadir"

// stampPlaceholder lets the next start notice if a copy of the placeholder is put back in place of a restore.
func (r *run) stampPlaceholder() {
	if err := datadir.StampPlaceholder(r.files, r.filesDir, r.PlaceholderDB); err != nil {
		r.Logger.Warn("failed to write the placeholder for etcd's db; the next start tries again", "error", err)
	}
}

// removeOldLinks lets other programs read every file in the data directory.
func (r *run) removeOldLinks() {
	if err := datadir.RemoveOldLinks(r.files, r.filesDir); err != nil {
		r.Logger.Warn("failed to remove an unreadable link from the data directory", "error", err,
			"advice", "delete it, or copies of the directory may fail")
	}
}

// stampAtStop makes the copies stale that were taken while the member ran. It keeps a placeholder that was swapped
// meanwhile, which the next start has to see.
func (s *Server) stampAtStop() {
	if s.member.Node.Err() != nil {
		return
	}
	r := s.run
	if datadir.HasOwnPlaceholder(r.files, r.filesDir) {
		r.stampPlaceholder()
	}
	if datadir.ProvenanceOf(r.files, r.filesDir) != datadir.IsOriginal {
		return
	}
	if err := datadir.MarkOriginal(r.files, r.filesDir); err != nil {
		r.Logger.Warn("failed to renew the record of the original data directory; the last one stays", "error", err)
	}
}
