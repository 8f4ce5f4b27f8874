# Short names for what one does here most; CMake does the work. `make help` lists them.

BUILD ?= build
JOBS ?= 2
ARGS ?=

CORACLE = $(BUILD)/release/coracle
# Most tests wait more than they compute.
CTEST_OPTIONS = -j$$((3 * $(JOBS))) --output-on-failure --no-tests=error
# The tests find only the programs that the set-up installs. `-C all` adds the long tests.
CTEST_QUICK = python3 test/programs.py tests ctest $(CTEST_OPTIONS)
CTEST = python3 test/programs.py all ctest $(CTEST_OPTIONS) -C all
# ThreadSanitizer ends at once where the kernel spreads addresses wider than it knows. setarch forbids that, if it may.
FIXED_ADDRESSES = $$(setarch -R true 2>/dev/null && echo setarch -R)

.DEFAULT_GOAL := help
.PHONY: help setup setup-all setup-program demo build install uninstall package everything check test test-all test-release \
  test-asan test-tsan test-clients lint asan tsan jitter coverage mutants model fuzz torture torture-processes \
  torture-locks torture-once torture-power torture-sim bench bench-absence bench-abuse bench-backup bench-failover bench-export bench-lists bench-page bench-restart bench-rolling bench-snapshot bench-streams bench-tls bench-tokens bench-turns bench-units pictures format clean

help:
	@echo 'make demo            a cluster of three on this machine, shown around; ARGS=--once ends after the tour'
	@echo 'make build           the program alone, $(CORACLE), and what cmake --install takes'
	@echo 'make install         installs it: PREFIX=/usr/local, and DESTDIR for those who build packages'
	@echo 'make uninstall       removes that again, with the same PREFIX; data and the secret stay'
	@echo 'make package         a Debian package, $(BUILD)/package/coracle_*.deb'
	@echo "make check           the unit tests of one room of src/, in seconds: ROOM=raft"
	@echo 'make test            every kind of test once, in a few minutes'
	@echo 'make test-all        these and the long tests, the models, and a part under sanitizers'
	@echo "make test-clients    other people's clients, test suites and oracles; nginx and Chromium"
	@echo 'make lint            clang-tidy, shellcheck and flake8 over the files that are newer than they are here'
	@echo 'make asan            all tests with the address and undefined-behaviour sanitizers'
	@echo 'make tsan            the tests with processes and threads under ThreadSanitizer'
	@echo 'make jitter          the tests with processes, while nodes and tests pause at random; ARGS go to ctest'
	@echo 'make coverage        which lines of the consensus core and the joining the tests run'
	@echo 'make mutants         puts known bugs back in and shows that the tests find them'
	@echo 'make model           the models of founding, joining and membership, searched to the end with Spin'
	@echo 'make fuzz            the fuzz targets, MINUTES=10 each; needs clang'
	@echo 'make torture         the five that follow, one after the other'
	@echo 'make torture-processes  nodes killed under load in ROUNDS=300 rounds, and at each call to the disk'
	@echo 'make torture-once    leaders killed in mid-request KILLS=200 times, under writes with idempotency keys'
	@echo 'make torture-locks   a lock that CLIENTS=50 take in turn while KILLS=20 leaders are lost'
	@echo 'make torture-power   CUTS=50 power cuts on a mounted ext4; as root'
	@echo 'make torture-sim     new seeds of the simulator for MINUTES=40'
	@echo 'make bench           Coracle beside the ceilings, Redis and etcd, in 12 minutes; ARGS=--help lists the options'
	@echo 'make bench-absence   how soon a node serves again that was cut off, or vanished; as root'
	@echo 'make bench-abuse     what clients notice while somebody floods a node, or asks it very slowly'
	@echo 'make bench-backup    how long a million documents take to back up and restore, beside a writer'
	@echo 'make bench-failover  how long writes fail when the leader is killed'
	@echo 'make bench-export    how fast a million documents go in and come out as NDJSON, and what notices it'
	@echo 'make bench-lists     how long conditions, an order and a search take, beside SQLite'
	@echo 'make bench-page      how soon a browser shows the page'
	@echo 'make bench-restart   how long a node with a million documents takes to start, and its disk use'
	@echo 'make bench-rolling   what clients notice while three nodes are restarted in turn, and much is written'
	@echo 'make bench-snapshot  what a snapshot of a million documents costs the loop'
	@echo 'make bench-streams   how soon a write reaches 10,000 event streams, and what they cost'
	@echo 'make bench-tls       what TLS costs: requests, new connections, memory'
	@echo 'make bench-tokens    what a token costs each request'
	@echo 'make bench-turns     what exports, imports, patches and drops cost the loop, with a million documents'
	@echo 'make bench-units     what a unit of work is worth in nanoseconds, whatever is checked or patched'
	@echo "make pictures        draws the manual's pictures again, in docs/pictures/"
	@echo 'make format          clang-format on our C'
	@echo 'make clean           removes what was built'
	@echo
	@echo 'Whatever builds installs missing Debian packages first: it asks on a terminal (not with YES=1);'
	@echo 'SETUP=no leaves that out. BUILD=FOLDER builds elsewhere than in build/.'

# The packages: for `make test`, for the other tests and the benchmarks, and for the program alone.
setup:
	@sh cmake/setup.sh tests

setup-all: setup
	@sh cmake/setup.sh all

setup-program:
	@sh cmake/setup.sh program

# One folder per preset. A change of the presets configures it again, and CMake sees to the rest by itself.
# CTestTestfile.cmake is there when the folder has the tests too.
CONFIGURED = $(BUILD)/%/CTestTestfile.cmake
$(CONFIGURED): CMakePresets.json | setup
	cmake --preset $* -S . -B $(BUILD)/$*
	@touch $@

# The program needs none of the tests, nor their packages. They come into the same folder later, and use its objects.
$(BUILD)/release/build.ninja: CMakePresets.json | setup-program
	cmake --preset release -S . -B $(BUILD)/release $(if $(wildcard $(@D)/CTestTestfile.cmake),,-D BUILD_TESTING=OFF)
	@touch $@

.PRECIOUS: $(CONFIGURED)

build: $(BUILD)/release/build.ninja
	cmake --build $(BUILD)/release --target coracle coracle_raft coracle_manual

PREFIX ?= /usr/local
# Under sudo the user who owns the checkout builds, so that root leaves no files that the next build cannot replace.
AS_OWNER = $$(test "$$(id -u)" = 0 -a "$$SUDO_UID" = "$$(stat -c %u .)" && echo "sudo -E -u $$SUDO_USER")
install: setup-program
	@$(AS_OWNER) $(MAKE) --no-print-directory build
	DESTDIR=$(DESTDIR) cmake --install $(BUILD)/release --prefix $(PREFIX)

uninstall: setup-program
	@$(AS_OWNER) $(MAKE) --no-print-directory build
	DESTDIR=$(DESTDIR) sh cmake/uninstall.sh $(BUILD)/release $(PREFIX)

# Its libraries are those of the Debian that it is built on.
package: build
	@sh cmake/setup.sh package
	cd $(BUILD)/release && cpack -G DEB -B ../package
	@ls -l $(BUILD)/package/*.deb

demo: build
	@$(CORACLE) demo $(ARGS)

# The program and all that its tests consist of.
everything: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release

check: $(BUILD)/release/CTestTestfile.cmake
	@test -d 'test/unit/$(ROOM)' -a -n '$(ROOM)' || \
	  { echo "make check ROOM=NAME, with one of these: $$(cd test/unit && echo */ | tr -d /)"; exit 2; }
	cmake --build $(BUILD)/release --target unit_$(ROOM)
	$(BUILD)/release/test/unit/unit_$(ROOM)

test: everything
	$(CTEST_QUICK) --test-dir $(BUILD)/release

# One stage after the other, also after a failure.
test-all: setup-all
	@$(MAKE) --no-print-directory -j1 --keep-going test-release test-asan test-tsan

test-release: everything | setup-all
	$(CTEST) --test-dir $(BUILD)/release

# The sanitizers find what a release build hides. These two parts take little time; `make asan` and `make tsan` run all.
test-asan: $(BUILD)/asan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/asan --target unit_tests
	$(CTEST) --test-dir $(BUILD)/asan -L unit

test-tsan: $(BUILD)/tsan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/tsan --target thread_tests
	$(FIXED_ADDRESSES) $(CTEST) --test-dir $(BUILD)/tsan -L threads

# Packages come with npm the first time, and when their list has changed. Nothing of them is run in installing.
NODE_MODULES = test/clients/node_modules/.package-lock.json
$(NODE_MODULES): test/clients/package.json test/clients/package-lock.json
	@sh cmake/setup.sh clients
	cd test/clients && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

test-clients: everything $(NODE_MODULES)
	test/clients/run.sh $(BUILD)/release

lint: everything
	@sh cmake/setup.sh lint
	test/lint/run.sh $(BUILD)/release

asan: $(BUILD)/asan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/asan
	$(CTEST) --test-dir $(BUILD)/asan

# Left out is what measures time or memory, of which the sanitizer takes many times as much.
TSAN_LEFT_OUT = torture|power|disk_calls|connections|export|hosts|memory|snapshots
tsan: $(BUILD)/tsan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/tsan --target thread_tests coracle-linearize
	$(FIXED_ADDRESSES) $(CTEST) --test-dir $(BUILD)/tsan -L 'threads|cluster' -E 'cluster_($(TSAN_LEFT_OUT))'

jitter: $(BUILD)/jitter/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/jitter --target coracle coracle-linearize
	PYTHONPATH=$(abspath test/jitter) PYTEST_PLUGINS=pauses $(CTEST) --test-dir $(BUILD)/jitter -L cluster $(ARGS)

# What the tests without processes leave untried of the rooms that decide what is lost.
COVERED = --filter src/raft/ --filter src/join/
coverage: $(BUILD)/coverage/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/coverage --target unit_tests coracle-scenario coracle-sim
	find $(BUILD)/coverage -name '*.gcda' -delete
	$(CTEST) --test-dir $(BUILD)/coverage -L 'unit|scenario|sim'
	gcovr --root . $(COVERED) --exclude-throw-branches --fail-under-line 95 $(BUILD)/coverage

# Known bugs put back in, each of which some test must find.
mutants: setup
	python3 -B test/mutants/run.py $(BUILD)/mutants $(ARGS)

# What is ours and not Raft's, as models: every state of them.
model: setup-all
	@sh test/model/run.sh

# What is found stays in $(BUILD)/fuzz/found; the corpus, in $(BUILD)/fuzz/corpus, is gone on with the next time.
fuzz: MINUTES := 10
fuzz: $(BUILD)/fuzz/CTestTestfile.cmake
	cmake --build $(BUILD)/fuzz --target fuzz_targets
	@for target in $(BUILD)/fuzz/test/fuzz/fuzz_*; do \
	  test -f $$target -a -x $$target || continue; name=$$(basename $$target); \
	  mkdir -p $(BUILD)/fuzz/corpus/$$name $(BUILD)/fuzz/found; echo "$$name, $(MINUTES) minutes"; \
	  $$target -max_total_time=$$(($(MINUTES) * 60)) -timeout=10 -max_len=4096 -print_final_stats=1 -verbosity=0 \
	    -artifact_prefix=$(BUILD)/fuzz/found/$$name- $(BUILD)/fuzz/corpus/$$name || exit 1; \
	done

# The long ones, with what nobody has tried yet. SEED is told when something is wrong.
MINUTES ?= 40
ROUNDS ?= 300
KILLS ?= 200
CLIENTS ?= 50
CUTS ?= 50
SEED ?= $(shell date +%s)
CLUSTER_TEST = CORACLE_BIN=$(abspath $(CORACLE)) CORACLE_TORTURE_SEED=$(SEED) \
  $$(sed -n 's/^CORACLE_PYTHON:.*=//p' $(BUILD)/release/CMakeCache.txt) -B -m pytest -x -q -rs -p no:cacheprovider
torture:
	$(MAKE) torture-processes
	$(MAKE) torture-once
	$(MAKE) torture-locks
	$(MAKE) torture-power
	$(MAKE) torture-sim

torture-processes: everything
	CORACLE_TORTURE_ROUNDS=$(ROUNDS) $(CLUSTER_TEST) test/cluster/test_torture.py
	CORACLE_CALLS=all $(CLUSTER_TEST) test/cluster/test_disk_calls.py

torture-once: everything
	CORACLE_TORTURE_ROUNDS=$(KILLS) $(CLUSTER_TEST) test/cluster/test_exactly_once.py

torture-locks: KILLS = 20
torture-locks: everything
	CORACLE_TORTURE_ROUNDS=$(KILLS) CORACLE_LOCK_CLIENTS=$(CLIENTS) $(CLUSTER_TEST) test/cluster/test_locks.py

torture-power: everything
	CORACLE_POWER_CUTS=$(CUTS) $(CLUSTER_TEST) test/cluster/test_power_cuts.py

torture-sim: everything
	$(BUILD)/release/coracle-sim --minutes $(MINUTES) --jobs $(JOBS)

bench: $(BUILD)/release/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/release --target coracle coracle-ceiling
	python3 -B test/bench/compare.py $(CORACLE) $(BUILD)/release/coracle-ceiling $(ARGS)

bench-abuse: build | setup-all
	python3 -B test/bench/abuse.py $(CORACLE) $(ARGS)

bench-backup: build | setup-all
	python3 -B test/bench/backup.py $(CORACLE) $(ARGS)

bench-failover: build | setup-all
	python3 test/bench/failover.py $(CORACLE) $(ARGS)

bench-export: build | setup-all
	python3 -B test/bench/export.py $(CORACLE) $(ARGS)

bench-lists: build | setup-all
	python3 -B test/bench/lists.py $(CORACLE) $(ARGS)

bench-page: everything $(NODE_MODULES)
	test/clients/run.sh $(BUILD)/release console/first_view.js

bench-restart: build | setup-all
	python3 -B test/bench/restart.py $(CORACLE) $(ARGS)

bench-absence: build | setup-all
	PYTHONPATH=test/harness /usr/bin/python3 -B test/bench/absence.py $(CORACLE) $(ARGS)

bench-rolling: build | setup-all
	python3 -B test/bench/rolling.py $(CORACLE) $(ARGS)

bench-streams: build | setup-all
	python3 -B test/bench/streams.py $(CORACLE) $(ARGS)

bench-snapshot: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release --target coracle-bench-snapshot
	$(BUILD)/release/coracle-bench-snapshot $(ARGS)

bench-tls: build | setup-all
	/usr/bin/python3 -B test/bench/tls.py $(CORACLE) $(ARGS)

bench-tokens: build | setup-all
	python3 -B test/bench/tokens.py $(CORACLE) $(ARGS)

bench-turns: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release --target coracle-bench-turns
	$(BUILD)/release/coracle-bench-turns $(ARGS)

bench-units: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release --target coracle-bench-units
	$(BUILD)/release/coracle-bench-units

pictures:
	python3 -B docs/pictures/draw.py

format:
	clang-format -i $$(find src include test docs/examples -name '*.[ch]')

clean:
	rm -rf $(BUILD)/release $(BUILD)/debug $(BUILD)/asan $(BUILD)/tsan $(BUILD)/jitter $(BUILD)/fuzz $(BUILD)/coverage $(BUILD)/mutants
