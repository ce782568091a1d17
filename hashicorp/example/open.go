package main

import (
	"io"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/balsa-raft/balsa/hashicorp"
)

// consensus is the part of both libraries that the example calls.
type consensus interface {
	BootstrapCluster(raft.Configuration) raft.Future
	AddVoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture
	LeaderCh() <-chan bool
	Apply([]byte, time.Duration) raft.ApplyFuture
	Shutdown() raft.Future
}

type server struct {
	consensus
	address raft.ServerAddress
	close   func()
}

// opener is the only code that differs between the libraries.
type opener func(conf *raft.Config, fsm raft.FSM, dir string) (server, error)

const bind = "127.0.0.1:0"

func openBalsa(conf *raft.Config, fsm raft.FSM, dir string) (server, error) {
	r, err := hashicorp.NewRaft(conf, fsm, hashicorp.Options{Dir: dir, Bind: bind})
	if err != nil {
		return server{}, err
	}
	return server{r, r.LocalAddr(), func() { r.Shutdown().Error() }}, nil
}

func openHashicorp(conf *raft.Config, fsm raft.FSM, dir string) (server, error) {
	snapshots, err := raft.NewFileSnapshotStore(dir, 2, io.Discard)
	if err != nil {
		return server{}, err
	}
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		return server{}, err
	}
	logs, err := raft.NewLogCache(512, store)
	if err != nil {
		return server{}, err
	}
	transport, err := raft.NewTCPTransport(bind, nil, 3, 10*time.Second, io.Discard)
	if err != nil {
		return server{}, err
	}
	r, err := raft.NewRaft(conf, fsm, logs, store, snapshots, transport)
	return server{r, transport.LocalAddr(), func() { r.Shutdown().Error(); store.Close() }}, err
}
