// Package concurrencypb has the protobuf messages of etcd's lock and election services.
//
// "go generate" writes concurrency.pb.go from concurrency.proto, and needs protoc and protoc-gen-go
// (google.golang.org/protobuf). It names the file by its path in the module: protobuf registers that name for the whole
// process, and panics if a package of etcd has it too.
package concurrencypb

//go:generate protoc -I../../../.. --go_out=../../../.. --go_opt=paths=source_relative internal/server/etcdapi/concurrencypb/concurrency.proto
