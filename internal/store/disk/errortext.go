package disk

import (
	"fmt"
	"strings"
)

// tableOf returns the number of the table that an error of Pebble is about, which has it only in its text.
func tableOf(err error) (number int, ok bool) {
	_, rest, _ := strings.Cut(err.Error(), "backing file ")
	_, notNumber := fmt.Sscanf(rest, "%d", &number)
	return number, notNumber == nil
}
