package kv

// Page reads keys like Range, in key order, but stops when the keys and values reach bytesMax bytes. It returns at
// least one key of a non-empty range. So a range of any size can be read with little memory.
//
// More reports whether the range continues after the last key. The next page starts at that key with a zero byte
// appended, at the Revision of the first page. Count is only the number of keys in the page. Of the request's options,
// Page honors Limit, Revision and KeysOnly.
func (s *Store) Page(r RangeRequest, bytesMax int) (RangeResponse, error) {
	v, err := s.beginRange(&r)
	if err != nil {
		return RangeResponse{}, err
	}
	defer v.end()
	response := RangeResponse{Revision: v.current}
	var copies arena
	v.scan(r.Key, r.RangeEnd, v.revisionOf(&r), !r.KeysOnly, func(key string, ver *version) bool {
		if n := len(response.KVs); n > 0 && (bytesMax <= 0 || int64(n) == r.Limit) {
			response.More = true
			return false
		}
		kv := ver.keyValue(copies.copy(key))
		if r.KeysOnly {
			kv.Value = nil
		}
		response.KVs = append(response.KVs, kv)
		bytesMax -= len(kv.Key) + len(kv.Value) + pageKeyBytes
		return true
	})
	response.Count = int64(len(response.KVs))
	return response, v.err
}

// lendsValues reports whether a value from scanStored is valid only during its visit. A key always is.
func (v *view) lendsValues() bool { return !v.applying }

// scanStored is scan without copies.
func (v *view) scanStored(from, rangeEnd []byte, revision int64, values bool, visit func([]byte, *Stored) bool) {
	if end, ok := endOf(from, rangeEnd); ok && v.lendsValues() {
		v.backend.scanWritten(v, string(from), end, revision, values, visit)
		return
	}
	var buf []byte
	var found Stored
	v.scan(from, rangeEnd, revision, values, func(key string, ver *version) bool {
		buf, found = append(buf[:0], key...), ver.stored()
		if !values {
			found.Value = nil
		}
		return visit(buf, &found)
	})
}

// pageKeyBytes is the overhead of each key in the size of a page.
const pageKeyBytes = 32
