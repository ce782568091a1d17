module github.com/balsa-raft/balsa/test/conformance/helm

go 1.26.0

require github.com/balsa-raft/balsa v0.0.0

replace github.com/balsa-raft/balsa => ../../..
