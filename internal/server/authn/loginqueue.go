package authn

import (
	"context"
	"runtime"
	"sync"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// bcrypt is slow by design: a password takes 50 ms of CPU at the default cost. Only half of the CPUs hash passwords, so
// that other calls keep running. The queue is fair between addresses, and between the users of one address. Otherwise a
// client that keeps retrying an old password would block all other logins.
//
// bcrypt cannot be interrupted, and a hash names its own cost. So costly hashes have a slot of their own.

const (
	// LoginsWaitingMax is how many logins and password changes may be queued.
	LoginsWaitingMax = 512
	// ClientLoginsMax is how many of them may be from one address.
	ClientLoginsMax = LoginsWaitingMax / 4
	// otherUsersMax is how many more an address may queue for users that have none. Many may be behind one proxy.
	otherUsersMax = ClientLoginsMax / 4
	// usualCostMax is the highest cost that may use the usual slots: about 200 ms.
	usualCostMax = 12
)

// loginQueue is a fair queue in front of a semaphore for bcrypt.
type loginQueue struct {
	Waiting chan struct{} // one element per queued or running caller
	Working chan struct{} // one element per running caller with a usual cost
	costly  chan struct{} // the same for a higher cost

	mu      sync.Mutex
	clients map[string]*loginClient // clients with queued or running logins, by address
}

// loginClient is the state of one client address with logins in flight.
type loginClient struct {
	logins int
	// slots and costly are semaphores for this client's logins that are running or next in line.
	slots, costly chan struct{}
	users         map[string]*loginUser // those with logins in flight
}

// loginUser lets one login of a user at an address run or be next in line.
type loginUser struct {
	logins int
	slot   chan struct{}
}

// Job describes one run of bcrypt.
type Job struct {
	Cost    int
	IsLogin bool // as opposed to an administrator's request
	User    string
}

func newLoginQueue() loginQueue {
	return loginQueue{
		Waiting: make(chan struct{}, LoginsWaitingMax), Working: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		costly: make(chan struct{}, 1), clients: map[string]*loginClient{},
	}
}

// Work runs do once a CPU slot is free, unless the caller has left by then.
func (l *loginQueue) Work(ctx context.Context, job Job, do func()) error {
	address := rpcinfo.HostOf(rpcinfo.ClientAddress(ctx))
	semaphores := l.enter(address, job)
	if semaphores == nil {
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	defer l.leave(address, job)
	for _, semaphore := range semaphores {
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
		case <-ctx.Done():
		}
		if err := etcdapi.ContextError(ctx); err != nil {
			return err
		}
	}
	do()
	return nil
}

// enter queues a job, and returns the semaphores that it needs. It returns nil if the queue, or the address's share of
// it, is full.
func (l *loginQueue) enter(address string, job Job) (semaphores []chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	client := l.clients[address]
	if client == nil {
		client = &loginClient{
			slots: make(chan struct{}, cap(l.Working)), costly: make(chan struct{}, 1), users: map[string]*loginUser{},
		}
	}
	user, limit := client.users[job.User], ClientLoginsMax
	if job.IsLogin && user == nil {
		user, limit = &loginUser{slot: make(chan struct{}, 1)}, limit+otherUsersMax
	}
	if client.logins >= limit {
		return nil
	}
	select {
	case l.Waiting <- struct{}{}:
	default:
		return nil
	}
	client.logins++
	l.clients[address] = client
	if job.IsLogin {
		user.logins++
		client.users[job.User] = user
		semaphores = append(semaphores, user.slot)
	}
	if job.Cost > usualCostMax {
		return append(semaphores, client.costly, l.costly)
	}
	return append(semaphores, client.slots, l.Working)
}

func (l *loginQueue) leave(address string, job Job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	<-l.Waiting
	client := l.clients[address]
	if job.IsLogin {
		user := client.users[job.User]
		user.logins--
		if user.logins == 0 {
			delete(client.users, job.User)
		}
	}
	client.logins--
	if client.logins == 0 {
		delete(l.clients, address)
	}
}
