//go:build !linux

package main

import "errors"

// ownCores does not know.
func ownCores() []int { return nil }

func confine(int, []int) error { return errors.ErrUnsupported }
