// Package concurrencypb is an implementation detail of package server and the balsa command: the protobuf messages of
// etcd's lock and election services. Applications do not need it. Its API may change in any release.
//
// concurrency.pb.go is generated from concurrency.proto by protoc and protoc-gen-go (google.golang.org/protobuf): run
// "go generate ./internal/server/api/concurrencypb".
package concurrencypb

//go:generate protoc -I../.. --go_out=../.. --go_opt=paths=source_relative internal/server/api/concurrencypb/concurrency.proto
