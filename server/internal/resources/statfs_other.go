//go:build !darwin && !linux

package resources

import "errors"

// measureDisk does not work on all systems. Without it nobody sees ahead of need that a disk gets full.
func measureDisk(string) (DiskSpace, error) { return DiskSpace{}, errors.ErrUnsupported }
