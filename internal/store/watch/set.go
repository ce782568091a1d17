package watch

import "slices"

// set has the subscribers of one range.
type set[T comparable] struct {
	all   []T
	index map[T]int // of all; nil until a large set loses an element
}

// searchedMax is the largest set without an index. Canceling all watchers of one key would take quadratic time.
const searchedMax = 64

func (s *set[T]) add(element T) {
	if s.index != nil {
		s.index[element] = len(s.all)
	}
	s.all = append(s.all, element)
}

// remove removes an element, if it is there. The last element takes its place.
func (s *set[T]) remove(element T) {
	i, last := s.find(element), len(s.all)-1
	if i < 0 {
		return
	}
	if s.all[i] = s.all[last]; s.index != nil {
		s.index[s.all[i]] = i
		delete(s.index, element)
	}
	s.all = slices.Delete(s.all, last, last+1)
}

func (s *set[T]) removeFunc(isRemoved func(T) bool) {
	s.all, s.index = slices.DeleteFunc(s.all, isRemoved), nil
}

func (s *set[T]) find(element T) int {
	if s.index == nil && len(s.all) <= searchedMax {
		return slices.Index(s.all, element)
	}
	if s.index == nil {
		s.index = make(map[T]int, len(s.all))
		for i, e := range s.all {
			s.index[e] = i
		}
	}
	if i, ok := s.index[element]; ok {
		return i
	}
	return -1
}
