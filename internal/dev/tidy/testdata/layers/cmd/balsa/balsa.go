package balsa

import (
	_ "github.com/balsa-raft/balsa/cmd/balsa/internal/clitest" // want "may not import"
	_ "github.com/balsa-raft/balsa/embed"
	_ "github.com/balsa-raft/balsa/internal/dev/testkit/long" // want "may not import"
)
