package recovery

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// Archive is the end of the current history in the backup archive, when the plan was made.
type Archive struct {
	URL       string   `json:"url"` // it has no credentials
	History   string   `json:"history"`
	Cluster   ID       `json:"cluster"` // the old one, or one that an earlier plan has recovered from it
	Last      Position `json:"last"`
	Revision  int64    `json:"revision"`
	Encrypted bool     `json:"encrypted,omitempty"`
	// IsSource means that the new cluster gets the archive's state, which is newer than the chosen survivor's.
	IsSource bool `json:"is_source,omitempty"`
}

// TakesArchive reports whether the new cluster starts with the state in the archive.
func (p *Plan) TakesArchive() bool { return p.Archive != nil && p.Archive.IsSource }

// TakeArchive makes the archive's state that of the new cluster, whose revision is bumped above it.
func (p *Plan) TakeArchive(a Archive, bump int64) {
	a.IsSource = true
	p.Archive, p.Revision = &a, max(p.Revision, a.Revision+bump)
	//mutant:true 2 rehearsal-gets-the-id-that-fences
	if p.takesSuccessor() && !p.IsRehearsal() { // the members of both clusters have to be fenced
		p.NewCluster = ID(lineage.RecoveredID(uint64(a.Cluster), uint64(p.NewCluster)))
	}
}

// takesSuccessor reports whether the new cluster gets the state of an earlier recovery, which has since been lost.
func (p *Plan) takesSuccessor() bool {
	return p.TakesArchive() && p.Archive.Cluster != p.Chosen().Cluster
}

// Replaced returns the clusters that the new one replaces, oldest first.
func (p *Plan) Replaced() []uint64 {
	if p.takesSuccessor() {
		return []uint64{uint64(p.Chosen().Cluster), uint64(p.Archive.Cluster)}
	}
	return []uint64{uint64(p.Chosen().Cluster)}
}

// KeptRevision returns the last revision of the old cluster that a server's new cluster has.
func (p *Plan) KeptRevision() int64 {
	if p.TakesArchive() {
		return p.Archive.Revision
	}
	return p.Chosen().Store.Revision
}

// keptEnd returns the last entry of a group that the new cluster has.
func (p *Plan) keptEnd(group ID) Position {
	if p.TakesArchive() {
		return p.Archive.Last
	}
	return p.Chosen().group(group).Last
}

// source names where the new cluster's data comes from.
func (p *Plan) source() string {
	if p.TakesArchive() {
		return fmt.Sprintf("the archive, which %s downloads", p.label(p.Survivor))
	}
	return p.label(p.Survivor)
}
