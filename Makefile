# Shortcuts; the work is done by CMake (CMakePresets.json) and scripts/.
.DEFAULT_GOAL := help
PREFIX ?= /usr/local
# Only from the command line: other tools put an ARCH of their own into the environment.
ARCH =
CROSS := $(if $(ARCH),$(filter-out $(shell dpkg --print-architecture),$(patsubst aarch64,arm64,$(patsubst x86_64,amd64,$(ARCH)))))
ifneq ($(filter-out arm64,$(CROSS)),)
$(error cannot build for ARCH=$(ARCH) here; use ARCH=arm64, or leave it out to build for this machine)
endif
# Packages are for glibc 2.28 wherever its sysroot can be made. GLIBC=system uses this machine's libraries instead.
GLIBC = $(shell grep -qsx VERSION_CODENAME=bookworm /etc/os-release && [ "$$(uname -m)" = x86_64 ] && \
  command -v micromamba >/dev/null && echo 2.28 || echo system)
ifneq ($(filter-out 2.28 system,$(GLIBC)),)
$(error cannot build for GLIBC=$(GLIBC); use GLIBC=2.28 or GLIBC=system)
endif
PLATFORM := $(or $(CROSS),$(if $(filter 2.28,$(GLIBC)),manylinux))
.PHONY: install packages test-packages test-hosts command-arm64 command-manylinux command-system dogfood site
.PHONY: help setup configure command build test test-long lint demo demo-kv torture soak proofs mutants asan tsan fuzz bench bench-etcd format clean

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 20

setup: ## show and install what a full build lacks (apt packages, Python packages in build/venv)
	@scripts/setup

define CONFIGURE
@echo "build: release into build/release"
@cmake --preset release >build/cmake.log 2>&1 || { cat build/cmake.log; exit 1; }
endef

configure: setup
	$(CONFIGURE)

command: configure ## build only build/release/bin/aspen and build/release/lib/libaspen.so
	@cmake --build --preset release --target aspen_command aspen_plugins

build: configure ## build those, the simulator (aspen-sim), the examples and the benchmarks
	@cmake --build --preset release --target product

install: command ## install the command, the library and the header (PREFIX=/usr/local, DESTDIR=)
	@cmake --install build/release --prefix "$(patsubst ~/%,$(HOME)/%,$(PREFIX))"
	@if [ -z "$(DESTDIR)" ] && [ "$$(id -u)" = 0 ]; then /sbin/ldconfig; fi

command-arm64 command-manylinux command-system: command-%:
	@scripts/setup --$(subst system,packages,$*)
	@mkdir -p build/$*
	@echo "build: $* into build/$*/release"
	@cmake --preset $* >build/$*/cmake.log 2>&1 || { cat build/$*/cmake.log; exit 1; }
	@cmake --build --preset $* --target aspen_command aspen_plugins

packages: export ASPEN_PLATFORM = $(PLATFORM)
packages: command-$(or $(PLATFORM),system) ## write the Python, Node.js, C and Go packages to dist/ (ARCH, GLIBC, PYTHONS, PYPI_NAME, NPM_NAME, GO_MODULE)
	@scripts/setup --packages
	@build/venv/bin/python -B packaging/make_packages.py $${GO_MODULE:+--go-module "$$GO_MODULE"} $${PYTHONS:+--python $$PYTHONS} \
	  $${PYPI_NAME:+--pypi-name "$$PYPI_NAME"} $${NPM_NAME:+--npm-name "$$NPM_NAME"}

test-hosts: command packages ## run the packages inside real servers, test runners and toolchains; needs root
	@scripts/setup --long
	@packaging/hosts/run

test-packages: command packages ## install and run each package in a minimal Debian root; needs root (ARCH=arm64: in qemu)
ifeq ($(CROSS),)
	@scripts/setup --lint
	@build/venv/bin/python -B -m pytest -v -s -p no:cacheprovider packaging/tests --ignore packaging/tests/test_arm64.py \
	  $(if $(PLATFORM),,--ignore packaging/tests/test_old_linux.py)
else
	@cmake --build --preset arm64 --target fixtures_test
	@build/venv/bin/python -B -m pytest -v -p no:cacheprovider packaging/tests/test_arm64.py
endif

test: ## build, lint, and run the tests in every language
	@scripts/setup --lint
	@scripts/test

test-long: ## run the slow tests: thousands of simulations, exhaustive explorations, a rolling upgrade
	@scripts/setup --long
	@scripts/test --full build demo python live commands go node docs cpp long

site: build demo ## build the manual, with search and the API references, into build/site
	@scripts/setup --site
	@scripts/site/run

lint: ## run the linters and type checkers
	@scripts/setup --lint
	@scripts/lint

demo: ## count words in four languages through a live migration and a crash (INPUT=FILE)
	@scripts/installing/setup-demo
	@build/venv/bin/python scripts/demo --check-input $${INPUT:+"$$INPUT"}
	$(CONFIGURE)
	@cmake --build --preset release --target aspen_command example_print_counts
	@build/venv/bin/python scripts/demo $${INPUT:+"$$INPUT"}

demo-kv: command ## three nodes, five languages, a killed leader, and no lost write
	@cmake --build --preset release --target example_c example_cpp
	@scripts/demo-kv

dogfood: command ## three members host this repository, build it in their CI and deploy it to themselves
	@scripts/setup --lint
	@scripts/dogfood

torture: build ## real processes under kills, partitions, full disks, clock jumps (TORTURE_SECONDS=600); needs root
	@cmake --build --preset release --target torture_tools >build/torture.log 2>&1 || { cat build/torture.log; exit 1; }
	@scripts/torture

soak: ## search the last commit for faults at low priority, until interrupted (SEEDS=A..B: only those)
	@scripts/soak $(if $(SEEDS),--seeds $(SEEDS))

proofs: build ## prove the rules and the models with Z3, and check the lab's runs against the models
	@scripts/setup --lint
	@build/venv/bin/python -B proofs/run

mutants: setup ## plant known bugs one at a time; every one must be caught
	@scripts/mutants

asan: setup ## build and run the C++ tests under ASan and UBSan
	@scripts/sanitize asan

tsan: setup ## build and run the C++ tests under TSan
	@scripts/sanitize tsan

fuzz: setup ## fuzz every decoder, 60 seconds each
	@scripts/fuzz

bench: build ## measure, beside what bounds it
	@bench/kv
	@bench/rt
	@bench/groups

bench-etcd: build ## measure beside etcd, which is fetched for it
	@scripts/setup --bench
	@bench/vs_etcd

format: ## format C and C++ sources
	@scripts/format

clean: ## remove everything that was built
	rm -rf build dist
