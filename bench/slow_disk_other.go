//go:build !linux

package main

import (
	"errors"
	"os/exec"
)

func (*slowDisk) start(*exec.Cmd, <-chan struct{}) error { return errors.ErrUnsupported }
