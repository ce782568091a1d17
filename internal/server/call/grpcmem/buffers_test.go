package grpcmem

import "testing"

// TestSizeClasses: a buffer returns to the class that it came from, and every buffer of a class holds all its sizes.
func TestSizeClasses(t *testing.T) {
	capacities := map[int]int{}
	for size := 1<<pooledFromBits + 1; isPooled(size); size++ {
		class, capacity := classOf(size)
		if capacities[class] == 0 {
			capacities[class] = capacity
		}
		returnsTo, _ := classOf(capacity)
		fits := size <= capacity && capacity < size+size/4
		if !fits || returnsTo != class || capacities[class] != capacity || class >= len(responseBuffers) {
			t.Fatalf("%d bytes get %d of class %d, which return to class %d", size, capacity, class, returnsTo)
		}
	}
}

// TestPoolDropsGrownBuffers: append may have replaced a buffer with one of any capacity.
func TestPoolDropsGrownBuffers(t *testing.T) {
	var pool responsePool
	for _, capacity := range []int{0, 100, 4097, 3 << 20, 64 << 20} {
		pool.Put(new(make([]byte, capacity)))
	}
	_, size := classOf(4097)
	if b := pool.Get(size); len(*b) != size {
		t.Errorf("got %d bytes, want %d", len(*b), size)
	}
}
