package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa"
)

// request is a client's operation on a key.
type request struct {
	method string // GET, PUT or DELETE
	key    string
	value  []byte
}

var (
	// errUnavailable means that the request had no effect and never will, so it can be retried on any host.
	errUnavailable = errors.New("unavailable")
	errNoKey       = errors.New("there is no such key")
)

// readTimeout is the timeout of a read on one host. A write is not abandoned so early, because its outcome would then
// be unknown.
const readTimeout = 2 * time.Second

// do routes a request to a host that has the key. If the key is moving to another shard or host, the request waits. The
// error wraps errNoKey, errUnavailable, or balsa.ErrUnknownOutcome.
func (h *host) do(ctx context.Context, r request) ([]byte, error) {
	for {
		s, changed := h.directory.find(r.key)
		for _, at := range h.nearest(s.serving()) {
			if value, err := h.send(ctx, at, s.ID, r); !errors.Is(err, errUnavailable) {
				return value, err
			}
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: no host of shard %d responds", errUnavailable, s.ID)
		case <-changed: // usually this is what the request was waiting for
		case <-time.After(pollInterval / 10):
		}
	}
}

// nearest returns hosts in the order in which to try them: this one, connected ones, and the rest.
func (h *host) nearest(hosts []balsa.NodeID) []balsa.NodeID {
	var here, near, far []balsa.NodeID
	if slices.Contains(hosts, h.id) {
		here = append(here, h.id)
	}
	for _, c := range h.Connections() {
		switch {
		case !slices.Contains(hosts, c.ID):
		case c.Connected:
			near = append(near, c.ID)
		default:
			far = append(far, c.ID)
		}
	}
	rand.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
	return slices.Concat(here, near, far)
}

// send sends a request to one host.
func (h *host) send(ctx context.Context, at balsa.NodeID, shard balsa.GroupID, r request) ([]byte, error) {
	if r.method == http.MethodGet {
		attempt, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		ctx = attempt
	}
	if at == h.id {
		return h.serveLocal(ctx, shard, r)
	}
	to := fmt.Sprintf("http://%d/shards/%d?key=%s", at, shard, url.QueryEscape(r.key))
	req, err := http.NewRequestWithContext(ctx, r.method, to, bytes.NewReader(r.value))
	if err != nil {
		return nil, err
	}
	var value []byte
	resp, err := h.peers.Do(req)
	if err == nil {
		value, err = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	switch {
	case errors.Is(err, errUnavailable): // the host could not be reached
		return nil, err
	case err != nil && r.method == http.MethodGet:
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	case err != nil:
		return nil, fmt.Errorf("%w: host %x did not respond: %w", balsa.ErrUnknownOutcome, at, err)
	}
	return value, errorOf(resp.StatusCode, value)
}

// serveLocal runs a request on this host's replica of a shard.
func (h *host) serveLocal(ctx context.Context, shard balsa.GroupID, r request) ([]byte, error) {
	replica := h.shard(shard)
	if replica == nil {
		return nil, errUnavailable
	}
	if r.method == http.MethodGet {
		if _, err := replica.node.Read(ctx, balsa.Linearizable); err != nil {
			return nil, fmt.Errorf("%w: %w", errUnavailable, err)
		}
		value, found, owned := replica.store.get(r.key)
		switch {
		case !owned:
			return nil, errUnavailable
		case !found:
			return nil, errNoKey
		}
		return value, nil
	}
	c := command{Do: put, Key: r.key, Value: r.value}
	if r.method == http.MethodDelete {
		c = command{Do: remove, Key: r.key}
	}
	result, err := replica.node.Propose(ctx, c)
	if errors.Is(err, balsa.ErrNotCommitted) || err == nil && result.Value != done {
		return nil, errUnavailable
	}
	return nil, err
}

// transport returns the HTTP transport to other hosts. It uses peer streams, so no further addresses are needed. Host
// names are IDs.
func (h *host) transport() *http.Transport {
	return &http.Transport{
		// A host accepts at most 64 peer streams from each other host.
		MaxConnsPerHost: 32, MaxIdleConnsPerHost: 32, IdleConnTimeout: time.Minute,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			name, _, _ := net.SplitHostPort(address)
			id, err := strconv.ParseUint(name, 10, 64)
			if err != nil {
				return nil, err
			}
			conn, err := h.node.Dial(ctx, balsa.NodeID(id))
			if err != nil {
				return nil, fmt.Errorf("%w: %w", errUnavailable, err)
			}
			return conn, nil
		},
	}
}
