//go:build !darwin && !linux && !windows

package diskprobe

import "errors"

// Measure is not supported on this system, so a full disk is not detected in advance.
func Measure(string) (Space, error) { return Space{}, errors.ErrUnsupported }
