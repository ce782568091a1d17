package etcdapi

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// etcd's messages have no field for leader priorities, so they are text in settings, arguments and gRPC metadata.

// MetadataPriority is a gRPC metadata key. In a MemberUpdate request without peer URLs, its value is the new priority;
// a server that does not know the key rejects such a request. The header of MemberList has an Entry for each nonzero
// priority.
const MetadataPriority = "balsa-priority"

// ParsePriority parses a priority. The caller puts the text's name before the error.
func ParsePriority(text string) (uint8, error) {
	n, err := strconv.ParseUint(text, 10, 8)
	if err != nil {
		return 0, errors.New("must be a number from 0 to 255")
	}
	return uint8(n), nil
}

// PriorityEntry encodes one member's priority.
func PriorityEntry(member uint64, priority uint8) string {
	return fmt.Sprintf("%x=%d", member, priority)
}

// ParsePriorityEntries returns the priorities by hexadecimal member ID. It skips malformed entries.
func ParsePriorityEntries(entries []string) map[string]uint8 {
	all := map[string]uint8{}
	for _, entry := range entries {
		member, text, _ := strings.Cut(entry, "=")
		priority, err := ParsePriority(text)
		if err == nil {
			all[member] = priority
		}
	}
	return all
}
