// Package alarms has the cluster's two alarms, and the checks that raise them.
//
//   - The Quota rejects the writes for which the store or the disk has no space, and raises NOSPACE.
//   - The CorruptionChecker compares the members' data, and raises CORRUPT if it differs.
//   - The Setter proposes the commands that raise and disarm them.
package alarms

import (
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Setter proposes changes of alarms. It is safe for concurrent use.
type Setter struct {
	*part.Base
	Levels *levels.Gate
}

// NewSetter returns a Setter.
func NewSetter(b *part.Base, levels *levels.Gate) *Setter { return &Setter{Base: b, Levels: levels} }
