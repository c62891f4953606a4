# Every command of the repository. `make` alone lists them.

# tools/, bench/, adapters/, metrics/, some stores and cmd/simba-all are modules of their own, so that linters, other lock libraries, other
# schedulers, and large clients and test servers stay out of the go.mod that users get. adapters/clientgo is not among the modules here, because the
# libraries of Kubernetes take minutes to build: make clientgo checks it.
MODULES := $(patsubst %/,%,$(dir $(wildcard ./go.mod ./*/go.mod ./backend/*/go.mod ./cmd/*/go.mod)))
SYSTEMS := linux darwin windows

BENCH ?= .
COUNT ?= 6
STORE ?= redis
MINUTES ?= 1

# Sets the system $$os. Programs for another system are only checked, so they are compiled without optimization, which takes half the time.
on_system = GOOS=$$os GOFLAGS="$$(go env GOFLAGS) $$([ $$os = $$(go env GOHOSTOS) ] || echo "'-gcflags=all=-N -l -dwarf=false'")"

each = @set -e; for module in $(MODULES); do echo "$@: $$module"; (cd $$module; $(1)); done

.PHONY: help demo test clientgo kubernetes check bench compare chaos mutants figures gofmt vet staticcheck tidy layers deterministic documented prose bin

help: ## list these commands
	@sed -n 's/^\([a-z]*\):[^#]*## /\1	/p' $(MAKEFILE_LIST) | expand -t 15

demo: ## watch a leader be killed and another take over
	go run ./cmd/simba demo

test: ## run every test, most of them under the race detector, and 10,000 simulated worlds, setting up what they need
	@.ci/test

clientgo: bin ## check what uses client-go, which takes minutes to build: the adapter, with its tests, and the comparison
	cd adapters/clientgo && go vet ./... && "$(CURDIR)/bin/staticcheck" ./... && go mod tidy -diff && go test -race ./...
	cd bench && go vet -tags kubernetes . && "$(CURDIR)/bin/staticcheck" -tags kubernetes .

kubernetes: ## test the store for Kubernetes and its comparison on a real API server; the first run builds it, which takes a quarter of an hour
	go test -race -count=1 -timeout 20m ./backend/kubernetes -kube-apiserver "$$(go -C backend/kubernetes/testserver tool -n testserver)"
	go -C bench test -count=1 -tags kubernetes -run TestMeasurements/kubernetes .

check: gofmt vet staticcheck tidy layers deterministic documented prose ## run every static check, from gofmt to documented

bench: bin ## run the benchmarks and sum them up: BENCH=regexp COUNT=runs, raw figures in .tmp/bench.txt
	@mkdir -p .tmp
	go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) ./... >.tmp/bench.txt || { cat .tmp/bench.txt; exit 1; }
	bin/benchstat .tmp/bench.txt

compare: ## measure locks beside other libraries on real servers: ARGS='-store redis -run alone' (bench/README.md)
	@go -C bench run . $(ARGS)

chaos: ## look for a second leader on a real server while processes, connections and the server fail: STORE=redis MINUTES=30
	@go -C chaos run . -store $(STORE) -time $(MINUTES)m

mutants: bin ## inject known bugs, one at a time, and check that the simulator finds each (docs/mutants.md)
	@bin/mutants

figures: ## record the demo again, as the animated picture of the README
	@mkdir -p bin
	go build -o bin/simba ./cmd/simba
	go -C tools run ./demofigure -o ../docs/figures/demo.svg ../bin/simba

gofmt: ## the formatting
	@echo "$@: ."
	@gofmt -d .

vet: ## go vet, tests included; the main module, which has all code for single systems, for each that Simba supports
	$(call each,for os in $$(case $$module in (.) echo $(SYSTEMS);; (*) go env GOOS;; esac); do $(on_system) go vet ./...; done)

staticcheck: bin ## staticcheck
	$(call each,"$(CURDIR)/bin/staticcheck" ./...)

tidy: ## go.mod and go.sum say what the code imports
	$(call each,go mod tidy -diff)

layers: bin ## packages import only lower layers, and the core imports no driver (tools/layers/table.go)
	@echo "$@: ."
	@bin/layers .

# All packages that the simulator runs, and task, which runs user code in production.
deterministic: bin ## the simulated code uses no clock, random source or map order (tools/deterministic)
	@echo "$@: ."
	@set -e; packages=$$(go list -deps ./sim/swarm ./task | grep "^$$(go list -m)"); \
		for os in $(SYSTEMS); do $(on_system) go vet -vettool="$(CURDIR)/bin/deterministic" $$packages; done

documented: bin ## every exported name and every package has a comment
	@echo "$@: $(MODULES)"
	@bin/documented $(MODULES)

# "nobody" in quotes is the Unix user.
prose: ## comments, messages and documents name the actor: no "nobody", "whoever", "in vain"
	@echo "$@: ."
	@git grep -niwE -e 'nobody|somebody|anybody|everybody|whoever|heed(s|ed)?|in vain|of no account' --and --not -e '"nobody"' \
		-- '*.go' '*.md' '*.sql' '*.lua' '*.mutant'; test $$? = 1

bin: # the tools that tools/go.mod lists, in their pinned versions
	@GOBIN="$(CURDIR)/bin" go -C tools install -buildvcs=false tool
