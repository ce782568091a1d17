package extsort

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestMergeIsAStableSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parts := []string{"", "\x00", "a", "a long common prefix", "\xff"}
	for _, n := range []int{0, 1, 3000} {
		for _, runBytes := range []int{1, 100, 5000, 1 << 20} {
			dir := t.TempDir()
			s := New(dir, runBytes)
			var got, want [][2]string
			for i := range n {
				key, value := parts[r.IntN(5)]+parts[r.IntN(5)]+parts[r.IntN(5)], strings.Repeat(fmt.Sprint(i), i%3)
				want = append(want, [2]string{key, value})
				if err := s.Add([]byte(key), []byte(value)); err != nil {
					t.Fatal(err)
				}
			}
			slices.SortStableFunc(want, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
			err := s.Merge(func(key, value []byte) error {
				got = append(got, [2]string{string(key), string(value)})
				return nil
			})
			s.Close()
			if left, _ := os.ReadDir(dir); err != nil || !slices.Equal(got, want) || len(left) > 0 {
				t.Errorf("%d records in runs of %d bytes: wrong order, error %v or files %v", n, runBytes, err, left)
			}
		}
	}
}

func TestMergeDetectsCorruption(t *testing.T) {
	for offset := range int64(headerBytes + 2) {
		s := New(t.TempDir(), 100)
		s.Add([]byte("k"), []byte("v"))
		s.spill()
		s.spilling.Wait()
		s.file.WriteAt([]byte{2}, offset)
		if err := s.Merge(func(_, _ []byte) error { return nil }); err != errCorrupt {
			t.Errorf("offset %d: got %v", offset, err)
		}
		s.Close()
	}
}
