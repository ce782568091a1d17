package disk

// span is the keys [from, end). An empty end means no upper bound.
type span struct{ from, end string }

func (s span) contains(key []byte) bool {
	return string(key) >= s.from && (s.end == "" || string(key) < s.end)
}

func (s span) isEmpty() bool { return s.end != "" && s.from >= s.end }

func (s span) intersect(t span) span {
	if s.end == "" || t.end != "" && t.end < s.end {
		s.end = t.end
	}
	s.from = max(s.from, t.from)
	return s
}

// The iterator bounds of all versions.
var firstVersion, endOfVersions = []byte{kindVersion, 0}, []byte{kindVersion + 1, 0}

// bounds returns the iterator bounds of the keys' versions.
func (s span) bounds() (lower, upper []byte) {
	lower = appendKey(make([]byte, 0, len(s.from)+len(s.end)+4), s.from)
	if s.end == "" {
		return lower, endOfVersions
	}
	return lower, appendKey(lower[len(lower):], s.end)
}
