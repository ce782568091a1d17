package resume

// IsPrefixOf reports whether another log is known to have all entries of this one. It needs only Last and Fingerprints.
func (r Report) IsPrefixOf(other Report) bool {
	isComparable := len(r.Fingerprints) > 0 && len(other.Fingerprints) > 0
	return isComparable && r.Last.Compare(other.Last) <= 0 && isPrefix(r, other)
}
