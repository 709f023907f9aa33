# A thin wrapper: each target sets the machine up (quick if nothing is missing) and runs one thing.
# A fresh Debian 12 or 13 machine needs only make itself: apt-get install -y make

PYTHON = $(shell packaging/set-up --python)
RUN = PYTHONPATH=agent $(PYTHON)

.PHONY: help tour run demo rehearse quick test test-host test-coverage test-deep test-oldest test-system test-cluster test-long test-exhaustive lint format docs renew bench bench-cluster fleet deb rpm dist clean set-up set-up-machines

help:  ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /  make \1\t/p' Makefile | expand -t 22

tour:  ## a bad update is rolled back and a good one kept, on a simulated node
	@packaging/libraries dbus-daemon kmod python3-pytest
	@PYTHONPATH=agent PYTHONPYCACHEPREFIX=build/bytecode /usr/bin/python3 -m tests.tour

run:  ## inspect and judge this machine once; changes nothing
	@packaging/libraries
	@PYTHONPATH=agent /usr/bin/python3 -B -m trialboot run --once

demo: set-up-machines  ## bad firmware is rolled back on a virtual machine
	@$(RUN) -m tests.vm.demo

rehearse: set-up-machines  ## a bad kernel is refused in a small virtual machine
	@$(RUN) -m tests.vm.rehearse

# Tests start hundreds of Python processes, which would otherwise each compile the program again.
quick test test-host test-coverage test-deep lint renew: export PYTHONPYCACHEPREFIX = $(CURDIR)/build/bytecode
quick test test-host test-coverage test-deep lint renew: export PYTHONDONTWRITEBYTECODE =
# With several processes the rerun plugin leaves sockets open, and Python warns. Only stories need it.
quick test test-host test-coverage test-deep lint renew: export PYTEST_ADDOPTS += -p no:rerunfailures

# The program syncs each file that it writes, which is free in memory. A container's /dev/shm is too
# small, and runs no programs. «make test-oldest» runs the same tests on a disk.
IN_MEMORY := $(shell findmnt -nfb -d backward -o AVAIL,OPTIONS /dev/shm | awk '$$1 > 2^30 && !/noexec/ {print "/dev/shm"}')
ifneq ($(IN_MEMORY),)
quick test test-coverage test-deep: export TMPDIR = $(IN_MEMORY)
quick test test-coverage test-deep: export PYTEST_ADDOPTS += -o tmp_path_retention_policy=failed
endif

PLACE = tests/unit/report tests/unit/core/trial/test_machine.py

quick: set-up  ## the fast tests of one place: PLACE=tests/unit/report
	$(PYTHON) -m pytest -q -m "not hypothesis and not deep" --numprocesses=2 $(PLACE) tests/unit/test_documents.py tests/unit/test_architecture.py tests/unit/packaging/test_completions.py tests/unit/packaging/test_package_hook.py::test_hook_and_daemon_use_same_boot_package_patterns

LIGHT = tests/unit tests/fleet tests/histories tests/tour
# CI leaves out what test-coverage runs.
MARKED = not hypothesis and not deep$(if $(WITH_COVERAGE), and not core and not trusted)

test: set-up  ## linters, types, unit tests, simulated rollouts and the tour
	$(PYTHON) -m pytest -q -m "$(MARKED)" --numprocesses=2 --dist=worksteal --durations=5 $(LIGHT)

# These mostly wait, so four run at a time.
test-host: set-up-machines  ## the daemon on a private bus, this machine's kernel, Prometheus
	$(PYTHON) -m pytest -q -m "$(MARKED) and not long" --numprocesses=4 --dist=worksteal --durations=5 $(addprefix --ignore=,$(LIGHT))

# The coverage of the core, and then of the other trusted code, comes from their own tests, without
# property tests, whose coverage is random.
test-coverage: set-up  ## full branch coverage of the rules and the trusted code
	@mkdir -p build
	$(PYTHON) -m pytest -q -m "core and not hypothesis and not deep" $(addprefix --cov=,agent/trialboot/core agent/trialboot/package_rollout $(wildcard agent/trialboot/features/*/rules)) --cov-report= --numprocesses=2 --dist=worksteal tests/unit/core tests/unit/package_rollout tests/unit/features/*/rules
	$(PYTHON) -m coverage report --skip-covered --show-missing --fail-under=100
	$(PYTHON) -m pytest -q -m "trusted and not hypothesis and not deep" $(addprefix --cov=agent/trialboot/,daemon loaders snapshot records workers writers) --cov-report= --numprocesses=2 --dist=worksteal $$($(PYTHON) -m tests.mutation.trusted tests)
	$(PYTHON) -m coverage report --skip-covered --show-missing --fail-under=100 $$($(PYTHON) -m tests.mutation.trusted modules)

test-deep: set-up  ## property tests, power cuts and the model of accidents
	$(PYTHON) -m pytest -q -m "(deep or hypothesis) and not long" --numprocesses=2 --dist=worksteal --durations=10

test-oldest: set-up  ## the unit tests on Python 3.10, with the oldest libraries
	@packaging/test-oldest --numprocesses=4 --dist=worksteal tests/unit tests/bus tests/host

# These wait for much of their time, so four run at a time.
test-system: set-up-machines  ## the packages, in containers with a real systemd
	$(RUN) -m tests.system.roots bookworm trixie
	TRIALBOOT_DEB=$$(packaging/build-deb build) $(PYTHON) -m pytest -m "system and not long" --numprocesses=4 --dist=worksteal --durations=10 --ignore=tests/system/cluster tests/system tests/unit/cluster tests/unit/features/fleet

# They share the cluster, so they run in one process.
test-cluster: set-up-machines  ## the tests on a real Kubernetes cluster
	TRIALBOOT_DEB=$(or $(BUILT),$$(packaging/build-deb build)) $(PYTHON) -m pytest -m "system and not long" --durations=10 tests/system/cluster

ARM = qemu-system-arm qemu-efi-aarch64 debootstrap

test-long: set-up-machines  ## the release suite (hours); run it again to resume; JOBS=lvm or JOBS=all
	dpkg-query --show $(ARM) > /dev/null 2>&1 || { apt-get -q update && apt-get -q -y install --no-install-recommends $(ARM); }
	$(RUN) -m tests.release_suite $$(packaging/build-deb build) $(JOBS)

test-exhaustive: set-up  ## six steps of the model, and all mutants (hours)
	TRIALBOOT_EXPLORE_DEPTH=6 TRIALBOOT_MUTATIONS=1 $(PYTHON) -m pytest -m deep

lint: set-up  ## only the linters
	$(PYTHON) -m pytest -q tests/unit/test_linters.py

format: set-up  ## format the code
	$(PYTHON) -m ruff format

docs:  ## build the manual as a site in build/docs; a broken link fails
	@packaging/libraries python3-venv
	@rm -rf build/docs
	@packaging/build-docs build/docs

renew: PLACE = tests/fleet/test_rollout_example.py tests/unit/cli/test_parser.py tests/unit/features/fleet/kubectl tests/unit/screens tests/unit/scenarios tests/unit/packaging/test_completions.py tests/unit/packaging/test_package_hook.py tests/unit/test_architecture.py tests/unit/test_documents.py
renew: set-up  ## regenerate recorded screens and tables; review the diff
	TRIALBOOT_RENEW=1 $(PYTHON) -m pytest -q --numprocesses=2 --dist=loadfile -m "not hypothesis and not deep" $(PLACE)
	TRIALBOOT_RENEW=1 $(PYTHON) -m pytest -q tests/unit/test_manual_screens.py

bench: set-up-machines  ## measure what trialboot costs, beside its peers; ROUNDS=1 is quicker
	@TRIALBOOT_ROUNDS=$(ROUNDS) $(RUN) -m tests.bench

bench-cluster: set-up-machines  ## the same on the real cluster, beside the kubelet (80 minutes)
	@TRIALBOOT_ROUNDS=$(ROUNDS) $(RUN) -m tests.bench cluster

fleet: set-up  ## simulate rollouts, and a year in the life of a cluster
	@$(RUN) -m tests.fleet

deb:  ## build the .deb into build/
	@packaging/install-build-depends
	@packaging/build-deb build

rpm: set-up-machines  ## build the rpm into build/
	@packaging/build-rpm build

dist:  ## build a release into build/dist; KEY=FILE signs it
	@packaging/install-build-depends rpm gpg gpg-agent
	@rm -rf build/dist
	@packaging/build-release build/dist $(if $(KEY),"$(KEY)")

set-up:
	@packaging/set-up

set-up-machines:
	@packaging/set-up --machines

clean:  ## remove what was built in the checkout
	rm -rf build .mypy_cache .ruff_cache .pytest_cache .import_linter_cache agent/.import_linter_cache .hypothesis
