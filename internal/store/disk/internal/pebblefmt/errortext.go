package pebblefmt

import (
	"fmt"
	"strings"
)

// TableOf returns the name of the table that an error of Pebble is about, which has its number only in its text.
func TableOf(err error) (name string, ok bool) {
	var number uint64
	_, rest, _ := strings.Cut(err.Error(), "backing file ")
	_, notNumber := fmt.Sscanf(rest, "%d", &number)
	return FileName(number, TableSuffix), notNumber == nil
}
