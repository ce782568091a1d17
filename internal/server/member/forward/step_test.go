package forward

import (
	"context"
	"errors"
	"testing"
)

func TestEndOfRouteIsNoResult(t *testing.T) {
	step := Step[int]{AtProxy: func(context.Context, Client) (int, error) { return 0, errors.New("no memory") }}
	route, end := context.WithCancel(t.Context())
	if _, err := step.attempt(route, Client{}); !IsResult(err) {
		t.Errorf("while the route lasts: %v", err)
	}
	end()
	if _, err := step.attempt(route, Client{}); IsResult(err) {
		t.Errorf("after the route has ended: %v", err)
	}
}
