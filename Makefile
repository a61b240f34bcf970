# The everyday targets; `make help` lists all. With "+", make shows a command's lines as they come, and a password can be typed.
# `make only` and `make unit` take the build that exists; if both or neither do, the one that compiles faster.
runs_some_tests := $(and $(filter 0,$(MAKELEVEL)),$(filter only unit,$(MAKECMDGOALS)))
built    := $(patsubst build/%/cmq,%,$(wildcard build/quick/cmq build/release/cmq))
FLAVOUR  ?= $(if $(runs_some_tests),$(firstword $(built) quick),release)
PREFIX   ?= /usr/local
BUILD    ?= build/$(FLAVOUR)$(if $(CROSS),-$(CROSS))
pytest_files   := $(filter-out %.cpp,$(FILES))
override FILES := $(filter %.cpp,$(FILES))
# The outermost one says how many jobs; the others share them.
jobs      := $(if $(filter 0,$(MAKELEVEL)),$(shell src/make/jobs.sh))
MAKEFLAGS += $(jobs:%=--jobs=%) --output-sync=target --no-builtin-rules --no-print-directory
export MAKE

include src/make/flags.mk src/make/compile.mk src/make/link.mk tests/test.mk

.PHONY: all help clean build-deps test-deps deps try demo demo-cluster test test-all test-rest test-flavour test-console \
        test-console-short chaos package only unit fmt lint lint-new lint-gcc lint-deps manual interface install uninstall
.DEFAULT_GOAL := all
all: $(product) $(BUILD)/cmq
help:
	@cat src/make/help.txt
clean:
	rm -rf build

build-deps:
	+@third_party/install.sh
test-deps:
	+@third_party/install.sh test
deps:
	+@third_party/install.sh testall
	@third_party/npm/install.sh

# The tools are looked for when make begins. So these targets install them, and leave their work to a second make.
ifneq ($(origin has_tools),command line)
unless_chosen_quick := $(if $(filter file,$(origin FLAVOUR)),FLAVOUR=quick)
try:
	+@src/make/try.sh announce $(jobs)
	+@third_party/install.sh try
	@$(MAKE) has_tools=yes $(unless_chosen_quick) $@
demo demo-cluster: build-deps
	@$(MAKE) has_tools=yes $@
test: test-deps
	@$(MAKE) has_tools=yes $(unless_chosen_quick) $@
test-rest test-flavour test-console test-console-short chaos: deps
	@$(MAKE) has_tools=yes $@
package:
	+@third_party/install.sh packaging $(CROSS)
	@$(MAKE) has_tools=yes $(if $(filter-out 0,$(OPTIMIZE)),FLAVOUR=optimized) $@
else
try: demo
	@src/make/try.sh offer $(BUILD)
demo: all
	+@tests/demo/one_node.sh $(BUILD)/cmq
demo-cluster: $(BUILD)/cmq
	@tests/demo/three_nodes.sh $<
test: all $(brokers)
	+@HOURS=$${HOURS:-1} $(run_tests) --make $(if $(SUITE),,--only '$(strip $(whole_files) $(some_cases))') tests $(stages)
	@$(if $(SUITE),,echo 'These were the files of $(test_list); `make test-all` also runs the others.')
test-rest:
	@$(MAKE) FLAVOUR=quick BUILD=build/quick build/quick/test-objects
	@$(MAKE) all $(BUILD)/cmq_previous $(BUILD)/test-rest
	+@HOURS=$${HOURS:-1} TEST_EXCLUDE="$$TEST_EXCLUDE $(exhaustive_files)" \
	    $(run_tests) --without '$(listed)' tests $(BUILD)/test-rest
test-flavour: all $(brokers) $(BUILD)/cmq_test
	+@TEST_TIMEOUT=$${TEST_TIMEOUT:-14400} $(run_tests) tests $(BUILD)/cmq_test
test-console test-console-short: $(BUILD)/cmq
	+@CMQ_BINARY=$< $(own_network) node tests/console/run.mjs $(if $(filter %-short,$@),--short) $(ARGS)
chaos: export CHAOS ?= 100
chaos: $(BUILD)/cmq_test $(BUILD)/cmq
	+$(for_tests) $(own_network) $< --test-suite=chaos
	+$(for_tests) TEST_LONG=chaos $(own_network) $(pytest) tests/cluster tests/cli/server -m long
package:
	+@$(if $(filter-out 0,$(OPTIMIZE)),src/packaging/record_profile.sh $(BUILD)/cmq $(profiled))
	@$(MAKE) all $(BUILD)/cmq_static
	@rm -rf build/package
	@$(MAKE) install DESTDIR=build/package PREFIX=/usr
	@src/packaging/build.sh $(BUILD)/cmq_static build/package build/packages
endif

test-all: deps
	$(if $(SUITE),$(error make test-all takes no SUITE; run: make deps && make test SUITE=$(SUITE)))
	@$(MAKE) test
	@$(MAKE) has_tools=yes test-rest
	@$(MAKE) has_tools=yes test-console-short

# `make try` has not installed what tests need.
$(libraries).test: | $(if $(runs_some_tests),$(if $(wildcard $(libraries).test),,test-deps))
ifdef pytest_files
only: $(BUILD)/cmq | $(libraries).test
	+set -f; $(for_tests) $(own_network) $(pytest) $(pytest_files) $(FILES) $(ARGS)
else
# The helpers of the test files are found, unless FILES names some.
helpers := $(if $(FILES),$(if $(shell grep -L '^TEST_SUITE' $(FILES)),,$(call helpers_of,$(FILES))))
only: $(if $(FILES),$(SRC) $(call tests_in,support) $(helpers) $(single) | $(BUILD)/cmq)
	$(if $(FILES),,$(error name the test files: make only FILES=tests/cli/messages/expect.cpp))
	$(say) link $(BUILD)/only
	$(quiet)$(link) $^ $(LDLIBS) -o $(BUILD)/only
	+$(for_tests) $(RUNNER) $(BUILD)/only $(ARGS)
endif
unit: $(BUILD)/unit
	+$(RUNNER) $< $(ARGS)

fmt:
	@tests/tidy/style.sh --fix
lint: $(BUILD)/style.checked $(BUILD)/tidy $(checked)
	$(BUILD)/tidy
lint-new: lint-deps $(libraries).cflags
	+@$(huge_pages) tests/tidy/lint_new.sh '$(foreach unit,$(units),$(sources.$(unit)):)' \
	    $(filter --gcc-install-dir=%,$(CXX)) $(lint_flags)
lint-gcc: $(gcc_checked)
lint-deps:
	+@third_party/clang_tidy.sh
manual: $(BUILD)/cmq
	@$(PYTHON) -B tests/manual/generate.py $<
interface: $(BUILD)/cmq
	@$(PYTHON) -B tests/releases/interface.py --add $<

# Spaces are escaped rather than quoted, so that the shell still expands PREFIX=~/.local.
space       := $() $()
destination  = $(subst $(space),\$(space),$(DESTDIR)$(PREFIX))
install:
	+@src/packaging/install.sh build
	STRIP=$(STRIP) src/packaging/install.sh copy $(BUILD)/cmq $(destination)
uninstall:
	src/packaging/install.sh remove $(destination)

include tests/checks.mk
