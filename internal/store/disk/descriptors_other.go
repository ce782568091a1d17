//go:build !unix

package disk

import "math"

func descriptorLimit() uint64 { return math.MaxUint64 }
