//go:build !linux

package cluster

import "errors"

// OwnCores returns nil: the CPU affinity is unknown on this system.
func OwnCores() []int { return nil }

func Confine(int, []int) error { return errors.ErrUnsupported }
