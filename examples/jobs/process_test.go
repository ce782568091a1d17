package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
)

func TestMain(m *testing.M) {
	proctest.RunMain(main)
	m.Run()
}

// member is a process of the program.
type member struct {
	url string
	*proctest.Process
}

// startMembers starts three members, which are killed with the test.
func startMembers(t *testing.T) (members []*member) {
	t.Helper()
	dir := t.TempDir()
	var peers, clients []string
	for range 3 {
		peers, clients = append(peers, loopback.Address(t)), append(clients, loopback.Address(t))
	}
	for i, address := range clients {
		cmd := proctest.Self("-id", strconv.Itoa(i+1), "-dir", dir,
			"-peers", strings.Join(peers, ","), "-clients", strings.Join(clients, ","))
		members = append(members, &member{"http://" + address, proctest.Start(t, cmd)})
	}
	return members
}

// client asks one member after the other until one answers, as the package's text says.
type client struct {
	members []*member
	next    int
}

func (c *client) ask(t *testing.T, method, path, body string) (status int, answer []byte) {
	for began := time.Now(); time.Since(began) < time.Minute; {
		m := c.members[c.next%len(c.members)]
		c.next++
		r, err := http.NewRequest(method, m.url+path, strings.NewReader(body))
		if err != nil {
			t.Error(err)
			return 0, nil
		}
		if method == "POST" {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		w, err := http.DefaultClient.Do(r)
		if err != nil {
			time.Sleep(10 * time.Millisecond) // it does not listen yet, or not any more
			continue
		}
		answer, err = io.ReadAll(w.Body)
		w.Body.Close()
		if err == nil && w.StatusCode < 500 {
			return w.StatusCode, answer
		}
	}
	t.Errorf("%s %s: no member answers", method, path)
	return 0, nil
}

// TestKilled: each job that was put is done once, though a member is killed while clients put them. Then another member
// is told to stop, and does so in order.
func TestKilled(t *testing.T) {
	const clients, jobsOfClient = 4, 20
	members := startMembers(t)
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			c := &client{members: members, next: i}
			for n := range jobsOfClient {
				if i == 0 && n == jobsOfClient/2 {
					members[0].Kill()
				}
				if status, answer := c.ask(t, "PUT", fmt.Sprintf("/jobs/%d-%d", i, n), "x"); status != http.StatusOK {
					t.Errorf("a job was answered with %d %s", status, answer)
				}
			}
		})
	}
	running.Wait()

	c := &client{members: members[1:]}
	finished := map[string]bool{}
	for {
		status, answer := c.ask(t, "POST", "/take", "wait=0")
		if status != http.StatusOK {
			break
		}
		var j struct {
			Key   string
			Lease int
		}
		if err := json.Unmarshal(answer, &j); err != nil {
			t.Fatalf("%v: %s", err, answer)
		}
		if finished[j.Key] {
			t.Errorf("job %s was finished, and comes again", j.Key)
		}
		finished[j.Key] = true
		status, answer = c.ask(t, "POST", "/jobs/"+j.Key+"/finish", fmt.Sprint("lease=", j.Lease))
		if status != http.StatusOK {
			t.Errorf("job %s is not finished: %d %s", j.Key, status, answer)
		}
	}
	if len(finished) != clients*jobsOfClient {
		t.Errorf("%d jobs were put, and %d finished", clients*jobsOfClient, len(finished))
	}

	if err := members[1].Stop(); err != nil {
		t.Errorf("a member that was told to stop: %v", err)
	}
}
