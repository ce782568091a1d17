package systemd

import (
	"errors"
	"time"
)

const sendTimeout = time.Second

var errNotReading = errors.New("systemd has not accepted the message within " + sendTimeout.String())

// sender bounds the calls of go-systemd, which have no deadline: a systemd that does not read must not stall the
// member. It is a semaphore, so at most one goroutine is left blocked.
type sender chan struct{}

func newSender() sender { return make(sender, 1) }

func (s sender) send(call func() error) error {
	timeout := time.After(sendTimeout)
	select {
	case s <- struct{}{}:
	case <-timeout:
		return errNotReading
	}
	done := make(chan error, 1)
	go func() {
		done <- call()
		<-s
	}()
	select {
	case err := <-done:
		return err
	case <-timeout:
		return errNotReading
	}
}
