package keys

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
)

const (
	// txnLinesMax bounds a transaction, because even a short request takes hundreds of bytes once it is parsed.
	txnLinesMax = 500_000
	// typedLines is how many lines are parsed as they arrive, so that a person sees a mistake at once. Later ones wait
	// for the end of their section. Otherwise it would take many seconds to reject an endless input.
	typedLines = 1000
)

// TxnLines reads the lines of a transaction, one section at a time.
type TxnLines struct {
	in     *bufio.Reader
	number int // of the line that was read last
}

// NewTxnLines returns the lines of standard input.
func NewTxnLines(in io.Reader) *TxnLines {
	return &TxnLines{in: bufio.NewReader(bounded.NewReader(in, "the transaction", cli.InputBytesMax))}
}

// Section calls parse with each line up to the next empty one, and returns its first error. It returns io.EOF if the
// input ends before that. A last line without a line break is dropped: it may be "put b 1" of "put b 100".
func (l *TxnLines) Section(parse func(number int, line string) error) error {
	var pending []string
	for {
		line, err := l.next()
		if err != nil && err != io.EOF {
			return err
		}
		if line != "" {
			pending = append(pending, line)
		}
		if line != "" && l.number > typedLines {
			continue
		}
		last := l.number
		if line == "" {
			last--
		}
		errParse := parseLines(pending, last, parse)
		if line == "" || errParse != nil {
			return cmp.Or(errParse, err)
		}
		pending = nil
	}
}

func parseLines(lines []string, lastNumber int, parse func(number int, line string) error) error {
	for i, line := range lines {
		if err := parse(lastNumber-len(lines)+1+i, line); err != nil {
			return err
		}
	}
	return nil
}

// next returns a line without the white space around it.
func (l *TxnLines) next() (string, error) {
	l.number++
	line, err := bounded.ReadLine(l.in, "the transaction", cli.InputBytesMax)
	if err == nil && l.number > txnLinesMax {
		err = fmt.Errorf("%w: the transaction has more than %d lines", bounded.ErrTooLarge, txnLinesMax)
	}
	switch {
	case err == nil:
		return strings.TrimSpace(line), nil
	case err == io.EOF, errors.Is(err, interrupt.ErrNothingDone):
		return "", err
	case errors.Is(err, bounded.ErrTooLarge):
		return "", cli.InputError("%w, and nothing was changed: check standard input, or divide the transaction", err)
	}
	return "", cli.InputError("cannot read the transaction after line %d: %w", l.number-1, err)
}
