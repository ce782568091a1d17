package part

import (
	_ "github.com/balsa-raft/balsa/cmd/balsa"                 // want "may not import"
	_ "github.com/balsa-raft/balsa/embed"                     // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/dev/testkit/long" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/server/etcdapi"
	_ "github.com/balsa-raft/balsa/internal/server/member/reads" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/server/rpc"          // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/store/disk"
	_ "go.etcd.io/etcd/api/v3/etcdserverpb"
	_ "go.etcd.io/etcd/client/v3" // want "may not import"
)
