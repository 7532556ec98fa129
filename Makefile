# Every target works from a fresh clone with Python 3.14 and make, and makes its own virtual environment.
# PYTHON=/path/to/python picks the interpreter; ARGS go to `edge demo` or pytest; ROWS pick rows of the benchmark.
# E2E_EXEC is put before the tests of `make e2e`, for clusters that are reached only so; tests/kube/conftest.py has more.

PYTHON ?=
ARGS ?=
ROWS ?=
TAG ?=
SEED ?= $(shell date +%Y%j00)
E2E_LOAD ?=
E2E_EXEC ?=

PYTHONS := $(or $(PYTHON),python3.14 python3 python)
VENV := .venv
BIN := $(VENV)/bin
HOST_PYTHON := $(or $(PYTHON),python3)
PYTEST := PYTHONHASHSEED=0 $(BIN)/python -m pytest
PACKAGES := $(patsubst %/__init__.py,%,$(wildcard edge/__init__.py loadtest/__init__.py))

export PIP_DISABLE_PIP_VERSION_CHECK = 1
export PIP_REQUIRE_VIRTUALENV = 1
export PATH := $(PATH):$(CURDIR)/build/tools/bin
# Otherwise each of the many processes of the demo and the tests compiles all modules again.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.NOTPARALLEL:
.DELETE_ON_ERROR:
.PHONY: help install install-loadtest run monitoring test integration sim check tools ci nightly bench comparison speed swarm fuzz soak match chart metrics settings
.PHONY: dist archives release releasable image images loadtest-image image-test e2e e2e-smoke e2e-kind try-kubernetes try-match clean lock

help:  ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "make %-16s %s\n", $$1, $$2 }' Makefile

install: $(VENV)/.installed  ## what `edge` needs to run, in .venv

install-loadtest: $(VENV)/.installed-dev  ## the same, and what `edge loadtest` and the tests need

run: $(VENV)/.installed  ## the demo: eight cities, a live stream, viewers and the live page
	@$(BIN)/edge demo $(ARGS)

try-kubernetes:  ## three cities on a kind or minikube cluster of its own: a stream, the live page, Grafana (ARGS=--help)
	@$(HOST_PYTHON) manifests/try_kubernetes.py $(ARGS)

try-match:  ## a match with a peak on that cluster, and its reports (ARGS='--cut pune'; ARGS=--help)
	@$(HOST_PYTHON) manifests/try_match.py $(ARGS)

monitoring: $(VENV)/.installed-dev  ## run Prometheus with the alerts next to `make run`; needs prometheus
	@$(BIN)/python .ci/monitor.py $(ARGS)

test: $(VENV)/.installed-dev  ## the suite for every commit; what could not run is listed at the end
	@$(PYTEST) --suite=test -n logical --maxprocesses=8 --dist=worksteal $(ARGS)

# These tests often wait, so three fit on two cores. With more, the timeouts of nodes expire without a fault.
integration: $(VENV)/.installed-dev  ## nginx, browsers, Helm, Prometheus, network namespaces, the upgrade; needs `make tools`
	@$(PYTEST) --suite=integration -n 3 --dist=loadgroup $(ARGS)

sim: $(VENV)/.installed-dev  ## larger clusters, faults and whole matches in virtual time, with fixed seeds
	@$(PYTEST) --suite=sim -n logical --maxprocesses=8 --dist=worksteal $(ARGS)

speed: $(VENV)/.installed-dev  ## real players and limits of speed, one test at a time; needs `make tools` and an idle machine
	@$(PYTEST) --suite=speed $(ARGS)

tools:  ## install the programs that tests need; as root on Debian, with micromamba
	@.ci/tools

ci:  ## the gate: tools, check, test, and a real case of each feature from sim, integration and speed
	@.ci/run

nightly:  ## the rest of sim, integration and speed (ARGS=tests/players for a part); needs `make tools` and an idle machine
	@EDGE_TEST_NO_SKIP=1 $(MAKE) --keep-going --no-print-directory sim integration speed ARGS="--part=nightly $$ARGS"
	$(if $(E2E_CLUSTER),$(if $(ARGS),,@.ci/e2e))

check: $(VENV)/.installed-dev  ## format, lint, types, layers, lock files
	@$(BIN)/ruff format --check
	@$(BIN)/ruff check
	@$(BIN)/python tests/code_rules.py
	@$(BIN)/mypy $(PACKAGES) manifests/try_kubernetes.py manifests/try_match.py .ci/image.py
	@$(BIN)/lint-imports --no-logo
	@! grep -nE '://|^ *-(i|f|-[a-z-]*(index|find-links|host))' requirements*.lock loadtest/requirements.lock \
	  || { echo 'a lock file names a registry: see the lines above; `make lock` writes it without'; exit 1; }

bench: $(VENV)/.installed-dev  ## print the measured numbers beside their targets
	@$(BIN)/python -m loadtest bench $(ROWS)

comparison: $(VENV)/.installed-dev  ## edge against nginx behind HAProxy, with real faults (ARGS=--help); as root, needs `make tools`
	@$(BIN)/python -m loadtest comparison $(ARGS)

swarm: $(VENV)/.installed-dev  ## search with new random faults and inputs (SEED=7 repeats a run; SEEDS=100); needs `make tools`
	$(BIN)/python -m loadtest swarm --first $(SEED) --seeds $(or $(SEEDS),100)
	TEST_SEED=$(SEED) $(PYTEST) -n logical -m hypothesis --hypothesis-seed=$(SEED)
	TEST_SEED=$(SEED) ORIGIN_FAULT_RUNS=60 $(PYTEST) -n logical tests/encoders/test_random_faults.py
	TEST_SEED=$(SEED) HEALTHY_RUNS=200 $(PYTEST) -n logical tests/healthy
	TEST_SEED=$(SEED) ENCODER_WORKERS=3 $(PYTEST) -n logical tests/encoders
	TEST_SEED=$(SEED) LEAK_SEEDS=5 KILL_ROUNDS=20 DISK_KILLS=200 SCHEMATHESIS_S=120 NETNS_FAULT_S=60 $(PYTEST) \
	  tests/leaks tests/processes/test_kill_orders.py tests/cache/test_disk_crash.py tests/admin/test_schemathesis.py tests/netns $(ARGS)

fuzz: $(VENV)/.installed-dev  ## a minute of random inputs (ARGS=--help; ARGS='public --seconds 600'); Linux on x86-64
	@PYTHONPATH=tests $(BIN)/python -m fuzz $(ARGS)

soak: $(VENV)/.installed-dev  ## six nodes under modest load: does memory stay flat? (MINUTES=75, the first 15 to fill; ARGS=--help)
	@$(BIN)/python -m loadtest soak $(or $(MINUTES),75) $(ARGS)

match: $(VENV)/.installed-dev  ## rehearse a final with faults and procedures (MINUTES=90 SEED=1; ARGS=--help); as root, needs `make tools`
	@$(BIN)/python -m loadtest match $(or $(MINUTES),90) --seed $(SEED) $(ARGS)

chart: $(VENV)/.installed-dev  ## lint the chart and check its generated files (ARGS=--write: update them); needs Go
	@$(BIN)/python .ci/chart.py $(ARGS)

metrics: $(VENV)/.installed-dev  ## check that docs/METRICS.md is up to date (ARGS=--write: update it)
	@$(BIN)/python .ci/metrics.py $(ARGS)

settings: $(VENV)/.installed-dev  ## check that docs/SETTINGS.md is up to date (ARGS=--write: update it)
	@$(BIN)/python .ci/settings.py $(ARGS)

dist: $(VENV)/.installed-dev  ## wheel, source archive and chart with one version, in dist/
	@rm -rf dist
	@$(BIN)/python .ci/dist.py --tag="$$TAG" --registry="$$REGISTRY"

archives: dist  ## the same, and for each kind of host an archive with edge and its locked libraries
	@$(BIN)/python .ci/archives.py

releasable:
	@test -n "$$TAG" || { echo "TAG is not set: name the tag of this commit, as in TAG=v1.2.3" >&2; exit 2; }
	@test -n "$$REGISTRY" || { echo "REGISTRY is not set: write e.g. REGISTRY=registry.example.com/video" >&2; exit 2; }
	@command -v gh >/dev/null || { echo "gh is missing: install GitHub's command line" >&2; exit 2; }
	@! gh release view "$$TAG" >/dev/null 2>&1 || { echo "$$TAG is released already: use a new version" >&2; exit 2; }

release: releasable dist archives images  ## publish image and chart at REGISTRY, and a release on GitHub (TAG=v1.2.3); needs skopeo and gh
	@$(BIN)/python .ci/publish.py
	gh release create "$$TAG" --verify-tag --title "$$TAG" --notes-file dist/NOTES.md dist/edge* dist/SHA256SUMS

image:  ## the container image and its bill of materials, in build/; needs docker, podman or buildah
	@$(HOST_PYTHON) .ci/image.py

images:  ## the images of a release, for x86-64 and ARM; the builder must emulate the other kind
	@for arch in amd64 arm64; do ARCH=$$arch $(HOST_PYTHON) .ci/image.py || exit; done

loadtest-image:  ## `make image`, and an image for `edge loadtest`, for manifests/loadtest
	@$(HOST_PYTHON) .ci/image.py loadtest

image-test: $(VENV)/.installed-dev  ## build the image twice with each builder, compare, and run it as a pod would; needs `make tools`
	@$(PYTEST) tests/image/built $(ARGS)

e2e: $(VENV)/.installed-dev loadtest-image  ## the chart on a real cluster: KUBECONFIG=… E2E_LOAD='kind load image-archive'
	@test -n "$(E2E_LOAD)" || { echo "E2E_LOAD is not set: name the command that puts an image archive on the cluster"; exit 2; }
	$(E2E_LOAD) build/edge-image.tar
	$(E2E_LOAD) build/edge-loadtest-image.tar
	@$(E2E_EXEC) $(BIN)/python -m pytest tests/kube $(ARGS)

e2e-smoke: $(VENV)/.installed-dev  ## the trial, an update, three cities and a silent machine, on a cluster of E2E_CLUSTER (.ci/e2e)
	@.ci/e2e smoke $(ARGS)

e2e-kind:  ## `make e2e` on a kind cluster of its own, removed afterwards; needs kind, kubectl, helm and docker
	@mkdir -p build
	kind create cluster --config manifests/kind-config.yaml --kubeconfig build/kind.conf --wait 3m
	@$(MAKE) e2e KUBECONFIG=$(CURDIR)/build/kind.conf E2E_LOAD='kind load image-archive --name edge'; \
	  status=$$?; kind delete cluster --name edge --kubeconfig build/kind.conf; exit $$status

clean:  ## remove the virtual environment, the fetched player and all caches
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis build dist node_modules
	rm -rf edge/admin/page/vendor
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

lock: $(VENV)/.installed-dev  ## write the lock files anew, keeping pins that still fit (ARGS=--upgrade: the newest)
	$(LOCK) --group build -o requirements.lock pyproject.toml
	$(LOCK) --group build --extra tracing -o requirements-tracing.lock pyproject.toml
	$(LOCK) --group dev --extra loadtest --extra tracing -o requirements-dev.lock pyproject.toml
	$(LOCK) --group drive -c requirements-dev.lock -o loadtest/requirements.lock

LOCK = $(BIN)/uv pip compile --universal --python-version 3.14 --generate-hashes \
  --no-emit-index-url --no-header --quiet $(ARGS)

# The interpreter that was asked for, or the version for which all libraries have wheels, or a newer one.
$(BIN)/python:
	@for python in $(PYTHONS); do \
	  "$$python" -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null || continue; \
	  "$$python" -c 'import ensurepip, venv' 2>/dev/null || { lacking=$$python; continue; }; \
	  echo "making $(VENV) with $$("$$python" --version)"; \
	  exec "$$python" -m venv --clear $(VENV); \
	done; \
	if [ -n "$$lacking" ]; then \
	  echo "$$lacking cannot make virtual environments: it lacks ensurepip; on Debian and Ubuntu: apt-get install python3.14-venv" >&2; \
	else \
	  echo "no Python 3.14 or newer among: $(PYTHONS); name one: make PYTHON=/path/to/python3.14" >&2; \
	fi; exit 1

# Nothing is installed whose digest is not in the lock file: the build of `edge` itself uses the locked tools.
define install-from
	@echo "installing from $(1)"
	@$(BIN)/python -m pip install --quiet --require-hashes $(2) -r $(1)
	@$(BIN)/python -m pip install --quiet --no-index --no-deps --no-build-isolation -e .
	@$(BIN)/python .ci/fetch_hls.py || echo "hls.js not fetched; browsers with HLS of their own play all the same"
endef

# Commands that start side by side install one after the other, where flock is installed.
ifndef HAS_LOCK
.PHONY: $(VENV)/.installed $(VENV)/.installed-dev
$(VENV)/.installed $(VENV)/.installed-dev:
	@$$(command -v flock && echo Makefile) $(MAKE) --silent --no-print-directory HAS_LOCK=1 $@
else
$(VENV)/.installed: requirements.lock pyproject.toml | $(BIN)/python
	$(call install-from,requirements.lock)
	@echo >$@

# requirements-dev.lock holds all of the other two, at the same versions.
# akamai-edgeauth has no wheel, so it is built first, with the locked setuptools.
$(VENV)/.installed-dev: requirements-dev.lock requirements.lock pyproject.toml | $(BIN)/python
	@for one in setuptools akamai-edgeauth; do sed -n "/^$$one==/,/# via/p" $< | $(BIN)/python -m pip install --quiet \
	  --no-compile --no-build-isolation --use-pep517 --require-hashes -r /dev/stdin || exit; done
	$(call install-from,requirements-dev.lock,--no-compile)
	@echo >$(VENV)/.installed; echo >$@
endif
