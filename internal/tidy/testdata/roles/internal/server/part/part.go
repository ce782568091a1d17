package part

import (
	_ "github.com/balsa-raft/balsa"
	_ "github.com/balsa-raft/balsa/internal/testkit/long" // want "which is test support"
	_ "google.golang.org/grpc"
)
