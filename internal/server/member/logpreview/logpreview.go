// Package logpreview keeps what a member must know of its log before it may apply it. A restarted member applies
// nothing until it hears from a leader, and its store may lack the users and the members' names until then.
package logpreview

import (
	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Preview describes the commands that the log had at the start, and the store did not. They may be uncommitted. It is
// constant once the node is open. A nil Preview knows no commands.
type Preview struct {
	showsAuth bool
	names     map[uint64]string
}

// ShowsAuth reports whether a command enables authentication, or was proposed while that was on.
func (p *Preview) ShowsAuth() bool { return p != nil && p.showsAuth }

// Name returns the last name that a member has published in these commands, or "".
func (p *Preview) Name(member uint64) string {
	if p == nil {
		return ""
	}
	return p.names[member]
}

// Observed is embedded in a state machine, so that its host fills a Preview.
type Observed struct {
	preview *Preview
	next    capability.LogObserved
}

// Observe returns the Observed of a state machine. next follows the log after the start.
func (p *Preview) Observe(next capability.LogObserved) Observed {
	return Observed{p, next}
}

// ObserveLog implements capability.LogObserved.
func (o Observed) ObserveLog(readIndex balsa.ReadConsistency) host.LogObserver {
	*o.preview = Preview{names: map[uint64]string{}}
	return observer{o.next.ObserveLog(readIndex), o.preview}
}

type observer struct {
	host.LogObserver
	preview *Preview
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
