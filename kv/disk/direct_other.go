//go:build !linux

package disk

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/checkpoint"
)

func openDirect(string) (checkpoint.Content, error) { return nil, errors.ErrUnsupported }
