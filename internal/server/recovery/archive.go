package recovery

import "fmt"

// Archive is the end of the old cluster's history in its backup archive, when the plan was made.
type Archive struct {
	URL       string   `json:"url"` // it has no credentials
	History   string   `json:"history"`
	Last      Position `json:"last"`
	Revision  int64    `json:"revision"`
	Encrypted bool     `json:"encrypted,omitempty"`
	// IsSource means that the new cluster gets the archive's state, which is newer than the chosen survivor's.
	IsSource bool `json:"is_source,omitempty"`
}

// TakesArchive reports whether the new cluster starts with the state in the archive.
func (p *Plan) TakesArchive() bool { return p.Archive != nil && p.Archive.IsSource }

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
