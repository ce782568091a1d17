package access

import (
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A restarted member applies nothing until it hears from a leader, and its store may lack the users and the members'
// names until then.

// LogPreview describes the commands that the log had at the start, and the store did not. They may be uncommitted. It
// is constant once the node is open. A nil Preview knows no commands.
type LogPreview struct {
	showsAuth bool
	names     map[uint64]string
}

// ShowsAuth reports whether a command enables authentication, or was proposed while that was on.
func (p *LogPreview) ShowsAuth() bool { return p != nil && p.showsAuth }

// Name returns the last name that a member has published in these commands, or "".
func (p *LogPreview) Name(member uint64) string {
	if p == nil {
		return ""
	}
	return p.names[member]
}

// Observe returns the observer with which a host fills the Preview. next follows the log after the start.
func (p *LogPreview) Observe(next host.LogObserver) host.LogObserver {
	*p = LogPreview{names: map[uint64]string{}}
	return observer{next, p}
}

type observer struct {
	host.LogObserver
	preview *LogPreview
}

// Preview implements host.LogObserver.
func (o observer) Preview(command []byte) {
	var c kv.Command
	if c.UnmarshalBinary(command) != nil {
		return // the applier reports that
	}
	// A disabling command changes nothing here, because it may never be committed.
	enablesAuth := c.Auth != nil && c.Auth.Op == auth.Enable
	hasUser := c.Caller != nil && c.Caller.User != "" // the command that raises the feature level has an empty one
	if enablesAuth || hasUser {
		o.preview.showsAuth = true
	}
	if c.Publish != nil {
		o.preview.names[c.Publish.ID] = c.Publish.Name
	}
}
