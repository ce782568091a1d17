module github.com/balsa-raft/balsa/conformance/helm

go 1.26.0
