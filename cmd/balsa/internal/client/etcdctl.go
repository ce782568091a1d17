package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// As etcdctl, a Client waits, retries and limits messages as etcd's Go client does.
const (
	etcdctlRetries    = 100
	etcdctlRetryPause = 25 * time.Millisecond
	etcdctlSendBytes  = 2 << 20
)

// etcdctlLimits returns the option for --max-request-bytes and --max-recv-bytes.
func etcdctlLimits(fs *pflag.FlagSet) (grpc.DialOption, error) {
	send, _ := fs.GetInt("max-request-bytes") // addEtcdctlFlags has defined both
	receive, _ := fs.GetInt("max-recv-bytes")
	if receive > 0 && send > receive {
		return nil, &cli.ToolError{Code: cli.ExitConnect, Text: fmt.Sprintf(
			"gRPC message recv limit (%d bytes) must be greater than send limit (%d bytes)", receive, send)}
	}
	return grpc.WithDefaultCallOptions(grpc.MaxCallSendMsgSize(cmp.Or(max(send, 0), etcdctlSendBytes)),
		grpc.MaxCallRecvMsgSize(cmp.Or(max(receive, 0), math.MaxInt32))), nil
}

// retry repeats a round over the endpoints while none of them serves the request. Scripts rely on that when they call
// etcdctl right after they start a server, or during an election.
func (c *Client) retry(ctx context.Context, round func() error) error {
	start := time.Now()
	var previous error
	for rejections := 0; ; {
		err := round()
		switch {
		case !errors.As(err, new(*ConnectError)): // any other failure may have been applied
			return err
		case !errors.As(err, new(*UnreachableError)):
			if rejections++; rejections == etcdctlRetries || FailedWith(err, rpctypes.ErrGRPCNotSupportedForLearner) {
				return err
			}
		case c.Login.User != "" && (time.Since(start) > c.dialTimeout || ctx.Err() != nil):
			return loginTimeoutError{err}
		case ctx.Err() != nil: // the deadline has cut this round short, so it lacks the cause
			return cmp.Or(previous, err)
		}
		previous = err
		wakeup.Sleep(ctx, etcdctlRetryPause)
	}
}

// loginTimeoutError reports that a client with a user has reached no server within --dial-timeout.
type loginTimeoutError struct{ error }

func (e loginTimeoutError) Unwrap() error { return e.error }

// IsLoginFailure reports whether err would have kept etcd's client from being created.
func IsLoginFailure(err error) bool {
	f, ok := errors.AsType[*CallFailure](err)
	return ok && isAuthenticationFailure(f.cause) || errors.As(err, new(loginTimeoutError))
}

// EtcdText returns the text that etcd's Go client has for the error of a call.
func EtcdText(err error) string {
	if errors.As(err, new(*UnreachableError)) {
		return context.DeadlineExceeded.Error()
	}
	f, ok := errors.AsType[*CallFailure](err)
	if !ok {
		return err.Error()
	}
	s, isStatus := status.FromError(f.cause)
	switch {
	case !isStatus:
		return f.cause.Error()
	case s.Code() == codes.DeadlineExceeded && !etcdapi.IsBalsaOnly(f.cause):
		return context.DeadlineExceeded.Error()
	}
	return rpctypes.Error(s.Err()).Error()
}

// StreamText is EtcdText for a snapshot, whose errors etcd's client passes on with gRPC's prefix.
func StreamText(err error) string {
	if f, ok := errors.AsType[*CallFailure](err); ok && isFromServer(f.cause) && !IsLoginFailure(err) {
		return f.cause.Error()
	}
	return EtcdText(err)
}

// boxTable writes a table as etcd's tools do: in box-drawing characters, with centered titles and right-aligned cells.
func (p *Printer) boxTable(widths []int, head []string, rows [][]string) {
	line := func(left, between, right string, cell func(column, width int) string) {
		var cells []string
		for i, w := range widths {
			cells = append(cells, cell(i, w))
		}
		fmt.Fprintln(p.W, left+strings.Join(cells, between)+right)
	}
	rule := func(_, w int) string { return strings.Repeat("─", w+2) }
	line("┌", "┬", "┐", rule)
	line("│", "│", "│", func(i, w int) string {
		title := strings.ToUpper(strings.ReplaceAll(head[i], "_", " "))
		return fmt.Sprintf(" %-*s ", w, strings.Repeat(" ", (w-len(title))/2)+title)
	})
	if len(rows) > 0 {
		line("├", "┼", "┤", rule)
	}
	for _, row := range rows {
		line("│", "│", "│", func(i, w int) string { return fmt.Sprintf(" %*s ", w, row[i]) })
	}
	line("└", "┴", "┘", rule)
}
