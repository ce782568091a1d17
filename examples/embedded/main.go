// Command embedded runs the etcd-compatible server inside a program, without a port, and counts its own runs there.
//
//	go run ./examples/embedded
//	go run ./examples/embedded -data-dir default.etcd    # converts a stopped etcd's data directory
//
// It calls etcd's gRPC API directly. docs/embed/from-etcd-embed.md shows how etcd's Go client connects.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/embed"
)

func main() {
	dir := flag.String("data-dir", "embedded-data", "data directory")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt) // the server handles no signals
	defer stop()
	runs, err := run(ctx, *dir)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("runs:", runs)
}

func run(ctx context.Context, dir string) (runs int64, _ error) {
	s, err := embed.Start(ctx, embed.Config{Settings: map[string]string{
		"data-dir": dir, "listen-client-urls": "", "listen-peer-urls": "", "log-level": "warn",
	}})
	if err != nil {
		return 0, err
	}
	defer s.Close()
	select {
	case <-s.Ready():
	case err := <-s.Err():
		return 0, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}

	conn, err := grpc.NewClient("passthrough:in-process",
		grpc.WithContextDialer(s.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	r, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("runs"), PrevKv: true})
	if err != nil {
		return 0, err
	}
	return r.GetPrevKv().GetVersion() + 1, nil
}
