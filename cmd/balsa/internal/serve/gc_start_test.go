package serve

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"
)

func TestOnlyTheFirstCollectionIsPostponed(t *testing.T) {
	t.Setenv("GOGC", "")
	percent := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	restoreGC = sync.OnceFunc(func() { debug.SetGCPercent(gcPercentDefault) }) // an earlier test may have used it
	PostponeFirstGC()
	for deadline := time.Now().Add(time.Minute); percent() != gcPercentDefault; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatalf("GOGC stays %d", percent())
		}
	}
}
