# The targets for working on Coracle: longer tests, benchmarks, and the builds for a release. The Makefile includes
# this file, and `make help-all` lists its targets.

# These are read from the command line only, since some systems have an environment variable such as NAME.
NAME =
PART =
SINCE =

TORTURES = processes once serial sale scrub bookings unique schemas strict search limits fill locks desk holders calls late replay tables references upserts filters joins reports filling undo mistakes year sqlite moments checks power sim
PYTHON_BENCHES = abuse change contention files groups history_cost import_by import_by_csv index_build joins lists overload postgres previous reads references reports restart rolling scrub sdk search serial_ids small_host sql_export sqlite standby streams sync tls undo year
BENCHES = $(sort backup breadth busy checks compare distance export failover page schemas static strict tables turns unique validator word_parts $(PYTHON_BENCHES))

# `-C all` adds the long tests.
CTEST = python3 test/programs.py all ctest $(CTEST_OPTIONS) -C all
TEST_PYTHON = $$(sed -n 's/^CORACLE_PYTHON:.*=//p' $(BUILD)/release/CMakeCache.txt)
# LEFT_OUT is a pattern for the whole names of tests that test-medium, test-rest and test-clients shall not run.
WITHOUT = $(if $(LEFT_OUT),-E '^($(LEFT_OUT))$$')
# ThreadSanitizer ends at once where the kernel spreads addresses wider than it knows. setarch forbids that, if it may.
FIXED_ADDRESSES = $$(setarch -R true 2>/dev/null && echo setarch -R)

.PHONY: help-all setup-all setup-ci everything test-medium test-all test-release test-rest test-asan build-tsan test-tsan \
  test-clients lint asan tsan jitter coverage coverage-sim mutants model fuzz torture bench pictures format test-paused \
  list-exempt test-surroundings test-pydantic test-random-models test-old-toolchain test-containers screenshots dist \
  test-dist test-archives link-checker build-asan release-check soak soak-status setup-fuzz test-static test-benchmarks \
  lint-workflow test-guest $(TORTURES:%=torture-%) $(BENCHES:%=bench-%)

help-all: help
	@echo
	@echo 'make release-check       runs the checks of a release that .ci/run leaves out, and skips what has passed; ARGS choose steps'
	@echo 'make soak                searches for new faults with fresh seeds, for HOURS=2; NAME=JOB runs one job'
	@echo 'make soak-status         lists the jobs of the soak, and on which commit each has passed'
	@echo 'make dist                builds archives, packages and images for any Linux in $(BUILD)/dist; CHECK=no skips their tests'
	@echo 'make test-medium         runs the other tests with processes, the heavy unit tests, and those of library and packaging'
	@echo 'make test-all            runs both, the long tests and the models, and some tests under sanitizers'
	@echo 'make test-clients        tests with third-party clients, test suites, proxies and Chromium'
	@echo 'make test-paused         runs test-medium and test-clients, and freezes them for 2 s now and then; needs root'
	@echo 'make list-exempt         lists the tests of elections and deadlines, which test-paused skips'
	@echo 'make test-surroundings   tests the clients in Next.js, Jest and FastAPI, and behind HAProxy and Varnish'
	@echo "make test-pydantic       tests Python's models with the newest pydantic and SQLModel; needs micromamba"
	@echo "make test-random-models  tries MODELS=2000 generated models with the oldest and newest pydantic and SQLModel"
	@echo 'make test-old-toolchain  runs `make demo` and `make test` with the versions of Ubuntu 22.04; needs micromamba'
	@echo "make test-containers     builds the image, and types the manual's Compose steps into Podman; needs root and micromamba"
	@echo 'make test-guest          boots the Debian package in QEMU, and cuts its power CUTS=5 times; needs root'
	@echo 'make test-dist           runs the tests of `make dist` again; test-static runs only those of cluster/, with ARGS for ctest'
	@echo 'make test-benchmarks     runs each benchmark at a tiny size; ARGS choose benchmarks'
	@echo "make lint-workflow       checks GitHub's workflow with actionlint; needs micromamba"
	@echo 'make lint                runs clang-tidy, shellcheck, flake8 and mypy, except on the files in test/lint/older_files.txt'
	@echo 'make asan                runs all tests with the address and undefined-behaviour sanitizers'
	@echo 'make tsan                runs the tests with processes and threads under ThreadSanitizer'
	@echo 'make jitter              runs the tests with processes, with random pauses; ARGS go to ctest'
	@echo 'make coverage            measures the line coverage of src/cluster/raft/ and src/cluster/join/'
	@echo 'make coverage-sim        measures how many lines of the indexes, queries and memory rules the simulator reaches'
	@echo 'make mutants             puts every known bug back in, and checks that a test finds it; ARGS="--sample 6" tries six'
	@echo 'make model               checks every state of the Spin models of founding, joining and membership'
	@echo 'make fuzz                runs each fuzz target for MINUTES=10 of processor time, or one, such as NAME=log'
	@echo 'make torture             runs the long fault tests, or one of them, such as NAME=sim; SCALE=0.1 runs a tenth'
	@echo 'make bench               compares Coracle with Redis and etcd, or runs another benchmark, such as NAME=lists'
	@echo "make screenshots         takes screenshots of the console's views, into $(BUILD)/screenshots/"
	@echo "make pictures            redraws the manual's pictures in docs/pictures/"
	@echo 'make format              formats the C sources with clang-format'
	@echo
	@echo 'test/long_runs.py and test/bench/README.md lead to the script of each NAME.'
	@echo '  torture: $(TORTURES)'
	@echo '  bench:   $(BENCHES)'

# The packages for the longer tests and the benchmarks.
setup-all: setup
	@sh cmake/setup.sh all

# The program and all that its tests consist of.
everything: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release

# The oldest and newest versions that sdk/python/pyproject.toml names. With a recent typing_extensions, pydantic 1.8
# refuses every Literal.
PYDANTIC_1.8 = python=3.9 pydantic=1.8 typing_extensions=3.10 pytest=6.2 cryptography=3.4
PYDANTIC_2.8 = pydantic=2.8.0 sqlmodel=0.0.31 sqlalchemy=2.0.22 pytest cryptography
PYDANTIC_2.14 = pydantic=2.14 sqlmodel=0.0.37 sqlalchemy=2.0 pytest cryptography
PYDANTIC = $(abspath $(BUILD))/pydantic
$(PYDANTIC)-%/bin/pytest:
	micromamba create --yes --quiet --override-channels -c conda-forge -p $(PYDANTIC)-$* $(PYDANTIC_$*)

test-pydantic: build $(PYDANTIC)-2.14/bin/pytest
	for files in 'test/clients/sdk/test_*model*.py' test/cluster/data/test_strict_models.py; do CORACLE_PYDANTIC=2 \
	  CORACLE_BIN=$(abspath $(CORACLE)) $(PYDANTIC)-2.14/bin/python3 -B -m pytest -q -p no:cacheprovider $$files || exit; done

MODELS = 2000
test-random-models: build $(foreach version,1.8 2.8 2.14,$(PYDANTIC)-$(version)/bin/pytest) | setup
	for python in /usr/bin/python3 $(foreach version,1.8 2.8 2.14,$(PYDANTIC)-$(version)/bin/python3); do \
	  CORACLE_BIN=$(abspath $(CORACLE)) CORACLE_MODELS=$(MODELS) \
	  $$python -B -m pytest -q -s -p no:cacheprovider test/clients/sdk/test_random_model*.py || exit; done

test-old-toolchain:
	test/debian/old_toolchain.sh $(BUILD)/old-toolchain

# Debian 12 has only version 1 of Docker Compose. IMAGE=keep uses the image of the last run.
COMPOSE = $(abspath $(BUILD))/docker-compose
$(COMPOSE)/bin/docker-compose:
	micromamba create --yes --quiet --override-channels -c conda-forge -p $(COMPOSE) docker-compose

test-containers: $(COMPOSE)/bin/docker-compose
	@sh cmake/setup.sh podman
	test '$(IMAGE)' = keep || test/containers/podman.sh $(BUILD)/containers build
	PATH="$(COMPOSE)/bin:$$PATH" test/containers/podman.sh $(BUILD)/containers test $(ARGS)

test-guest: build
	CORACLE_TORTURE_SEED=$(SEED) CORACLE_GUEST_CUTS=$(or $(CUTS),5) test/guest/guest.sh $(BUILD)/release $(ARGS)

# Static programs with musl. Their libraries take minutes, so they are kept, and `make clean` leaves them.
ARCHITECTURES = amd64 arm64
LIBRARIES = $(BUILD)/libraries
CHECK = yes
dist:
	@sh cmake/setup.sh dist
	JOBS=$(JOBS) packaging/dist/dist.sh $(BUILD) $(LIBRARIES) $(ARCHITECTURES)
	@test $(CHECK) = no || $(MAKE) --no-print-directory test-dist

# The process tests look for their checker beside the program.
STATIC = $(abspath $(BUILD))/static-$(shell dpkg --print-architecture)
HAS_STATIC = test -x $(STATIC)/coracle || { echo "There is no static program for this machine. Run: make dist"; exit 2; }
link-checker: $(BUILD)/release/CTestTestfile.cmake | setup-all
	@$(HAS_STATIC)
	cmake --build $(BUILD)/release --target coracle-linearize
	ln -sf ../release/coracle-linearize $(STATIC)/

test-static: link-checker
	CORACLE_TESTED=$(STATIC)/coracle $(CTEST) --test-dir $(BUILD)/release -L cluster $(ARGS)

test-dist: test-static
	@$(MAKE) --no-print-directory test-archives

test-archives:
	test/dist/run.sh $(BUILD)

test-medium: everything
	$(CTEST_SHORT) -L '^medium$$' $(WITHOUT) $(ARGS)

# One stage after the other, also after a failure.
test-all: setup-all
	@$(MAKE) --no-print-directory -j1 --keep-going test-release test-asan test-tsan

test-release: everything | setup-all
	$(CTEST) --test-dir $(BUILD)/release

# The long tests, and those that the file SKIPPED names. Root can so run what an ordinary user's last run had to skip.
SKIPPED = $(BUILD)/release/skipped.txt
test-rest: everything | setup-all
	$(CTEST) --test-dir $(BUILD)/release -R "^($$({ cat $(SKIPPED) </dev/null; ctest --test-dir $(BUILD)/release -N -C all -L long | \
	  sed -n 's/^ *Test *#[0-9]*: //p'; } | paste -sd '|'))\$$" $(WITHOUT)

# The sanitizers find what a release build hides. These two parts take little time; `make asan` and `make tsan` run all.
# The search for locals that outlive their function takes a third of the time. Here it covers the modules that run jobs.
WITH_JOBS = '^test_(api|connections|declarations|endpoints|filter|query|reads|references|tables|transfer|writes)_'
build-asan: $(BUILD)/asan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/asan --target unit_tests

test-asan: build-asan
	$(CTEST) --test-dir $(BUILD)/asan -L unit $(ARGS) -R $(WITH_JOBS) $(WITHOUT); status=$$?; \
	  ASAN_OPTIONS=detect_stack_use_after_return=0 $(CTEST) --test-dir $(BUILD)/asan -L unit $(ARGS) \
	  -E $(WITH_JOBS)'|^($(or $(LEFT_OUT),none))$$' && exit $$status

build-tsan: $(BUILD)/tsan/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/tsan --target thread_tests

test-tsan: build-tsan
	$(FIXED_ADDRESSES) $(CTEST) --test-dir $(BUILD)/tsan -L threads

# Packages come with npm the first time, and when their list has changed. Nothing of them is run in installing.
NODE_MODULES = test/clients/node_modules/.package-lock.json
FRAMEWORKS = test/clients/surroundings/node_modules/.package-lock.json
BENCH_DATA = test/bench/data/node_modules/.package-lock.json
$(NODE_MODULES) $(FRAMEWORKS) $(BENCH_DATA): %/node_modules/.package-lock.json: %/package.json %/package-lock.json
	@sh cmake/setup.sh clients
	cd $* && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

test-clients: everything $(NODE_MODULES)
	@sh cmake/setup.sh debian
	ctest --test-dir $(BUILD)/release -C clients -L clients -j$$((2 * $(JOBS))) --output-on-failure --no-tests=error $(WITHOUT) $(ARGS)

# Runs PAUSED while all its processes are frozen for two seconds, about every EVERY seconds. Pytest skips the exempt
# cases by their marks. The suite of statuses needs the responses that those cases provoke.
PAUSED = test-medium test-clients
EVERY = 20
EXEMPT_FILES = $(shell grep -l 'elections: true' test/clients/*/*.test.js)
EXEMPT_SUITES = $(patsubst %.test.js,clients_%,$(notdir $(EXEMPT_FILES))) clients_statuses
test-paused: everything
	test/jitter/paused.py --every $(EVERY) $(MAKE) --no-print-directory -j1 --keep-going $(PAUSED) \
	  LEFT_OUT="$$(printf '%s|' $(EXEMPT_SUITES))"'$(or $(LEFT_OUT),none)'

list-exempt:
	@python3 -B test/jitter/exempt.py test/unit test/cluster test/clients
	@printf 'elections %s\n' $(EXEMPT_SUITES)

test-surroundings: everything $(FRAMEWORKS)
	@sh cmake/setup.sh servers
	CORACLE_BIN=$(abspath $(CORACLE)) CORACLE_TORTURE_SEED=$(SEED) \
	  $(TEST_PYTHON) -B -m pytest -x -q -rs test/cluster/clients/surroundings.py $(ARGS)

setup-ci: setup-all
	@for list in clients old debian lint; do sh cmake/setup.sh $$list || exit; done

# The checks after continuous integration; test/README.md says what each has.
# All packages come first, since steps run side by side and only one apt-get can run at a time.
release-check: everything $(NODE_MODULES) | setup-ci
	@for list in dist images servers guest; do sh cmake/setup.sh $$list || exit; done
	JOBS=$(JOBS) $(TEST_PYTHON) -B test/tiers/release_check.py $(BUILD) $(ARGS)

HOURS = 2
RECORD = $(BUILD)/soak/record.txt
SOAK = $(TEST_PYTHON) -B test/tiers/soak.py $(BUILD) $(NAME) --record '$(RECORD)' --since '$(SINCE)'
# Make forwards SIGTERM only to its own child, so the soak takes the place of the shell.
soak: everything | setup-ci
	exec env JOBS=$(JOBS) $(SOAK) --hours $(HOURS)

soak-status: $(BUILD)/release/CTestTestfile.cmake
	@$(SOAK) --status

ACTIONLINT = $(abspath $(BUILD))/actionlint
$(ACTIONLINT)/bin/actionlint:
	micromamba create --yes --quiet --override-channels -c conda-forge -p $(ACTIONLINT) actionlint

lint-workflow: $(ACTIONLINT)/bin/actionlint
	$< .github/workflows/*.yml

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

# Line coverage, by the tests without processes, of the modules in which a bug could lose data.
COVERED = --filter src/cluster/raft/ --filter src/cluster/join/
coverage: $(BUILD)/coverage/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/coverage --target unit_tests coracle-scenario coracle-sim
	find $(BUILD)/coverage -name '*.gcda' -delete
	$(CTEST) --test-dir $(BUILD)/coverage -L 'unit|scenario|sim'
	gcovr --root . $(COVERED) --exclude-throw-branches --fail-under-line 95 $(BUILD)/coverage

MEMORY_RULES = replica/memory|node/(memory_policy|resources|capacity|index_shortages)|store/(memory|index_upkeep|search|loans|staged)
coverage-sim: $(BUILD)/coverage/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/coverage --target coracle-sim
	find $(BUILD)/coverage -name '*.gcda' -delete
	$(BUILD)/coverage/coracle-sim --workload tables,memory --first 24 --jobs $(JOBS)
	for files in data/index/ data/query/ '.*/($(MEMORY_RULES))\.c'; do \
	  gcovr --root . --filter "src/$$files" --fail-under-line 85 $(addprefix $(BUILD)/coverage/src/,data cluster/replica server/node) || exit; \
	done

# Known bugs put back in, each of which some test must find.
mutants: everything
	JOBS=$(JOBS) python3 -B test/mutants/run.py $(BUILD)/release $(ARGS)

# Checks every state of the models of the rules that Coracle adds to Raft.
model: setup-all
	@sh test/model/run.sh

# Findings stay in $(BUILD)/fuzz/found. The next run continues with the corpus in $(BUILD)/fuzz/corpus.
FUZZ_TARGETS = $(patsubst test/fuzz/fuzz_%.c,%,$(sort $(wildcard test/fuzz/fuzz_*.c)))
FUZZED = $(addprefix fuzz_,$(call chosen,$(FUZZ_TARGETS),$(FUZZ_TARGETS)))
fuzz: MINUTES := 10
fuzz: $(BUILD)/fuzz/CTestTestfile.cmake
	cmake --build $(BUILD)/fuzz --target $(FUZZED)
	@for name in $(FUZZED); do \
	  python3 -B test/fuzz/run.py $(BUILD)/fuzz/test/fuzz/$$name $(BUILD)/fuzz $(MINUTES) $(JOBS) || exit 1; \
	done

$(BUILD)/fuzz/CTestTestfile.cmake: | setup-fuzz
setup-fuzz: setup
	@sh cmake/setup.sh fuzz

# The long fault tests. Each run has a new SEED, which a failure prints.
SEED ?= $(shell date +%s)
# $(call chosen,NAMES,DEFAULT) is NAME, or DEFAULT without one. A name that is not among NAMES is an error.
chosen = $(if $(filter-out $1,$(NAME)),$(error Unknown NAME=$(NAME). Choose one of: $1),$(or $(NAME),$2))

torture:
	@$(MAKE) --no-print-directory -j1 $(addprefix torture-,$(call chosen,$(TORTURES),$(TORTURES)))

# SCALE multiplies the length of every run. test/long_runs.py reads single sizes, such as KILLS, from the environment.
SCALE = 1
torture-desk torture-holders torture-calls torture-late: $(NODE_MODULES)
$(TORTURES:%=torture-%): torture-%: everything
	JOBS=$(JOBS) $(TEST_PYTHON) -B test/long_runs.py $(BUILD)/release $* --scale $(SCALE) --seed $(SEED) --part '$(PART)'

# Debian's Python comes first, since the set-up installs the modules for it.
BENCH_PYTHON = PYTHONPATH=test/harness $(or $(wildcard /usr/bin/python3),python3) -B
bench:
	@$(MAKE) --no-print-directory -j1 $(addprefix bench-,$(call chosen,$(BENCHES),compare))

test-benchmarks:
	$(BENCH_PYTHON) test/bench/tiny.py $(BUILD) $(ARGS)

bench-busy: PARTS = --only writes,patches,changes --without ceiling --seconds 0.5
bench-checks: PARTS = --only checks --without redis,etcd
bench-distance: PARTS = --only distance --seconds 0.75
bench-busy bench-checks bench-compare bench-distance: $(BUILD)/release/CTestTestfile.cmake | setup-all
	cmake --build $(BUILD)/release --target coracle coracle-ceiling
	$(BENCH_PYTHON) test/bench/compare.py $(CORACLE) $(BUILD)/release/coracle-ceiling $(PARTS) $(ARGS)

bench-static:
	@$(HAS_STATIC)
	@$(MAKE) --no-print-directory bench-compare CORACLE=$(STATIC)/coracle ARGS="--beside ordinary=$(CORACLE) \
	  --without ceiling,redis,etcd --only writes,reads,lists,changes,import --connections 1,64 $(ARGS)"

bench-joins bench-postgres bench-reports bench-sdk bench-sync: $(NODE_MODULES)
bench-postgres: $(BENCH_DATA)
$(PYTHON_BENCHES:%=bench-%): bench-%: build | setup-all
	$(BENCH_PYTHON) test/bench/$*.py $(CORACLE) $(ARGS)

# Debian has neither psycopg 3 with its C part, nor pydantic 2.
BREADTH_PYTHON = $(abspath $(BUILD))/breadth/bin/python3
$(abspath $(BUILD))/breadth/bin/python3:
	micromamba create --yes --quiet --override-channels -c conda-forge -p $(@D)/.. python=3.12 pydantic psycopg psycopg-c

bench-breadth: build $(NODE_MODULES) $(BREADTH_PYTHON) | setup-all
	$(BREADTH_PYTHON) -B test/bench/breadth.py $(CORACLE) $(ARGS)

bench-word_parts: build $(BREADTH_PYTHON) | setup-all
	$(BREADTH_PYTHON) -B test/bench/word_parts.py $(CORACLE) $(ARGS)

bench-backup bench-export: bench-%: build | setup-all
	$(BENCH_PYTHON) test/bench/bulk.py $(CORACLE) $* $(ARGS)

bench-failover: build | setup-all
	@sh cmake/setup.sh clients
	$(BENCH_PYTHON) test/bench/client_failover.py $(CORACLE) $(ARGS)

bench-schemas bench-strict bench-tables bench-unique: bench-%: build | setup-all
	$(BENCH_PYTHON) test/bench/declarations.py $(CORACLE) $* $(ARGS)

bench-turns bench-validator: $(BUILD)/release/CTestTestfile.cmake
	cmake --build $(BUILD)/release --target coracle-$@
	$(BUILD)/release/coracle-$@ $(ARGS)

bench-page: everything $(NODE_MODULES)
	test/clients/run.sh $(BUILD)/release console/first_view.js
	test/clients/run.sh $(BUILD)/release console/large_list.js

screenshots: everything $(NODE_MODULES)
	SCREENSHOTS=$(abspath $(BUILD))/screenshots test/clients/run.sh $(BUILD)/release console/screenshots.js

pictures:
	python3 -B docs/pictures/draw.py

format:
	@command -v clang-format-14 >/dev/null || { echo 'clang-format-14 is missing; CONTRIBUTING.md says where to get it' >&2; exit 1; }
	clang-format-14 -i $$(find src include test docs/examples -name '*.[ch]')
