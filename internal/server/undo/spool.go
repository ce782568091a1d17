package undo

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// spoolMemoryBytes is how much of a spool stays in memory, so that a small job needs no temporary directory.
const spoolMemoryBytes = 4 << 20

// spool is a list that spills to a temporary file, so that memory does not grow with the range. The zero value is
// empty.
type spool[T any] struct {
	file    *os.File
	tail    bytes.Buffer // what follows the file
	encoder *gob.Encoder
}

func (s *spool[T]) add(item *T) error {
	if s.encoder == nil {
		s.encoder = gob.NewEncoder(&s.tail)
	}
	if err := s.encoder.Encode(item); err != nil || s.tail.Len() <= spoolMemoryBytes {
		return err
	}
	return spoolError(s.spill())
}

func (s *spool[T]) spill() (err error) {
	if s.file == nil {
		// Values may be secrets, which a killed process must not leave behind.
		if s.file, err = osfile.CreateUnnamed("", "balsa-temporary-"); err != nil {
			return err
		}
	}
	_, err = s.tail.WriteTo(s.file)
	return err
}

// reader returns a function that returns each item in turn, and then nil. It is valid until the next add.
func (s *spool[T]) reader() func() (*T, error) {
	var all io.Reader = bytes.NewReader(s.tail.Bytes())
	if s.file != nil {
		all = io.MultiReader(io.NewSectionReader(s.file, 0, math.MaxInt64), all)
	}
	decoder := gob.NewDecoder(all)
	return func() (*T, error) {
		item := new(T)
		err := decoder.Decode(item)
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return item, spoolError(err)
	}
}

func (s *spool[T]) each(visit func(*T) error) error {
	for next := s.reader(); ; {
		item, err := next()
		if item == nil || err != nil {
			return err
		}
		if err := visit(item); err != nil {
			return err
		}
	}
}

// reset empties the list, and releases its file.
func (s *spool[T]) reset() {
	if s.file != nil {
		s.file.Close()
	}
	*s = spool[T]{}
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: set TMPDIR to a writable directory with free space for twice the range", err)
}
