# `make test` and `make test-all`. tests/README.md says what they check, and long.mk has the checks that take hours.
.PHONY: test test-all test-rest test-flavour run-test run-test-rest run-test-flavour test-objects
brokers   := $(BUILD)/cmq $(BUILD)/cmq_previous
for_tests := CMQ_BINARY=$(BUILD)/cmq CMQ_PREVIOUS_BINARY=$(BUILD)/cmq_previous CMQ_TEST_OPTIMIZED=$(if $(filter -O0,$(cold_flags)),0,1)
run_tests  = $(for_tests) MAKE='$(MAKE)' $(PYTHON) -B tests/run.py $(SUITE:%=--suite %)
# The files of `make test`, and those that only `make test-long` has time for.
first_files      = $(shell sed 's/\#.*//' tests/first.txt)
exhaustive_files = tests/simulation/*_planted.cpp tests/simulation/every_call.cpp tests/simulation/raft_orders.cpp

# `make test` has three programs, so that the tests of one run while the next is compiled. Those that mostly wait begin.
stages := $(addprefix $(BUILD)/test-,commands simulation units)
$(BUILD)/test-commands:   $(call tests_in,cli api amazon cluster chaos harness releases) $(call helpers_in,unit/net)
$(BUILD)/test-simulation: $(call tests_in,simulation)
$(BUILD)/test-units:      $(call tests_in,unit tidy) $(call helpers_in,simulation)
$(stages): $(SRC) $(call tests_in,support) $(BUILD)/tests/main.o
	$(link_all)
# All tests in one program; and the same from the objects of `make test`, with this flavour of the product.
$(BUILD)/cmq_test: $(SRC) $(computing) $(cases)
	$(link_all)
$(BUILD)/test-rest: $(SRC) $(patsubst $(BUILD)/%,build/quick/%,$(call helpers_in,simulation) $(computing) $(cases))
	$(link_all)

# The tools are looked for when make begins: so a second one, after they are installed.
test: test-deps
	@$(MAKE) --no-print-directory $(unless_chosen_quick) run-test
run-test: all $(brokers)
	+@HOURS=$${HOURS:-1} $(run_tests) --make $(if $(SUITE),,--only '$(first_files)' --rest 'make test-all') $(stages)

test-all: deps
	$(if $(SUITE),$(error make test-all takes no SUITE; run: make deps && make test SUITE=$(SUITE)))
	@$(MAKE) --no-print-directory test
	@$(MAKE) --no-print-directory test-rest
	@$(MAKE) --no-print-directory run-test-console-short
test-rest: deps
	@$(MAKE) --no-print-directory FLAVOUR=quick BUILD=build/quick test-objects
	@$(MAKE) --no-print-directory run-test-rest
test-objects: $(TESTS)
run-test-rest: all $(brokers) $(BUILD)/test-rest
	+@HOURS=$${HOURS:-1} TEST_EXCLUDE="$$TEST_EXCLUDE $(exhaustive_files)" $(run_tests) --without '$(first_files)' $(BUILD)/test-rest

# Every file, with the tests compiled like the product, and ten simulated hours.
test-flavour: deps
	@$(MAKE) --no-print-directory run-test-flavour
run-test-flavour: all $(brokers) $(BUILD)/cmq_test
	+@TEST_TIMEOUT=$${TEST_TIMEOUT:-14400} $(run_tests) $(BUILD)/cmq_test
