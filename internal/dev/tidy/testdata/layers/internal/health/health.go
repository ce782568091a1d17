package health

import (
	_ "github.com/balsa-raft/balsa/internal/archive" // want "may not import"
)
