//go:build !linux

package cluster

import (
	"errors"
	"os/exec"
)

func (*SlowDisk) start(*exec.Cmd, <-chan struct{}) error { return errors.ErrUnsupported }
