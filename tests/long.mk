# `make test-long`: the checks that are too slow for CI. tests/long.py runs the target long-PART for each part.
long_parts := amazon amazon-tools upgrade programs pipeline streams shop console simulation gcc newest dockerfile costs analyzer chaos asan tsan
PARTS      ?= $(long_parts)
.PHONY: test-long asan tsan $(long_parts:%=long-%)
test-long: deps
	+@MAKE='$(MAKE)' $(PYTHON) -B tests/long.py build/long $(PARTS)

long-amazon:
	@AMAZON_CASES=all $(MAKE) test-flavour SUITE=amazon
long-amazon-tools: test-amazon-tools
long-upgrade:      test-upgrade
long-programs:     test-programs
long-console:      test-console
long-pipeline:
	@PIPELINE_RUNS=100 $(MAKE) only FILES=tests/cli/readme.cpp ARGS='-tc="*line for CI*"'
long-streams: all
	@$(PYTHON) -B tests/cli/messages/streams/grid.py $(BUILD)/cmq
long-shop: all deps
	@$(PYTHON) -B tests/amazon/shop/run.py $(BUILD)/cmq bugs
	@$(PYTHON) -B tests/amazon/shop/run.py $(BUILD)/cmq sound --runs 30 --busy
long-simulation:
	@$(MAKE) test-flavour SUITE=simulation HOURS=10
long-gcc:
	@HOURS=1 $(MAKE) test-flavour CXX=g++ BUILD=build/gcc WERROR=1
	@$(MAKE) check-unit-links CXX=g++ BUILD=build/gcc WERROR=1
long-newest:
	+@MAKE='$(MAKE)' third_party/newest.sh build/newest
long-dockerfile:   test-dockerfile
long-costs: all
	@$(MAKE) bench-cost ARGS=--check
	+@$(PYTHON) -B tests/bench/unauthenticated.py $(BUILD)/cmq
long-analyzer:
	@$(MAKE) lint-new LINT_ANALYZE='*' LINT_SECONDS=inf
long-chaos:
	@$(MAKE) chaos CHAOS=100
long-asan:
	@AMAZON_CASES=all $(MAKE) asan SUITE=
long-tsan:
	@$(MAKE) tsan SUITE=

# For newest.sh: checks the sources that use OpenSSL against the headers in $(OPENSSL)/include.
openssl_users := $(if $(OPENSSL),$(shell grep -rlE --include='*.cpp' 'openssl[/.]|<httplib|\b(SSL|X509|EVP|BIO|ERR)_' src cmd tests))
.PHONY: check-openssl
check-openssl: $(openssl_users:%=$(BUILD)/%.openssl)
	$(if $^,,$(error name an installation: make check-openssl OPENSSL=/usr/local))
$(BUILD)/%.openssl: % $(OPENSSL)/include/openssl/opensslv.h $(libraries).test
	@mkdir -p $(@D)
	$(say) check $< against $(OPENSSL)
	$(quiet)$(CXX) -I$(OPENSSL)/include $(CPPFLAGS) -MF $@.d -MT $@ $(library_flags) $(CXXFLAGS) -fsyntax-only $< && touch $@

# Simulated clusters take ten times as long then: one hour of them.
# A race in a process that is killed later is told by its end.
asan tsan: export TSAN_OPTIONS = halt_on_error=1
# These tests start no thread.
tsan: export TEST_EXCLUDE = tests/simulation/* tests/tidy/* tests/unit/broker/* tests/unit/log/* tests/unit/raft/*
# Under TSan no file mostly waits, and with more than one for each core, leases and reports of nodes expire.
tsan: export TEST_JOBS ?= $(shell nproc)
asan tsan:
	HOURS=1 $(MAKE) test-flavour FLAVOUR=$@
