//go:build !linux

package main

import "errors"

// ownCores returns nil: the CPU affinity is unknown on this system.
func ownCores() []int { return nil }

func confine(int, []int) error { return errors.ErrUnsupported }
