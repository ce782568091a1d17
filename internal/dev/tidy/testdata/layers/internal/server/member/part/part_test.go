package part

import (
	_ "github.com/balsa-raft/balsa/embed" // want "may not import"
	_ "github.com/balsa-raft/balsa/sim"
)
