package platform

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryHigh(t *testing.T) {
	root := fstest.MapFS{}
	for dir, high := range map[string]string{"": "900", "a/": "500", "a/low/": "100", "a/high/": "700", "b/": "max"} {
		root["sys/fs/cgroup/"+dir+"memory.high"] = &fstest.MapFile{Data: []byte(high + "\n")}
	}
	for groups, want := range map[string]uint64{
		"0::/\n": 900, "0::/a/low\n": 100, "0::/a/high\n": 500, "0::/b\n": 900, "0::/docker/id\n": 900,
		"1:cpu:/b\n0::/a\n": 500, "10:memory:/a\n": math.MaxUint64, "0::/../a\n": math.MaxUint64, "": math.MaxUint64,
	} {
		root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte(groups)}
		if got := memoryHigh(root); got != want {
			t.Errorf("%q: got %d, want %d", groups, got, want)
		}
	}
}
