# P is a package, T a duration: make fuzz P=./internal/protocol/wire T=1m
P ?= ./...
T ?= 20s

# N is how many seeds: make sim N=10000; one again: go test ./sim -run Seeds -seed=S -v
N ?= 1000

.PHONY: quick check search mutants test race sim fuzz update bench compare dev site release

quick: # the packages changed since the last commit, or since SINCE=main
	bash .ci/quick $(SINCE)

check: # the gate that a change must pass; STAGES=nightly runs all other suites
	bash .ci/run $(STAGES)

search: # new seeds, drills and fuzz inputs for 15 minutes, or FOR=2h
	bash .ci/run search $(or $(FOR),15m)

mutants: # generated faults in the functions changed since the last commit, or since SINCE=main
	go run ./internal/dev/mutants -since $(or $(SINCE),HEAD)

test:
	go test $(P)

race:
	go test -race $(P)

sim: # whole clusters under faults, N seeds
	go test ./sim -run Seeds -seeds=$(N) -timeout=60m

fuzz: # every fuzz target of P for T
	@for p in $$(go list $(P)); do for f in $$(go test -list '^Fuzz' $$p | grep ^Fuzz); do \
		echo $$p $$f; go test $$p -run '^$$' -fuzz "^$$f\$$" -fuzztime $(T) || exit 1; done; done

update: # rewrite the outputs of P's transcripts: make update P=./raft, then read the difference
	go test $(P) -update

bench:
	go test $(P) -run '^$$' -bench . -benchmem

compare: # the working tree's speed relative to REV: make compare REV=9590258 ARGS='-loads put -rounds 7'
	cd test/bench && go run . compare -rev '$(REV)' $(ARGS)

dev: # a cluster of three on this machine
	go run ./cmd/balsa dev

site: # the manual, with search and the playground, in site/
	bash internal/dev/site/build

release: # archives, packages and the container image, in dist/; publishes nothing
	bash release/build
