// Package usagepb has the protobuf messages of the services that report a member's usage and record its Raft node.
//
// "go generate" writes the .pb.go files from the .proto files, as in package concurrencypb.
package usagepb

//go:generate protoc -I../../../.. --go_out=../../../.. --go_opt=paths=source_relative internal/server/etcdapi/usagepb/usage.proto
//go:generate protoc -I../../../.. --go_out=../../../.. --go_opt=paths=source_relative internal/server/etcdapi/usagepb/record.proto
