package fair

import "errors"

// While a member applies a transaction it applies nothing else, and a small request can scan a large store thousands of
// times. So the repeated scans of a transaction are bounded. A few passes over any number of keys are always allowed.

const (
	// FreeScans is how many operations of a transaction may scan a key without counting: compare, read, delete, and a
	// read in the other branch.
	FreeScans = 4
	// RescansMax is how many keys a transaction may scan beyond that: about two seconds on disk. One that would scan
	// more is not proposed.
	RescansMax = 4_000_000
	// BytesPerKey is how many bytes of a key, or of a value that is read, take as long to scan as one more key.
	BytesPerKey = 1 << 10
	// CountKeys is about how many keys a store on disk scans to count a range, however large: those at its two ends.
	CountKeys = 512
	// ChangesPerKey is how many of a transaction's own changes a count adds up in the time that it scans one key.
	ChangesPerKey = 16
)

// ErrScanLimit replaces the response of an applied transaction whose reads have gone far beyond RescansMax.
var ErrScanLimit = errors.New("the reads of the transaction have exceeded the scan limit")
