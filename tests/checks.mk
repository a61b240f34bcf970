# The checks and benchmarks that are not for every day. `make help` says what each does.
.PHONY: test-long test-programs test-upgrade test-amazon-tools test-package test-chart test-dockerfile test-arm64 asan tsan \
        soak analyse check-openssl check-unit-links fuzz bench bench-shards bench-catch-up bench-cost bench-commands bench-peers
test-long: deps
	+@$(PYTHON) -B tests/long.py tests/long.txt build/long $(PARTS)
long-%:
	@$(MAKE) test-long PARTS=$*
test-programs: deps
	+@$(MAKE) only FILES='$(addprefix tests/cli/,examples_folder.cpp help_examples.cpp manual_transcripts.cpp readme.cpp)' \
	    RUNNER='$(own_network) $(PYTHON) -B tests/releases/examples.py'
test-upgrade:
	+@release=$$(tests/releases/build.sh) && CMQ_RELEASE_BINARY=$$release $(MAKE) only \
	    FILES='tests/cluster/upgrade.cpp $(addprefix tests/chaos/,amounts.cpp load.cpp nodes.cpp)' ARGS='-tc="*the last release*"'
AMAZON_TOOLS ?= build/amazon-tools
test-amazon-tools: $(BUILD)/cmq
	+@tests/amazon/tools/install.sh $(abspath $(AMAZON_TOOLS))
	+@AMAZON_TOOLS=$(abspath $(AMAZON_TOOLS)) CMQ_BINARY=$< $(pytest) tests/amazon/tools $(ARGS)
test-chart: $(BUILD)/cmq
test-package test-chart test-dockerfile:
	+@CMQ_BINARY=$(BUILD)/cmq tests/package/run.sh $(@:test-%=%) $(ARGS)
test-arm64:
	+@third_party/install.sh arm64
	+@$(MAKE) all
	+@$(MAKE) CROSS=arm64 MODULES="base store log" all $(BUILD)-arm64/unit
	+@tests/arm64.sh $(BUILD)/cmq $(BUILD)-arm64
asan tsan: deps
	+@tests/sanitize.sh $@
soak: $(BUILD)/cmq_test
	tests/simulation/soak.sh $<
analyse: $(libraries).cflags
	@tests/tidy/analyse.sh $(lint_flags)
check-openssl: $(libraries).test
	@third_party/check_openssl.sh '$(OPENSSL)' $(CXX) -I$(OPENSSL)/include $(CPPFLAGS:-M%=) $(library_flags) $(CXXFLAGS)

# Shows that each module's unit tests link with only the modules that they are allowed.
unit_links := $(patsubst tests/unit/%,$(BUILD)/unit-%,$(wildcard tests/unit/*))
check-unit-links: $(unit_links)
$(unit_links): $(BUILD)/unit-%: $(BUILD)/cmq_test tests/tidy/modules.txt
	$(quiet)$(link) $(call unit_parts,$*) $(LDLIBS) -o $@ && : >$@

# clang's libFuzzer; a target needs the pure modules and the request parser only.
clang    = $(or $(new_clang),clang++)
fuzzed  := $(call sources,$(call folders_of,base api wire broker auth protocol amazon raft schedule net/serve/http_parser.cpp \
           engine/core/entry.cpp engine/core/bulk.cpp cluster/join/join_json.cpp cluster/route/call_codec.cpp \
           cluster/shards/surroundings.cpp client/answer.cpp client/endpoint.cpp load/wire.cpp))
fuzzers := $(patsubst tests/fuzz/%.cpp,build/fuzz/%,$(wildcard tests/fuzz/*.cpp))
fuzz: $(fuzzers)
	tests/fuzz/run.sh $^
$(fuzzers): build/fuzz/%: build/fuzz/tests/fuzz/%.o $(fuzzed:%.cpp=build/fuzz/%.o)
	$(say) link $@
	$(quiet)$(clang) -fsanitize=fuzzer,address,undefined $^ $(LDLIBS) -o $@
# RapidJSON adds 0 to a null pointer when it begins.
build/fuzz/%.o: %.cpp | $(libraries).cflags
	@mkdir -p $(@D)
	$(say) compile $< for fuzzing
	$(quiet)$(clang) $(CPPFLAGS) $(library_flags) -std=c++20 -O1 -g -fsanitize=fuzzer-no-link,address,undefined \
	    -fno-sanitize=pointer-overflow -fno-sanitize-recover=all -c $< -o $@

bench: $(BUILD)/cmq
	@tests/bench/nodes.sh $<
bench-shards: $(BUILD)/cmq
	+@tests/bench/shards.sh $<
bench-catch-up: $(BUILD)/cmq
	@tests/bench/catch_up.sh $<
# The binary of the packages needs a download from Debian, so a plain run counts it only after `make package`.
bench-cost: $(BUILD)/cmq $(if $(filter --check,$(ARGS))$(wildcard build/sources/httplib.h),$(BUILD)/cmq_static)
	+@tests/bench/all_counts.sh '$^' $(ARGS)
bench-commands: $(BUILD)/cmq build/peers
	+@$(PYTHON) -B tests/bench/commands.py $^ --build 'FLAVOUR=$(FLAVOUR), $(notdir $(lastword $(CXX)))'
	+@$(PYTHON) -B tests/bench/paths.py $<
	+@$(PYTHON) -B tests/bench/growth.py $<
peer_programs := $(addprefix $(BUILD)/bench/,peer_load sqs_load bare_log)
bench-peers: $(BUILD)/cmq $(peer_programs) build/peers
	+@tests/bench/peers.sh $^
build/peers: third_party/peers.sh
	+@$<
$(peer_programs): $(BUILD)/bench/%: $(BUILD)/tests/bench/%.o $(SRC)
	@mkdir -p $(@D)
	$(link_all)
