package conformance

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// jsonClient makes JSON calls, as Patroni and APISIX do. It stays with one member until that fails.
type jsonClient struct {
	hosts []string
	at    int
}

// object is a JSON message.
type object map[string]any

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// post returns the response. The caller closes its body.
func (c *jsonClient) post(ctx context.Context, path string, request object) (*http.Response, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	host := c.hosts[c.at%len(c.hosts)]
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+host+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Transport: plainHTTP.Transport}).Do(r)
	if err == nil && resp.StatusCode >= 400 {
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		err = fmt.Errorf("%s at %s: %s %s", path, host, resp.Status, text)
	}
	if err != nil {
		c.at++
	}
	return resp, err
}

func (c *jsonClient) call(ctx context.Context, path string, request object, response any) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	resp, err := c.post(ctx, path, request)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(response)
}

// jsonKV is a key in a response. jsonResponse has the response fields that the clients below read.
type jsonKV struct {
	Key, Value  string
	ModRevision string `json:"mod_revision"`
}

type jsonResponse struct {
	Header    struct{ Revision string }
	ID        string
	Kvs       []jsonKV
	Succeeded bool
	Result    struct {
		TTL      string
		Canceled bool
		Events   []struct {
			Type string
			KV   jsonKV
		}
	}
}

// TestJSONClients simulates Patroni's leader and APISIX's watcher, while members are killed and leadership is
// transferred. The leader keeps its lock, and increments a counter key. The watcher sees each number once.
func TestJSONClients(t *testing.T) {
	t.Parallel()
	c := newDynamicCluster(t, "json", balsaServer())
	c.startThree(t)
	hosts := []string{c.client(0), c.client(1), c.client(2)}
	checkVersion(t, hosts[1])

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wanted atomic.Int64 // the final number, once it is known
	seen := make(chan error, 1)
	go func() { seen <- watchCounter(ctx, &jsonClient{hosts: hosts, at: 1}, &wanted) }()

	leader := &lockHolder{t: t, jsonClient: jsonClient{hosts: hosts}}
	over := make(chan struct{})
	counted := make(chan int64)
	go func() { counted <- leader.lead(ctx, over) }()
	c.disturb(t)
	close(over)
	n := <-counted
	if n < 10 {
		t.Errorf("the leader has counted to %d only", n)
	}
	wanted.Store(n)
	select {
	case err := <-seen:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(waitTimeout):
		t.Errorf("the watcher does not see %d", n)
	}
	say("%s: counted to %d, and each number was seen once", t.Name(), n)
}

// checkVersion makes the first request that Patroni makes.
func checkVersion(t *testing.T, host string) {
	t.Helper()
	var version map[string]string
	parse(t, fetch(t, host, "/version").body, &version)
	for _, name := range []string{"etcdserver", "etcdcluster"} {
		for part := range strings.SplitSeq(version[name], ".") {
			if _, err := strconv.Atoi(part); err != nil {
				t.Errorf("%s is %q", name, version[name])
			}
		}
	}
}

const lockKey, counterKey = "/service/batman/leader", "/service/batman/status"

// lockHolder holds a lock with a lease, as Patroni's leader does.
type lockHolder struct {
	jsonClient
	t     *testing.T
	lease string
}

// lead acquires the lock. Then it renews the lock and increments the counter until over is closed. It returns the last
// number.
func (l *lockHolder) lead(ctx context.Context, over <-chan struct{}) (n int64) {
	var r jsonResponse
	for l.lease == "" && ctx.Err() == nil {
		if err := l.call(ctx, "/v3/lease/grant", object{"TTL": 30}, &r); err != nil {
			say("Patroni's leader has no lease yet: %v", err)
		}
		l.lease = r.ID
	}
	if !l.acquire(ctx) {
		l.t.Errorf("failed to acquire the free lock")
		return 0
	}
	for last := false; !last && ctx.Err() == nil; {
		select {
		case <-over:
			last = true
		default:
		}
		l.renew(ctx)
		if next, ok := l.count(ctx, n); ok {
			n = next
		}
		time.Sleep(10 * time.Millisecond)
	}
	return n
}

// acquire acquires the lock, which is free and uncontended. A failed call may still have acquired it.
func (l *lockHolder) acquire(ctx context.Context) bool {
	create := object{
		"compare": []object{{"key": b64(lockKey), "target": "CREATE", "create_revision": "0"}},
		"success": []object{{"request_put": object{"key": b64(lockKey), "value": b64("pg0"), "lease": l.lease}}},
	}
	for failed := false; ctx.Err() == nil; failed = true {
		var r jsonResponse
		err := l.call(ctx, "/v3/kv/txn", create, &r)
		if err == nil {
			return r.Succeeded || failed
		}
		say("Patroni's leader does not know whether it has the lock: %v", err)
	}
	return false
}

func (l *lockHolder) renew(ctx context.Context) {
	var r jsonResponse
	if err := l.call(ctx, "/v3/lease/keepalive", object{"ID": l.lease}, &r); err == nil && r.Result.TTL == "" {
		l.t.Errorf("the lease of a leader that renews it has ended")
	}
	mine := object{
		"compare": []object{{"key": b64(lockKey), "target": "VALUE", "value": b64("pg0")}},
		"success": []object{{"request_put": object{"key": b64(lockKey), "value": b64("pg0"), "lease": l.lease}}},
	}
	r = jsonResponse{}
	if err := l.call(ctx, "/v3/kv/txn", mine, &r); err == nil && !r.Succeeded {
		l.t.Errorf("the lock is lost")
	}
}

// count writes n+1, unless it is already there: a failed call may still have written it.
func (l *lockHolder) count(ctx context.Context, n int64) (int64, bool) {
	var before, r jsonResponse
	if err := l.call(ctx, "/v3/kv/range", object{"key": b64(counterKey)}, &before); err != nil {
		return 0, false
	}
	revision := "0"
	if len(before.Kvs) > 0 {
		text, _ := base64.StdEncoding.DecodeString(before.Kvs[0].Value)
		there, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil || there < n {
			l.t.Errorf("the counter was at %d, and is at %q", n, text)
		}
		n, revision = there, before.Kvs[0].ModRevision
	}
	write := object{
		"compare": []object{{"key": b64(counterKey), "target": "MOD", "modRevision": revision}},
		"success": []object{{"requestPut": object{"key": b64(counterKey), "value": b64(strconv.FormatInt(n+1, 10))}}},
	}
	if err := l.call(ctx, "/v3/kv/txn", write, &r); err != nil || !r.Succeeded {
		return n, true // the next call finds out whether it was written
	}
	return n + 1, true
}

// watchCounter follows the prefix as APISIX does. It lists the prefix once, and then watches from the next revision.
// When the watch ends, it resumes where it stopped. It returns once it has seen the wanted number.
func watchCounter(ctx context.Context, c *jsonClient, wanted *atomic.Int64) error {
	prefix := object{"key": b64("/service/"), "range_end": b64("/service0")}
	var list jsonResponse
	for c.call(ctx, "/v3/kv/range", prefix, &list) != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	revision, _ := strconv.ParseInt(list.Header.Revision, 10, 64)
	var n int64
	for _, kv := range list.Kvs {
		if kv.Key == b64(counterKey) {
			text, _ := base64.StdEncoding.DecodeString(kv.Value)
			n, _ = strconv.ParseInt(string(text), 10, 64)
		}
	}
	for ctx.Err() == nil {
		err := func() error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // APISIX restarts its watch periodically
			defer cancel()
			resp, err := c.post(ctx, "/v3/watch",
				object{"create_request": object{"key": prefix["key"], "range_end": prefix["range_end"],
					"start_revision": revision + 1}})
			if err != nil {
				return nil
			}
			defer resp.Body.Close()
			for lines := json.NewDecoder(resp.Body); ; {
				var r jsonResponse
				if lines.Decode(&r) != nil {
					c.at++
					return nil
				}
				for _, e := range r.Result.Events {
					revision, _ = strconv.ParseInt(e.KV.ModRevision, 10, 64)
					if e.KV.Key != b64(counterKey) {
						continue
					}
					if n++; e.KV.Value != b64(strconv.FormatInt(n, 10)) {
						return fmt.Errorf("%d is followed by %s at revision %d", n-1, e.KV.Value, revision)
					}
				}
				if w := wanted.Load(); w != 0 && n == w {
					return errSeen
				}
			}
		}()
		if err == errSeen || n != 0 && n == wanted.Load() {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

var errSeen = fmt.Errorf("the final number was seen")
