package undo

import (
	"strings"
	"testing"
)

func TestSpoolSpills(t *testing.T) {
	var s spool[string]
	defer s.reset()
	const letters = "abcdefg"
	for _, letter := range letters {
		if err := s.add(new(strings.Repeat(string(letter), spoolMemoryBytes/3))); err != nil {
			t.Fatal(err)
		}
	}
	got := ""
	err := s.each(func(item *string) error { got += (*item)[:1]; return nil })
	if err != nil || got != letters || s.tail.Len() > spoolMemoryBytes {
		t.Errorf("got %q, with %d bytes in memory: %v", got, s.tail.Len(), err)
	}
}
