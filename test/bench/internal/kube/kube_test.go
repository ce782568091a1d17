package kube

import (
	"bytes"
	"compress/flate"
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func TestWatchVerifiesEvents(t *testing.T) {
	type events = []*mvccpb.Event
	for name, change := range map[string]func(events) events{
		"correct":              func(e events) events { return e[:3] },
		"skipped":              func(e events) events { return e[1:3] },
		"repeated":             func(e events) events { return events{e[0], e[0]} },
		"reordered":            func(e events) events { return events{e[1], e[0]} },
		"never written":        func(e events) events { return e },
		"wrong value":          func(e events) events { e[0].Kv.Value = e[0].PrevKv.Value; return e[:3] },
		"wrong previous value": func(e events) events { e[0].PrevKv.Value = e[0].Kv.Value; return e[:3] },
		"no previous value":    func(e events) events { e[0].PrevKv = nil; return e[:3] },
	} {
		r := NewResource(LargePods, 4, nil)
		r.Watches = []*Watch{{owner: r, versions: []int64{1, 1, 1, 1}}}
		r.Writes.All = []Timing{{Revision: 10}, {Revision: 11}, {Revision: 12}}
		var all events
		for i := range r.objects {
			all = append(all, &mvccpb.Event{
				Kv:     &mvccpb.KeyValue{Key: r.Key(i), Version: 2, Value: r.value(i, 2), ModRevision: int64(10 + i)},
				PrevKv: &mvccpb.KeyValue{Key: r.Key(i), Version: 1, Value: r.value(i, 1)},
			})
		}
		err := r.Watches[0].receive(&pb.WatchResponse{Events: change(all)}, time.Now())
		err = errors.Join(err, r.VerifyEvents())
		if errors.Is(err, ErrWrongResult) == (name == "correct") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestObjects(t *testing.T) {
	var raw int
	var compressed bytes.Buffer
	for i := range 100 {
		size := podBytes(i)
		if size < podBytesMin || size > podBytesMax {
			t.Errorf("object %d has %d bytes", i, size)
		}
		w, _ := flate.NewWriter(&compressed, flate.DefaultCompression)
		w.Write(Value(size))
		w.Close()
		raw += size
	}
	if ratio := float64(raw) / float64(compressed.Len()); ratio < 3 || ratio > 5 {
		t.Errorf("objects compress by %.1f, want about 4", ratio)
	}
}
