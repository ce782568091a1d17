// Package library measures Raft libraries, with all members in the running process.
package library

import (
	"context"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// System is a Raft library that can be measured.
type System struct {
	Name    string // in the flag -systems
	Title   string // in the report
	modules []string
	start   func(dir string) (*group, error)
	Program string // the build of this command that measures it; empty: the running one
}

func (s System) String() string {
	if s.Program != "" { // another commit
		return s.Title
	}
	return s.Name
}

// Modules returns the modules of the other libraries.
func Modules() (all []string) {
	for _, s := range Systems {
		all = append(all, s.modules...)
	}
	return all
}

// Systems are all that can be measured.
var Systems = []System{
	{Name: "floor", Title: "floor", start: startFloor},
	{Name: "balsa", Title: "Balsa", start: startBalsa},
	{Name: "hashicorp", Title: "hashicorp/raft",
		modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"}, start: startHashicorp},
	{Name: "etcd", Title: "etcd/raft", modules: []string{"go.etcd.io/raft/v3", "go.etcd.io/etcd/server/v3"},
		start: startEtcd},
	{Name: "dragonboat", Title: "dragonboat", modules: []string{"github.com/lni/dragonboat/v4"},
		start: startDragonboat},
}

// group is three members that run in this process. The function for an unsupported operation is nil.
type group struct {
	// write returns once the command is committed, and applied on the member that received it. That member is the
	// leader or, with followerWrite, a follower that forwards the command.
	write, followerWrite func(ctx context.Context, command []byte) error
	// read returns once the leader may serve a linearizable read.
	read func(ctx context.Context) error
	// applied returns how many commands each member's state machine has applied.
	applied func() []uint64
	close   func() error
}

// These are the operations of -ops.
const (
	OpWrite         = "write"
	OpRead          = "read"
	OpFollowerWrite = "follower-write"
)

// Operations lists them.
var Operations = []string{OpWrite, OpRead, OpFollowerWrite}

// operation returns the function that performs op, or nil if the system does not support it. newCommand generates the
// command of a write.
func (c *group) operation(op string, newCommand func() []byte) load.Op {
	write := map[string]func(context.Context, []byte) error{OpWrite: c.write, OpFollowerWrite: c.followerWrite}[op]
	switch {
	case op == OpRead:
		return func(ctx context.Context, _ load.Call) error { return c.read(ctx) }
	case write == nil:
		return nil
	}
	return func(ctx context.Context, _ load.Call) error { return write(ctx, newCommand()) }
}
