# Short names for the most common tasks; CMake does the work. `make help` lists them.
# The longer tests, the benchmarks and the builds for a release are in cmake/development.mk.

BUILD ?= build
JOBS ?= 2
ARGS ?=
# These are read from the command line only, since an environment may have such variables.
MODULE =
TEST =

CORACLE = $(BUILD)/release/coracle
# Most tests wait more than they compute.
CTEST_OPTIONS = -j$$((3 * $(JOBS))) --output-on-failure --no-tests=error
# The tests find only the programs that the set-up installs.
CTEST_SHORT = python3 test/programs.py tests ctest $(CTEST_OPTIONS) --progress --no-label-summary --test-dir $(BUILD)/release

.DEFAULT_GOAL := help
.PHONY: help demo build test check install uninstall package clean setup setup-program

help:
	@echo 'make demo          runs three nodes on this machine and shows them at work; without a terminal it exits after the tour'
	@echo 'make build         builds the program, $(CORACLE), with its library and man pages'
	@echo 'make test          runs the quick tests: units, scenarios, the simulator, and the main ones with real processes'
	@echo 'make check         runs one file of tests, TEST=PATH, or the tests of one module of src/, such as MODULE=raft'
	@echo 'make install       installs them below PREFIX=/usr/local; packagers can set DESTDIR'
	@echo 'make uninstall     removes them from the same PREFIX; the data and the secret stay'
	@echo 'make package       builds a Debian package, $(BUILD)/package/coracle_*.deb'
	@echo 'make clean         removes what was built'
	@echo
	@echo 'Targets that build first install missing Debian packages. They ask on a terminal, unless YES=1 is set.'
	@echo 'SETUP=no installs nothing. BUILD=FOLDER builds in another folder than build/.'
	@echo '`make help-all` also lists the longer tests, the benchmarks, and the builds for a release.'

# The packages: for `make test`, and for the program alone.
setup:
	@sh cmake/setup.sh tests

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
	cd $(BUILD)/release && umask 022 && cpack -G DEB -B ../package
	@ls -l $(BUILD)/package/*.deb

demo: build
	@$(CORACLE) demo $(or $(strip $(ARGS)),--once-without-terminal)

check: $(BUILD)/release/CTestTestfile.cmake
	@python3 -B test/check.py $(BUILD)/release --test '$(TEST)' --module '$(MODULE)' $(CTEST_OPTIONS) $(ARGS)

test: $(BUILD)/release/CTestTestfile.cmake
	@echo 'Building the quick tests'
	@test/quietly.sh cmake --build $(BUILD)/release --target quick_tests
	@echo 'Running the quick tests'
	@test/quietly.sh $(CTEST_SHORT) -L '^quick$$'
	@echo
	@echo '`make test-all` adds the other tests with real processes, the heavy unit tests, the fuzz targets, the library,'
	@echo 'the packaging, the long tests, the models, and runs under sanitizers.'

clean:
	rm -rf $(BUILD)/release $(BUILD)/debug $(BUILD)/asan $(BUILD)/tsan $(BUILD)/jitter $(BUILD)/fuzz $(BUILD)/coverage \
	  $(BUILD)/static-* $(BUILD)/dist $(BUILD)/old-toolchain

include cmake/development.mk
