package disk

import "github.com/balsa-raft/balsa/internal/store/kv"

// countSteps returns the iterator steps of the readers that do opens and closes.
func countSteps(d kv.Disk, do func()) int64 {
	steps := &d.(*store).steps
	before := steps.Load()
	do()
	return steps.Load() - before
}
