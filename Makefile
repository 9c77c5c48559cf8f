# What a developer types. CI runs .ci/run, which needs no make.

GO ?= go
# Which benchmarks "make bench" runs, and for how long each.
BENCH ?= .
BENCHTIME ?= 1s
# Which parts "make bench-report" measures: all, or some of floor,vault,flood,clients,nodes,disk,writes.
PARTS ?= all
# Which steps "make scale" runs: a regular expression.
STEPS ?= .*
# For how long "make simulate" runs, and its first seed.
TIME ?= 4m
FIRST ?= 1
# Which steps of .ci/run "make slow" and "make release-check" run. Default: all.
CHECKS ?=

.PHONY: build build-fips man site release test check lint generate clients console console-test console-screenshots bench bench-server bench-report bench-scale bench-aged bench-failover bench-sites drill docker-test kubelet-test scale simulate fuzz mutation vulncheck ci slow release-check

build: # a static binary, bin/kmsd, and bin/kmsd-pkcs11 for HSMs
	mkdir -p bin
	CGO_ENABLED=0 $(GO) build -trimpath -o bin ./cmd/kmsd ./cmd/kmsd-pkcs11

build-fips: # the same with Go's certified FIPS 140-3 module, in FIPS mode
	GOFIPS140=certified $(MAKE) build

man: # the manual page, bin/kmsd.1
	mkdir -p bin
	$(GO) run ./cmd/kmsd man >bin/kmsd.1

site: # the manual as a site with search, bin/site/index.html: needs mdbook and mdbook-mermaid
	deploy/site/build

release: # programs, packages, SBOMs and checksums of this commit: bin/release
	rm -rf bin/release
	deploy/package/release bin/release

check: # formatting, vet and the quick tests
	@! gofmt -l . | grep .
	$(GO) vet ./...
	$(GO) test -vet=off ./...

test: # the quick and the long tests
	KMSD_TEST_ALL=1 $(GO) test -vet=off -timeout 45m ./...

lint: # formatting, vet, go fix, staticcheck, go.mod, generated code
	bash .ci/lint

generate: # wire types from wire/*/api.txt, the console's admin operations from wire/admin, and the generated parts of the manual
	$(GO) generate ./...
	$(GO) test ./cmd/kmsd/internal/commandtest ./test/deptest ./test/kit/manual -run '^Test(CompatibilityTable|.*Document)$$' -update

clients: # real clients, and the commands in the manual: needs root and micromamba to install them
	bash .ci/run clients

console: console/node_modules # the web console's bundle, server/console/dist: needs Node.js 26
	npm --prefix console run build

console-test: console # the console's types, ESLint and browser tests: needs the packages chromium-headless-shell and awscli
	npm --prefix console run types
	npm --prefix console run lint
	npm --prefix console test

console-screenshots: console # the README's pictures, from the browser tests
	KMSD_CONSOLE_SCREENSHOTS=1 npm --prefix console test -- keys-list.spec policy.spec
	mkdir -p docs/images
	cp console/screenshots/key-list.png docs/images/console-keys.png
	cp console/screenshots/policy-replay.png docs/images/console-replay.png

console/node_modules: console/package-lock.json
	npm --prefix console ci
	touch $@

bench: # every benchmark, side by side: two-level state against a flat one, and so on
	$(GO) test -tags bench -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -benchmem ./... | awk -f test/bench/table.awk

bench-server: # what a call costs beside a bare HTTP server; BENCHFLAGS=-help tells more
	$(GO) run ./test/bench/server $(BENCHFLAGS)

bench-report: # the main figures of docs/design/performance.md, and its chart: needs Vault
	$(GO) run ./test/bench/server -report $(PARTS) -chart docs/design/vault.svg $(BENCHFLAGS)

bench-scale: build # how memory, start, rates and joins grow with the number of keys
	$(GO) run ./test/bench/scale $(BENCHFLAGS)

bench-aged: build # what a synthetic year of use costs a node; BENCHFLAGS=-help tells more
	$(GO) run ./test/bench/aged $(BENCHFLAGS)

bench-failover: # ten kills of the leader; then clients behind load balancers while a node is ill, which needs root
	cd test/integration && $(GO) test -count=1 -timeout 15m -tags failover -run '^TestFailover$$'
	bash .ci/run ill-node

bench-sites: # the loss of a site or the quorum, with 80 ms between sites: needs root and iproute2
	$(GO) test -count=3 -timeout 20m -tags netns,sites -v -run '^TestSiteLosses$$' ./test/integration

drill: # accidents on real processes with a ledger: needs root
	bash .ci/run drill

docker-test: # the image and the Compose file under Debian's Docker, in a QEMU guest: needs root and micromamba
	bash .ci/run docker

kubelet-test: # the Helm chart on a real kubelet, in a QEMU guest: needs root and micromamba
	bash .ci/run kubelet

scale: # every operator command against 100,000 keys, or KMSD_TEST_KEYS
	cd test/integration && $(GO) test -count=1 -timeout 0 -tags scale -v -run '^TestScale$$/^($(STEPS))$$'

simulate: # whole nodes under faults, in virtual time; SIMFLAGS=-help tells more
	$(GO) run ./test/sim -time $(TIME) -first $(FIRST) $(SIMFLAGS)

fuzz: # every fuzz target, for half a minute; takes FUZZ, FUZZTIME and WORKERS
	bash .ci/fuzz

mutation: # changes to the rules that no test notices; takes AREA, FILES, WORKERS and MUTATIONFLAGS
	bash test/mutation/run

vulncheck: # known vulnerabilities: needs the database at vuln.go.dev
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

ci: # the gate, which every change must pass
	bash .ci/run

slow: # the simulator, the browser, other products, and the race detector on nearly everything
	bash .ci/run $(or $(CHECKS),slow)

release-check: # all tiers, with a new seed and every sweep in full
	KMSD_TEST_FULL=1 bash .ci/run $(or $(CHECKS),gate slow release)
