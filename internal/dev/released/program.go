package released

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// Program is a binary that runs in the working directory of a fixture.
type Program struct{ Binary, Dir string }

// Start starts the program with arguments that are separated by spaces.
func (p Program) Start(t testing.TB, args string) *proctest.Process {
	t.Helper()
	cmd := exec.Command(p.Binary, strings.Fields(args)...)
	cmd.Dir, cmd.Env = p.Dir, []string{} // a variable such as ETCD_DATA_DIR would change the settings
	return proctest.Start(t, cmd)
}

// Run runs a command that must succeed.
func (p Program) Run(t testing.TB, args string) {
	t.Helper()
	if err := p.Start(t, args).Wait(); err != nil {
		t.Fatal(err)
	}
}

// AwaitReady waits until the named member passes /readyz, or its process exits. It reports whether it is ready.
func (p Program) AwaitReady(t testing.TB, name string, c *proctest.Process) (ready bool) {
	t.Helper()
	proctest.Await(t, name+" to be ready or to exit", func() bool {
		_, err := p.request(name, http.MethodGet, "/readyz", nil)
		ready = err == nil
		return ready || c.Exited()
	})
	return ready
}

// keyValue is a key in the JSON gateway.
type keyValue struct {
	Key      []byte `json:"key"`
	Value    []byte `json:"value,omitempty"`
	RangeEnd []byte `json:"range_end,omitempty"`
}

// Put writes a key through a member.
func (p Program) Put(t testing.TB, name, key, value string) {
	t.Helper()
	p.call(t, name, "/v3/kv/put", keyValue{Key: []byte(key), Value: []byte(value)})
}

// Keys returns all keys of a member, by a linearizable read.
func (p Program) Keys(t testing.TB, name string) map[string]string {
	t.Helper()
	var response struct{ KVs []keyValue }
	body := p.call(t, name, "/v3/kv/range", keyValue{Key: []byte{0}, RangeEnd: []byte{0}})
	if err := json.Unmarshal(body, &response); err != nil {
		t.Fatal(err)
	}
	keys := map[string]string{}
	for _, kv := range response.KVs {
		keys[string(kv.Key)] = string(kv.Value)
	}
	return keys
}

// Post makes one request to the JSON gateway of a member, and returns the response.
func (p Program) Post(name, path, request string) (string, error) {
	response, err := p.request(name, http.MethodPost, path, []byte(request))
	return string(response), err
}

// call repeats a request while the member responds with 503, as it does if the leader changes.
func (p Program) call(t testing.TB, name, path string, request keyValue) (response []byte) {
	t.Helper()
	body, _ := json.Marshal(request) // it has only bytes
	var err error
	proctest.Await(t, name+" to serve "+path, func() bool {
		response, err = p.request(name, http.MethodPost, path, body)
		return !errors.Is(err, errUnavailable)
	})
	if err != nil {
		t.Fatalf("%s of %s: %v", path, name, err)
	}
	return response
}

// ClientSocket returns the file name of a member's client socket. etcd requires the form of a host and a port.
func ClientSocket(name string) string { return name + ":2379" }

var errUnavailable = errors.New("503 Service Unavailable")

func (p Program) request(name, method, path string, body []byte) ([]byte, error) {
	client := http.Client{Timeout: proctest.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(p.Dir, ClientSocket(name)))
		},
	}}
	request, err := http.NewRequest(method, "http://localhost"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	body, err = io.ReadAll(r.Body)
	switch {
	case err != nil:
	case r.StatusCode == http.StatusServiceUnavailable:
		err = fmt.Errorf("%w: %s", errUnavailable, body)
	case r.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s: %s", r.Status, body)
	}
	return body, err
}
