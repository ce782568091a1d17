package client

import "github.com/balsa-raft/balsa/cmd/balsa/internal/cli"

// KeyRange returns the key and the end of the range that the arguments name.
func KeyRange(args []string, prefix, fromKey bool) (key, end []byte, err error) {
	key = []byte(args[0])
	switch {
	case prefix && fromKey:
		return nil, nil, cli.InputError("--prefix and --from-key are mutually exclusive")
	case (prefix || fromKey) && len(args) == 2:
		return nil, nil, cli.InputError("RANGE_END cannot be combined with --prefix or --from-key")
	case len(args) == 2:
		return key, []byte(args[1]), nil
	case (prefix || fromKey) && len(key) == 0: // all keys
		return []byte{0}, []byte{0}, nil
	case fromKey:
		return key, []byte{0}, nil
	case prefix:
		return key, PrefixEnd(key), nil
	}
	return key, nil, nil
}

// PrefixEnd returns the first key after all keys with the prefix.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return []byte{0} // the prefix is all 0xff: the range has no upper bound
}
