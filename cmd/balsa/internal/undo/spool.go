package undo

import (
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
)

// spool is a list in a temporary file, so that memory does not grow with the range. The zero value is empty.
type spool[T any] struct {
	file    *os.File
	linked  bool
	buffer  *bufio.Writer
	encoder *gob.Encoder
}

func (s *spool[T]) add(item *T) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "balsa-temporary-*"); err != nil {
			return spoolError(err)
		}
		// Values may be secrets, which a killed process must not leave behind. Windows cannot unlink an open file.
		s.linked = os.Remove(s.file.Name()) != nil
		s.buffer = bufio.NewWriter(s.file)
		s.encoder = gob.NewEncoder(s.buffer)
	}
	return spoolError(s.encoder.Encode(item))
}

// reader returns a function that returns each item in turn, and then nil.
func (s *spool[T]) reader() func() (*T, error) {
	if s.file == nil {
		return func() (*T, error) { return nil, nil }
	}
	if err := s.buffer.Flush(); err != nil {
		return func() (*T, error) { return nil, spoolError(err) }
	}
	decoder := gob.NewDecoder(io.NewSectionReader(s.file, 0, math.MaxInt64))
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
	if s.linked {
		os.Remove(s.file.Name())
	}
	*s = spool[T]{}
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: set TMPDIR to a writable directory with free space for twice the range", err)
}
