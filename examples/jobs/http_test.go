package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/balsatest"
)

// cluster is three in-process members. It runs in a synctest bubble, so only the waits under test advance the clock.
type cluster struct {
	*balsatest.Cluster[*queue, command, result]
	leave func()
	apis  []*api
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{Cluster: balsatest.NewCluster(t, 3, newQueue)}
	ctx, cancel := context.WithCancel(t.Context())
	c.leave = cancel
	for _, m := range c.Members() {
		go runClock(ctx, m.Node(), m.Machine())
		c.apis = append(c.apis, &api{node: m.Node(), queue: m.Machine(), stopping: ctx.Done()})
	}
	c.Leader()
	return c
}

// request sends a request to a member.
func (c *cluster) request(member int, method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	if method == "POST" {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	w := httptest.NewRecorder()
	c.apis[member-1].handler().ServeHTTP(w, r)
	return w
}

// taken is the response to a take request.
type taken struct {
	Key, Text string
	Lease     int
	after     time.Duration
}

// take sends a take request to a member in the background. The channel receives the response.
func (c *cluster) take(t *testing.T, member int, form string) <-chan taken {
	got, start := make(chan taken, 1), time.Now()
	go func() {
		var j taken
		w := c.request(member, "POST", "/take", form)
		if w.Code == http.StatusOK {
			if err := json.Unmarshal(w.Body.Bytes(), &j); err != nil {
				t.Error(err)
			}
		}
		j.after = time.Since(start)
		got <- j
	}()
	return got
}

// TestWorkersWait: a waiting worker gets a job as soon as there is one, whichever member received it.
func TestWorkersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		workers := []<-chan taken{c.take(t, 1, "wait=60"), c.take(t, 1, "wait=60")}
		time.Sleep(10 * time.Second)
		for _, key := range []string{"a", "b"} {
			if w := c.request(2, "PUT", "/jobs/"+key, "text of "+key); w.Code != http.StatusOK {
				t.Fatal(w.Body)
			}
		}
		x, y := <-workers[0], <-workers[1]
		if x.Key == y.Key || x.Text != "text of "+x.Key || max(x.after, y.after) > 11*time.Second {
			t.Errorf("the workers got %+v and %+v", x, y)
		}
		if j := <-c.take(t, 1, "wait=15"); j.Key != "" || j.after < 15*time.Second || j.after > 16*time.Second {
			t.Errorf("without a job there was %+v", j)
		}
	})
}

// TestDeadWorker: the job of a dead worker is requeued when its lease expires and no earlier, even if the leader dies
// meanwhile.
func TestDeadWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.request(1, "PUT", "/jobs/a", "x")
		lost := <-c.take(t, 1, "seconds=10")
		dead := c.Leader()
		alive := int(dead.ID)%3 + 1
		next := c.take(t, alive, "wait=60")
		time.Sleep(5 * time.Second)
		dead.Kill()
		if j := <-next; j.Key != "a" || j.Lease == lost.Lease || j.after < 10*time.Second || j.after > 14*time.Second {
			t.Errorf("the next worker got %+v after %+v", j, lost)
		}
		if w := c.request(alive, "POST", "/jobs/a/finish", "lease=1"); w.Code != http.StatusConflict {
			t.Errorf("the worker that was lost has finished the job: %v", w)
		}
	})
}

// TestLeaving: a member that is stopping releases its waiting workers.
func TestLeaving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		worker := c.take(t, 1, "wait=60")
		time.Sleep(time.Second)
		c.leave()
		if j := <-worker; j.after > 2*time.Second {
			t.Errorf("the worker has waited for %v", j.after)
		}
	})
}

// TestRequests sends a sequence of client requests to different members, and checks each response.
func TestRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for i, test := range []struct {
			method, path, body string
			code               int
			response           string
		}{
			{"PUT", "/jobs/a", "resize", 200, "done"},
			{"PUT", "/jobs/a", "resize", 200, "done before"},
			{"GET", "/jobs", "", 200, `{"taken":0,"waiting":1}`},
			{"POST", "/take", "", 200, `{"key":"a","lease":1,"text":"resize"}`},
			{"POST", "/take", "wait=0", 204, ""},
			{"POST", "/jobs/a/renew", "lease=1&seconds=60", 200, "done"},
			{"POST", "/jobs/a/return", "lease=1", 200, "done"},
			{"POST", "/jobs/a/finish", "lease=1", 409, "the lease has expired"},
			{"POST", "/take", "", 200, `{"key":"a","lease":2,"text":"resize"}`},
			{"POST", "/jobs/a/finish", "lease=2", 200, "done"},
			{"POST", "/jobs/a/finish", "lease=2", 200, "done before"},
			{"PUT", "/jobs/a", "resize", 200, "done before"},
			{"GET", "/jobs", "", 200, `{"taken":0,"waiting":0}`},

			{"PUT", "/jobs/b", strings.Repeat("x", textLimit+1), 413, "16384 bytes"},
			{"PUT", "/jobs/" + strings.Repeat("x", keyLimit+1), "", 400, "200 bytes"},
			{"PUT", "/jobs/b", "\xff", 400, "UTF-8"},
			{"POST", "/jobs/b/renew", "", 400, "lease must be a number"},
			{"POST", "/take", "wait=x", 400, "wait: "},
			{"POST", "/take", "seconds=0", 400, "seconds must be a number from 1 to 3600, not 0"},
			{"GET", "/take", "", 405, ""},
		} {
			w := c.request(1+i%3, test.method, test.path, test.body)
			if w.Code != test.code || !strings.Contains(w.Body.String(), test.response) {
				t.Errorf("%s %.20s %.20q: %d %s", test.method, test.path, test.body, w.Code, w.Body)
			}
		}
		w := httptest.NewRecorder()
		c.apis[0].respond(w, httptest.NewRequest("PUT", "/jobs/c", nil), command{Do: put, Key: "c", Limit: 0})
		if w.Code != 503 || !strings.Contains(w.Body.String(), "10000 jobs already") {
			t.Errorf("a full queue responded with %d %s", w.Code, w.Body)
		}
	})
}
