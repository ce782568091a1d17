package main

import (
	"context"
)

// system is a Raft library that can be measured.
type system struct {
	name    string // in the flag -systems
	title   string // in the report
	modules []string
	start   func(dir string) (*cluster, error)
	program string // the build of this command that measures it; empty: the running one
}

func (s system) String() string {
	if s.program != "" { // another commit
		return s.title
	}
	return s.name
}

var (
	floorSystem = system{name: "floor", title: "floor", start: startFloor}
	balsaSystem = system{name: "balsa", title: "Balsa", start: startBalsa}
)

var systems = []system{
	floorSystem, balsaSystem,
	{name: "balsa-tls", title: "Balsa with TLS", start: startBalsaTLS},
	{name: "hashicorp", title: "hashicorp/raft",
		modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"}, start: startHashicorp},
	{name: "etcd", title: "etcd/raft", modules: []string{"go.etcd.io/raft/v3", "go.etcd.io/etcd/server/v3"},
		start: startEtcd},
	{name: "dragonboat", title: "dragonboat", modules: []string{"github.com/lni/dragonboat/v4"},
		start: startDragonboat},
}

// cluster is three members that run in this process. The function for an unsupported operation is nil.
type cluster struct {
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
	opWrite         = "write"
	opRead          = "read"
	opFollowerWrite = "follower-write"
)

var operations = []string{opWrite, opRead, opFollowerWrite}

// operation returns the function that performs op, or nil if the system does not support it. newCommand generates the
// command of a write.
func (c *cluster) operation(op string, newCommand func() []byte) func(context.Context) error {
	write := map[string]func(context.Context, []byte) error{opWrite: c.write, opFollowerWrite: c.followerWrite}[op]
	switch {
	case op == opRead:
		return c.read
	case write == nil:
		return nil
	}
	return func(ctx context.Context) error { return write(ctx, newCommand()) }
}
