package instance

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

func dialInProcess(t *testing.T, s *Server) *grpc.ClientConn {
	return dial(t, "in-process", grpc.WithContextDialer(s.Dial))
}

// TestInProcessClient: the application needs neither a client port nor a certificate, but it must log in.
func TestInProcessClient(t *testing.T) { simulate(t, testInProcessClient) }

func testInProcessClient(t *testing.T) {
	files, _ := testcerts.ServerAndClient(t)
	for _, listen := range [][]string{nil, {"https://127.0.0.1:0"}} {
		config := testConfig(t)
		config.ListenClients, config.AdvertiseClientURLs = listen, nil
		config.ClientTLS, config.ClientCertAuth = files.Accept(), true
		s, err := openPublic(t, config)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		<-s.Ready()
		c, root, ann := (&testServer{conn: dialInProcess(t, s)}).withUsers(t)
		if got := c.call("Put", `key:"a"`); got != unknown {
			t.Errorf("without a user: %s", got)
		}
		if got := c.call("Put", `key:"a"`, "token", ann); got != denied {
			t.Errorf("without permission: %s", got)
		}
		watch, _ := c.watch("a", ann)
		c.mustCall("Put", `key:"a" value:"`+strings.Repeat("v", 1<<20)+`"`, "token", root)
		if r, err := watch.Recv(); err != nil || len(r.Events[0].Kv.Value) != 1<<20 {
			t.Errorf("an event that is larger than the buffers: %v", err)
		}
	}
}

// TestInProcessClose: Close ends a connection that has sent nothing, and no new one can be opened.
func TestInProcessClose(t *testing.T) { simulate(t, testInProcessClose) }

func testInProcessClose(t *testing.T) {
	s := start(t, nil)
	connect := s.Server.Dial
	silent, err := connect(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	if _, err := io.ReadAll(silent); err != nil {
		t.Error(err)
	}
	if _, err := connect(t.Context(), ""); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a dial after Close: %v", err)
	}
}
