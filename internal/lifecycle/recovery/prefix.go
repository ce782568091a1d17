package recovery

import (
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// AddFingerprints reads those of an intact log of a single group. Without them, a plan may have to ask for --survivor.
func (r *Report) AddFingerprints(fsys vfs.FS) {
	state, err := datadir.Inspect(fsys, r.Dir)
	if err != nil || r.Corrupt || len(r.Groups) != 1 {
		return
	}
	log, err := wal.Read(fsys, filepath.Join(r.Dir, datadir.WALDir), wal.Options{
		ID: state.Incarnation, Summary: filepath.Join(r.Dir, datadir.SummaryName),
	})
	if err != nil {
		return
	}
	defer log.Close()
	history, _ := datadir.ReadHistory(fsys, r.Dir, state.Identity) // without it, less can be proved
	read, err := resume.NewReport(state.Identity, log, raft.Configuration{}, history)
	if err == nil && read.Last == r.log().Last {
		r.Fingerprints = read.Fingerprints
	}
}

func (r Report) log() resume.Report {
	return resume.Report{Last: r.main().Last, Fingerprints: r.Fingerprints}
}

// mayHaveForked reports whether a stopped member may have acknowledged writes that best lacks. After a revert, the
// order of two logs no longer rules that out.
func (r Report) mayHaveForked(best Report) bool {
	isOlderCopy := r.LostWrite == 0 && r.log().IsPrefixOf(best.log())
	return r.Stopped && r.Member != best.Member && !isOlderCopy
}
