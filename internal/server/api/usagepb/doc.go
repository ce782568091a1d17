// Package usagepb is an implementation detail of package server and the balsa command: the protobuf messages of the
// service that reports a member's usage by client. Applications do not need it. Its API may change in any release.
//
// usage.pb.go is generated from usage.proto, as in package concurrencypb: run "go generate
// ./internal/server/api/usagepb".
package usagepb

//go:generate protoc -I../.. --go_out=../.. --go_opt=paths=source_relative internal/server/api/usagepb/usage.proto
//go:generate protoc -I../.. --go_out=../.. --go_opt=paths=source_relative internal/server/api/usagepb/record.proto
