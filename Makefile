# etcdinit: what developers type. `make` lists the targets.
SHELL := /bin/bash
GO ?= go
DOCKER ?= docker
VERSION ?= $(shell tools/version)
REVISION ?= $(shell tools/revision)
IMAGE ?= etcdinit:$(VERSION)
BUILDER ?= golang:1.27
FUZZTIME ?= 10s
BENCH ?= .
BENCHTIME ?= 10x
BENCHCOUNT ?= 1
PICTURES ?= docs
COVER_UNIT ?= ./...
COVER_E2E ?= .
export VERSION REVISION

.DEFAULT_GOAL := help
.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## build a static, stripped bin/etcdinit and bin/kubectl-etcdinit for this machine
	tools/compile -o bin/etcdinit ./cmd/etcdinit
	tools/compile -C cmd/kubectl-etcdinit -o ../../bin/kubectl-etcdinit .

# These are the settings of tools/compile and .ci/run, so that all share one build cache.
test quick: export CGO_ENABLED ?= 0
test quick: export GOFLAGS += -trimpath

.PHONY: test
test: ## run the unit tests of etcdinit and the kubectl plugin
	$(GO) test ./... && $(GO) test -C cmd/kubectl-etcdinit ./...

.PHONY: quick
quick: ## run only the unit tests that need no etcd, compiler or long wait
	$(GO) test -short ./...

# The profiles of the unit tests and of the program under e2e are joined. The folder for the program's
# counters is open to all, because tests run the program as other users.
# Processes that are killed or that run exec write no coverage data, so they are not counted.
.PHONY: cover
cover: ## write unit (COVER_UNIT) and e2e (COVER_E2E) test coverage to bin/cover.out (requires root on Linux)
	@set -euo pipefail; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; \
	chmod 0711 "$$dir"; mkdir -p bin; mkdir -m 1777 "$$dir/counters"; \
	ETCDINIT_TEST_STAGE=ci $(GO) test -count=1 -timeout 0 -coverpkg ./... -coverprofile "$$dir/unit" $(COVER_UNIT); \
	ETCDINIT_E2E_COVER=$$dir/counters ETCDINIT_E2E=required $(GO) test -tags e2e -count=1 -timeout 0 -parallel 4 -run '$(value COVER_E2E)' ./e2e; \
	$(GO) tool covdata textfmt -i "$$dir/counters" -o "$$dir/e2e"; \
	{ cat "$$dir/unit"; tail -n +2 "$$dir/e2e"; } | grep -vE '/(e2e|tools|testkit|[a-z]*test|etcdinit-demo)/' >bin/cover.out; \
	echo "Never reached, or only in runs that end with exec or a kill:"; \
	$(GO) tool cover -func bin/cover.out | awk '$$NF == "0.0%" || $$1 == "total:"'

.PHONY: generate
generate: ## regenerate the golden files, the tables in the docs and the files copied into the chart
	tests=$$($(GO) run ./tools/stagetests generate) && UPDATE_GENERATED=1 $(GO) test -count=1 $$tests
	UPDATE_GENERATED=1 $(GO) test -C cmd/kubectl-etcdinit -count=1 -run TestReleasedCommandLine .

.PHONY: lint
lint: ## run golangci-lint, go mod tidy, shellcheck, flake8, mypy and ansible-lint
	bash .ci/run lint

.PHONY: race
race: ## run the unit tests with the race detector
	bash .ci/run race

.PHONY: e2e
e2e: ## run the end-to-end tests with real etcd and DNS servers in network namespaces (requires root on Linux)
	bash .ci/run prepare e2e

.PHONY: bench
bench: ## benchmark against stock etcd, etcdctl and etcdutl; BENCH selects benchmarks, BENCHTIME=10x sets the number of runs (requires root on Linux)
	@tools/build etcd-3.5 etcd-3.6 etcd-3.7 $$(command -v micromamba >/dev/null && echo seaweedfs) >&2
	@$(GO) test -tags e2e -timeout 0 -run '^$$' -bench '$(value BENCH)' -benchtime $(BENCHTIME) -count $(BENCHCOUNT) ./e2e/bench

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (default 10s)
	@set -euo pipefail; n=0; log=$$(mktemp); trap 'rm -f "$$log"' EXIT; \
	while IFS=: read -r file target; do \
		echo "fuzz: $$target in $$(dirname "$$file")"; \
		one() { $(GO) -C "$$(dirname "$$file")" test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) . 2>&1 | tee "$$log"; }; \
		if ! one; then \
			if grep -q 'Failing input' "$$log" || ! grep -q '^ *context deadline exceeded$$' "$$log"; then exit 1; fi; \
			echo "fuzz: $$target again: the end of its time came in the middle of a run, which the Go command takes for a failure"; \
			one; \
		fi; n=$$((n + 1)); \
	done < <(git ls-files -co --exclude-standard '*_test.go' | xargs grep -oE '^func Fuzz[A-Za-z0-9_]*' | sed 's/func //' | sort); \
	[ $$n -gt 0 ] || { echo "fuzz: no fuzz target found" >&2; exit 1; }; \
	echo "ci: $$n fuzz targets, $(FUZZTIME) each"

.PHONY: demo
demo: ## run a three-member demo cluster on loopback addresses
	$(GO) run ./cmd/etcdinit-demo

.PHONY: pictures
pictures: ## regenerate the README's animations from the demo; PICTURES sets the output directory (default docs)
	$(GO) build -o bin/etcdinit-demo ./cmd/etcdinit-demo
	cd bin && PATH=$$PWD:$$PATH ../tools/picture etcdinit-demo >$(abspath $(PICTURES))/boot.svg
	cd bin && PATH=$$PWD:$$PATH ../tools/picture 'etcdinit-demo --lose-disk' >$(abspath $(PICTURES))/lost-disk.svg

.PHONY: image
image: ## build the container image IMAGE with the builder image BUILDER; set DOCKER_DEFAULT_PLATFORM to build for another platform
	$(DOCKER) build --build-arg BUILDER=$(BUILDER) --build-arg VERSION=$(VERSION) --build-arg REVISION=$(REVISION) -t $(IMAGE) .

.PHONY: release
release: ## build the release archives, checksums and SBOMs in dist/
	tools/release

.PHONY: packages
packages: ## build the .deb and .rpm packages in dist/packages (requires Linux)
	tools/packages

.PHONY: dist
dist: ## build all release artifacts in dist/
	tools/release
	set -e; for arch in amd64 arm64; do GOARCH=$$arch tools/packages dist; done
	tools/chart
	tools/formulas
	cd dist && sha256sum -- $$(ls | grep -v SHA256SUMS) >SHA256SUMS

.PHONY: ci
ci: ## run the default stages of .ci/run
	bash .ci/run

.PHONY: clean
clean: ## remove build output and the .cache directory
	rm -rf bin dist .cache
