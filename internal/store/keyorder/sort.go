package keyorder

import "math/bits"

// Entry is a sort key, and a reference to the caller's record.
type Entry struct {
	Major uint64
	Minor uint32
	Ref   uint32
}

// EntryBytes is the size of an Entry.
const EntryBytes = 16

// Sort sorts by Major and then Minor, and is not stable. It is an in-place radix sort (American flag sort):
// slices.SortFunc would take longer than reading the entries from the store.
func Sort(all []Entry) {
	const radixMin = 32
	if len(all) < radixMin {
		insertionSort(all)
		return
	}
	d, differ := firstDigit(all)
	if !differ {
		return
	}
	start := 0
	for _, end := range partition(all, d) {
		if end-start > 1 {
			Sort(all[start:end])
		}
		start = end
	}
}

// digit selects eight bits of the sort key.
type digit struct {
	minor bool
	shift uint
}

func (d digit) of(e Entry) byte {
	if d.minor {
		return byte(e.Minor >> d.shift)
	}
	return byte(e.Major >> d.shift)
}

// firstDigit returns the most significant digit in which the entries differ.
func firstDigit(all []Entry) (d digit, differ bool) {
	var major, minor uint64
	for _, e := range all {
		major |= e.Major ^ all[0].Major
		minor |= uint64(e.Minor ^ all[0].Minor)
	}
	if major != 0 {
		return digit{shift: uint(bits.Len64(major >> 8))}, true
	}
	return digit{minor: true, shift: uint(bits.Len64(minor >> 8))}, minor != 0
}

// partition sorts by one digit, and returns where the bucket of each of its values ends.
func partition(all []Entry, d digit) (ends [256]int) {
	for _, e := range all {
		ends[d.of(e)]++
	}
	var next [256]int
	for b := 1; b < len(ends); b++ {
		next[b] = ends[b-1]
		ends[b] += next[b]
	}
	for b := range ends {
		for next[b] < ends[b] {
			to := d.of(all[next[b]])
			all[next[b]], all[next[to]] = all[next[to]], all[next[b]]
			next[to]++
		}
	}
	return ends
}

func insertionSort(all []Entry) {
	for i, e := range all {
		for ; i > 0 && e.before(all[i-1]); i-- {
			all[i] = all[i-1]
		}
		all[i] = e
	}
}

func (e Entry) before(f Entry) bool {
	return e.Major < f.Major || e.Major == f.Major && e.Minor < f.Minor
}
