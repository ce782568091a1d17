package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server"
)

// fullDisk keeps a server whose disk is full from ending. It waits for room, and then the member starts again: only a
// start can tell from the disk what is there.
type fullDisk struct {
	settings *serverSettings
	manager  *systemd
	pause    time.Duration // before the next start, if there seems to be room
	last     time.Time     // when the last wait ended
}

// The pause between two starts doubles while the disk is full again soon after each. There may be room by the count of
// its bytes, and none for new files or for this user.
const (
	fullPauseMin = time.Second
	fullPauseMax = time.Minute
)

// awaitRoom returns true when the member can start again, and false when ctx ends.
func (f *fullDisk) awaitRoom(ctx context.Context, cause error) bool {
	log := f.settings.config.Logger
	log.Error("this member has stopped, because its disk is full", "cause", cause.Error())
	f.pause = min(2*f.pause, fullPauseMax)
	if f.last.IsZero() || time.Since(f.last) > 2*fullPauseMax {
		f.pause = fullPauseMin
	}
	debug.FreeOSMemory() // the data of the member that has ended
	f.manager.follow(waitingForRoom{})
	err := server.AwaitRoom(ctx, f.settings.config, cause, f.pause)
	f.manager.follow(reopening{manager: f.manager})
	f.last = time.Now()
	return err == nil
}

// waitsForRoom returns what a server says that speaks no gRPC, because it waits for room on its disk. It returns
// nothing if the server is another one.
func (c *client) waitsForRoom(ctx context.Context, endpoint string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	url := endpoint
	if !strings.Contains(url, "://") {
		url = "http://" + endpoint
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return ""
	}
	web := &http.Transport{TLSClientConfig: c.security.dial(r.URL.Hostname()), DisableKeepAlives: true}
	answer, err := web.RoundTrip(r)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
	reason, ok := bytes.CutPrefix(bytes.TrimSpace(text), []byte(server.WaitsForRoom))
	if !ok {
		return ""
	}
	return string(reason)
}

// waitingForRoom is the member as systemd sees it while there is none: it lives, and systemd need do nothing.
type waitingForRoom struct{}

func (waitingForRoom) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}
func (waitingForRoom) Err() error           { return nil }
func (waitingForRoom) Status() balsa.Status { return balsa.Status{} }

// reopenPatience is how long a member may reopen without progress. It is the TimeoutStartSec of the unit.
const reopenPatience = 5 * time.Minute

// reopening is the member as systemd sees it while it opens again. The service counts as started by then, so the
// watchdog applies instead of the start timeout, and would kill a start that takes longer than WatchdogSec.
type reopening struct {
	waitingForRoom
	manager *systemd
}

func (r reopening) Err() error {
	r.manager.mu.Lock()
	defer r.manager.mu.Unlock()
	if time.Since(r.manager.moved) > reopenPatience {
		return errors.New("the start makes no progress")
	}
	return nil
}
