//go:build !linux

package disk

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

func openDirect(string) (checkpoint.Content, error) { return nil, errors.ErrUnsupported }
