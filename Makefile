# The only build. `make help` lists what it can do.
# `make only` and `make unit` take the build that exists; if both or neither do, the one that compiles faster.
runs_some_tests := $(and $(filter 0,$(MAKELEVEL)),$(filter only unit,$(MAKECMDGOALS)))
built    := $(patsubst build/%/cmq,%,$(wildcard build/quick/cmq build/release/cmq))
FLAVOUR  ?= $(if $(runs_some_tests),$(firstword $(built) quick),release)
PREFIX   ?= /usr/local
BUILD    ?= build/$(FLAVOUR)$(if $(CROSS),-$(CROSS))
# The outermost one says how many jobs; the others share them.
jobs      := $(if $(filter 0,$(MAKELEVEL)),$(shell src/make/jobs.sh))
MAKEFLAGS += $(jobs:%=--jobs=%) --output-sync=target --no-builtin-rules

include src/make/flags.mk

hardened_link := -pie -Wl,-z,relro,-z,now
hardened      := -fPIE -fstack-protector-strong -fstack-clash-protection \
                 $(if $(filter x86_64%,$(machine)),-fcf-protection) $(if $(filter aarch64%,$(machine)),-mbranch-protection=standard)
LINE_TABLES   ?= -g1
flags.release := -O2 $(LINE_TABLES) -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 $(hardened)
flags.optimized = $(flags.release)
flags.debug   := -O0 -g $(hardened)
flags.quick   := -O0
flags.asan    := -O1 -g1 -Wno-maybe-uninitialized -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
# clang reports that RapidJSON adds to a null pointer.
flags.asan    += $(if $(is_clang),-fno-sanitize=pointer-overflow)
flags.tsan    := -O1 -g1 -Wno-maybe-uninitialized -fsanitize=thread -DBOOST_ASIO_DISABLE_FENCED_BLOCK -Wno-tsan

# What ccache needs to know about precompiled headers; and a clone in another folder gets hits, too.
export CCACHE_SLOPPINESS := pch_defines,time_macros
export CCACHE_NOHASHDIR  := 1
# g++ 12 warns of strings that it inlined from a precompiled header, wrongly, and takes joined sources for headers.
flags.gcc   := -Wshadow -Wno-subobject-linkage -Wno-array-bounds -Wno-restrict -Wno-stringop-overflow -Wno-stringop-overread
# Valgrind 3.19 cannot read the DWARF 5 of clang.
flags.clang := -Wno-sign-conversion -Wno-unknown-warning-option -Xclang -fno-pch-timestamp -fdebug-default-version=4
# Newer ones fill pages with false alarms about moved std::variants.
flags.gcc   += $(if $(WERROR),,-Wno-maybe-uninitialized)
# Warnings are errors with WERROR=1, as in CI. A char is signed on every architecture, so that replicas agree.
flags.any := -std=c++20 -fsigned-char -pthread -Wall -Wextra -Wpedantic -Wconversion $(if $(WERROR),-Werror)
CXXFLAGS += $(flags.any) $(if $(is_clang),$(flags.clang),$(flags.gcc)) $(flags.$(FLAVOUR))
include_roots := src/common src/toolkit src/daemon src
CPPFLAGS += $(include_roots:%=-I%) -I. -MMD -MP
# Code that never runs is left out, and mold puts code that rarely runs elsewhere, as GNU ld always does.
LDFLAGS  += -Wl,--gc-sections -Wl,--as-needed $(if $(filter release optimized debug,$(FLAVOUR)),$(hardened_link))
# Relocating the tables of ASan and UBSan would take a quarter of a second at each start.
LDFLAGS  += $(if $(filter asan,$(FLAVOUR)),-no-pie)
link      = $(CXX) $(CXXFLAGS) $(if $(has_mold),-fuse-ld=mold -z keep-text-section-prefix) $(LDFLAGS)

# `make V=1` shows whole commands.
quiet := $(if $(V),,@)
say   := @$(if $(V),:,echo)
define link_all
	$(say) link $@
	$(quiet)$(link) $^ $(LDLIBS) -o $@
endef
# `make try` and `make test` have another default flavour.
unless_chosen_quick := $(if $(filter file,$(origin FLAVOUR)),FLAVOUR=quick)

include src/make/compile.mk

.PHONY: all help deps build-deps soak try run-try demo run-demo demo-cluster run-demo-cluster chaos run-chaos package bench bench-commands bench-cost bench-catch-up bench-shards bench-peers parts install uninstall fmt lint lint-new analyse fuzz clean unit only
.DEFAULT_GOAL := all
all: $(product) $(BUILD)/cmq

help:
	@cat src/make/help.txt

include src/packaging/optimize.mk
$(BUILD)/cmq:      $(SRC) $(MAIN)
# For tests of an upgrade: the same program, but it knows one version of the formats less.
$(BUILD)/cmq_previous: $(BUILD)/tests/previous/newest_format.o $(filter-out %/newest_format.o,$(SRC)) $(MAIN)
$(BUILD)/cmq_static: $(filter-out $(http_client:%.cpp=$(BUILD)/%.o),$(SRC)) $(MAIN) $(static_parts)
$(BUILD)/cmq $(BUILD)/cmq_previous $(BUILD)/cmq_static:
	$(link_all)

# The web console. The folders are prerequisites because their time changes when a file is removed.
console_folders := $(sort $(dir $(wildcard src/daemon/console/* src/daemon/console/*/*)))
console_files   := $(sort $(wildcard $(foreach type,html css js svg,$(console_folders:%=%*.$(type)))))
$(BUILD)/src/daemon/console/files.cpp: src/make/embed.sh $(console_files) $(console_folders)
	@mkdir -p $(@D)
	$(quiet)$< $(console_files) >$@.new && mv $@.new $@

# What `cmq version` prints. A name that has the commit in it makes the object out of date when that changes.
commit := $(if $(wildcard .git),$(shell git -c safe.directory='$(CURDIR)' rev-parse --short=8 HEAD 2>/dev/null))
$(BUILD)/cmd/commit.o: private CPPFLAGS += -DCMQ_COMMIT='"$(commit)"'
$(BUILD)/cmd/commit.o: $(BUILD)/commit-$(commit)
$(BUILD)/commit-$(commit):
	@mkdir -p $(@D) && rm -f $(BUILD)/commit-* && touch $@

# The tools are looked for when make begins: so a second one, after they are installed.
package: package-deps
demo demo-cluster: build-deps
demo demo-cluster chaos:
	@$(MAKE) --no-print-directory run-$@
package:
	@$(MAKE) --no-print-directory run-$(if $(filter-out 0,$(OPTIMIZE)),optimized-)$@
include tests/test.mk
.PHONY: test-console test-console-short run-test-console run-test-console-short
test-console test-console-short: deps
	@$(MAKE) --no-print-directory run-$@
run-test-console run-test-console-short: $(BUILD)/cmq
	+@CMQ_BINARY=$< tests/support/own_network.sh node tests/console/run.mjs $(if $(filter %-short,$@),--short) $(ARGS)
# tests/README.md describes the tests of releases.
.PHONY: test-programs test-upgrade interface manual
test-programs: $(if $(BINARY),,$(BUILD)/cmq)
	+@set -f; $(PYTHON) -B tests/releases/programs.py $(or $(BINARY),$<) $(ARGS)
test-upgrade:
	+@release=$$(tests/releases/build.sh $(RELEASE)) && CMQ_RELEASE_BINARY=$$release $(MAKE) --no-print-directory only \
	    FILES='tests/cluster/upgrade.cpp $(addprefix tests/chaos/,amounts.cpp load.cpp nodes.cpp)' ARGS='-tc="*the last release*"'
# A conda environment with these packages, of about 2 GB. One that exists is used as it is.
AMAZON_TOOLS ?= build/amazon-tools
.PHONY: test-amazon-tools
$(AMAZON_TOOLS)/bin/tofu:
	@command -v micromamba >/dev/null || { echo 'make test-amazon-tools needs micromamba' >&2; exit 1; }
	+@micromamba create -y -p $(abspath $(AMAZON_TOOLS)) --override-channels -c conda-forge \
	    opentofu terraform-provider-aws celery pycurl boto3
# npm compiles the client's addon, with the headers of this Node.js. Those of libuv are in a package of their own.
LAMBDA_TOOLS = $(abspath $(AMAZON_TOOLS))/lambda
LAMBDA_CLIENT = $(LAMBDA_TOOLS)/node_modules/aws-lambda-ric
$(LAMBDA_CLIENT)/rapid-client.node: | $(AMAZON_TOOLS)/bin/tofu
	+@micromamba create -y -p $(LAMBDA_TOOLS) --override-channels -c conda-forge \
	    'nodejs>=22' cmake autoconf automake libtool
	+@PATH="$(LAMBDA_TOOLS)/bin:$$PATH" MAKEFLAGS= npm_config_nodedir=$(LAMBDA_TOOLS) CXXFLAGS='-idirafter $(LAMBDA_TOOLS)/include' \
	    npm install --prefix $(LAMBDA_TOOLS) --no-audit --no-fund aws-lambda-ric@4.0.2
test-amazon-tools: $(BUILD)/cmq $(AMAZON_TOOLS)/bin/tofu $(LAMBDA_CLIENT)/rapid-client.node
	+@PATH="$(LAMBDA_TOOLS)/bin:$$PATH" $< with -- \
	    $(PYTHON) -B tests/amazon/tools/lambda_client.py $< $(LAMBDA_CLIENT)/index.mjs
	+@$< with -- $(abspath $(AMAZON_TOOLS))/bin/python -B tests/amazon/tools/celery_retry.py
	+@PATH="$(abspath $(AMAZON_TOOLS))/bin:$$PATH" python -B tests/manual/follow.py $< man/programs.md Celery
	+@$< with -- $(abspath $(AMAZON_TOOLS))/bin/python -B tests/amazon/tools/terraform.py
interface: $(BUILD)/cmq
	@$(PYTHON) -B tests/releases/interface.py --add $<
manual: $(BUILD)/cmq
	@$(PYTHON) -B tests/manual/generate.py $<
# The estimate is the CPU time in man/install.md, spread over the jobs, but no less than the longest unit takes.
try_minutes = $(or $(word $(or $(jobs),1),8 4 3 3),2)
try:
	+@test -e build/quick/cmq || echo 'Installing what is missing, then building cmq without optimization: about $(try_minutes) minutes.'
	+@third_party/install.sh try
	@$(MAKE) --no-print-directory $(unless_chosen_quick) run-try
run-try: run-demo
	@mkdir -p $(BUILD)/bin && ln -sf ../cmq $(BUILD)/bin/cmq
	@printf '\nTo use this cmq, put it on the PATH:\n\n    export PATH=%s:"$$PATH"\n\n' "$$(cd $(BUILD)/bin && bash -c 'printf %q "$$PWD"')"
run-demo: all
	+@tests/demo/one_node.sh $(BUILD)/cmq
# With "+", make shows their lines as they come, and a password can be typed.
.PHONY: test-deps package-deps npm-deps test-arm64
build-deps:
	+@third_party/install.sh
package-deps:
	+@third_party/install.sh packaging $(CROSS)
test-deps:
	+@third_party/install.sh test
deps:
	+@third_party/install.sh testall
	@$(MAKE) --no-print-directory npm-deps
npm-deps: $(if $(call program,npm),build/npm/installed)
# Not in CI: tests/arm64.sh says what it runs.
test-arm64:
	+@third_party/install.sh arm64
	+@$(MAKE) --no-print-directory all
	+@$(MAKE) --no-print-directory CROSS=arm64 MODULES="base store log" all $(BUILD)-arm64/unit
	+@tests/arm64.sh $(BUILD)/cmq $(BUILD)-arm64
# Compared by content: a checkout that only touches the lock file needs no network.
build/npm/installed: third_party/npm/package-lock.json
	@cmp -s $< $@ || { rm -f $@ && mkdir -p $(@D) && cp $(<D)/package*.json $(@D) && \
	    (cd $(@D) && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error); }
	@cp $< $@
# Clusters under every trouble until HOURS virtual hours are done on all cores, 15 seeds an hour;
# then each planted bug. RAFT seeds of consensus alone beside it.
HOURS ?= 300
RAFT  ?= 20000
soak: $(BUILD)/cmq_test
	HOURS=$(HOURS) JOBS=$(shell nproc) $< --test-case='*keeps its promises through every trouble*'
	SEEDS=$(RAFT) $< --test-suite='simulation/raft' --test-case='*every promise*,*whatever order*'
	SEEDS=500 $< --test-case='*a split survives a crash*,*a fleet that splits twice*'
	SEEDS=100 $< --test-case='*a fleet restores three replicas*,*a fleet that heals*'
	TURN=3 $< --test-case='*rule of consensus*,*rule of a whole cluster*,*is missed*,*planted*,*ends whose state*'
include tests/long.mk
run-demo-cluster: $(BUILD)/cmq
	@tests/demo/three_nodes.sh $<
# The suite `chaos`, of which `make test-all` runs a hundredth.
CHAOS ?= 100
chaos: deps
run-chaos: $(BUILD)/cmq_test $(BUILD)/cmq
	+CHAOS=$(CHAOS) $(for_tests) tests/support/own_network.sh $< --test-suite=chaos
bench: $(BUILD)/cmq
	@tests/bench/nodes.sh $<
# The binary of the packages needs a download from Debian, so a plain run counts it only after `make package`.
bench-cost: $(BUILD)/cmq $(if $(filter --check,$(ARGS))$(wildcard build/sources/httplib.h),$(BUILD)/cmq_static)
	+@$(PYTHON) -B tests/bench/one_send.py build/bench-cost $^ $(filter --check,$(ARGS))
	+@$(PYTHON) -B tests/bench/counts.py $< build/bench-cost $(ARGS)
	+@$(PYTHON) -B tests/bench/copies.py $< $(ARGS)
	+@$(PYTHON) -B tests/bench/wire_bytes.py $< $(filter --check,$(ARGS))
	+@PYTHON='$(PYTHON)' tests/bench/wakeups.sh $< $(filter --check,$(ARGS))
	+@$(PYTHON) -B tests/bench/compaction.py $< $(filter --check,$(ARGS))
	+@$(PYTHON) -B tests/bench/commits.py $< $(filter --check,$(ARGS))
bench-shards: $(BUILD)/cmq
	+@tests/bench/shards.sh $<
bench-catch-up: $(BUILD)/cmq
	@tests/bench/catch_up.sh $<
# With "+", make shows its lines as they come.
bench-peers: $(BUILD)/cmq $(addprefix $(BUILD)/bench/,peer_load sqs_load bare_log) build/peers
	+@tests/bench/peers.sh $^
bench-commands: $(BUILD)/cmq build/peers
	+@$(PYTHON) -B tests/bench/commands.py $^
build/peers: third_party/peers.sh
	+@$<
# What a part costs by itself: `make parts`, then build/release/bench/log_commits DIRECTORY.
parts := $(patsubst tests/bench/%.cpp,$(BUILD)/bench/%,$(wildcard tests/bench/*.cpp))
parts: $(parts)
$(parts): $(BUILD)/bench/%: $(BUILD)/tests/bench/%.o $(SRC)
	@mkdir -p $(@D)
	$(link_all)

clang      = $(or $(new_clang),clang++)
clang_tidy = $(or $(call program,clang-tidy-16),clang-tidy)
formatted := $(shell find src cmd tests -name '*.h' -o -name '*.cpp')
fmt:
	@clang-format -i $(formatted)
# Files that this commit has are exempt from clang-tidy, flake8 and ESLint.
lint_baseline := e75e2e40
# This clang-tidy skips system headers, where Debian's spends most of its time. The package clang-22 has its headers.
.PHONY: lint-deps lint-format lint-shell
lint-deps: $(if $(call program,micromamba),build/clang-22/installed)
build/clang-22/installed:
	+@micromamba create -y -q -p $(abspath $(@D)) --override-channels -c conda-forge clang-tools=22.1.0 clang-22=22.1.0
	@touch $@
# What clang-tidy reads in one go: each large unit, and the test cases that joined.sh gives namespaces of their own.
cases_in   = $(shell grep -rl '^TEST_SUITE' $(1:%=tests/%) | xargs grep -L '^template <>')
lint_units = $(foreach unit,$(units),$(sources.$(unit)):) $(call cases_in,unit simulation): $(call cases_in,api chaos cli cluster)
lint-new: lint-deps $(libraries).cflags
	+@LINT_UNITS='$(lint_units)' $(huge_pages) \
	    $(PYTHON) tests/tidy/lint.py $(lint_baseline) $(filter --gcc-install-dir=%,$(CXX)) -std=c++20 $(CPPFLAGS:-M%=) $(library_flags)
# Also shows the compiler what no test needs, so that it keeps up with the code.
checked := $(patsubst %.cpp,$(BUILD)/%.checked,$(call sources,tests/fuzz tests/bench))
lint: lint-format lint-shell $(BUILD)/tidy $(checked)
	$(BUILD)/tidy
.PHONY: $(checked)
$(checked): $(BUILD)/%.checked: %.cpp $(BUILD)/precompiled/standard.h.gch
	$(say) check $<
	$(quiet)$(CXX) $(CPPFLAGS:-M%=) $(library_flags) $(CXXFLAGS) -include $(basename $(word 2,$^)) -fsyntax-only $<
# Shows that g++ accepts the product, too. In a large unit, a variable may shadow one that it cannot see in its folder.
less_garbage_collection := --param ggc-min-heapsize=1500000
gcc_checked := $(product:.o=.gcc-checked)
.PHONY: lint-gcc $(gcc_checked)
lint-gcc: $(gcc_checked)
$(gcc_checked): $(BUILD)/%.gcc-checked: $(BUILD)/src/daemon/console/files.cpp $(libraries).cflags
	$(say) check $* with g++
	$(quiet)$(huge_pages) g++ $(CPPFLAGS:-M%=) $(library_flags) $(flags.any) $(flags.gcc) -Wno-shadow -fsyntax-only \
	    $(less_garbage_collection) $(if $(filter $*.cpp,$(alone)),,$(BUILD)/)$*.cpp
lint-format:
	@clang-format --dry-run -Werror $(formatted)
lint-shell:
	@shellcheck -x -P SCRIPTDIR -S warning .ci/run completions/cmq.bash $(shell find src tests third_party -name '*.sh' -o -name cmq-start)
$(BUILD)/tidy: $(BUILD)/tests/main.o $(call tests_in,tidy)
	$(say) link $@
	$(quiet)$(link) $^ -o $@
analyse: $(libraries).cflags
	printf '%s\n' $(call sources,src cmd) | xargs -P $(shell nproc) -n 4 sh -c \
	    '$(clang_tidy) --quiet "$$@" -- -std=c++20 $(CPPFLAGS:-M%=) $(library_flags)' sh

# clang's libFuzzer; a target needs the pure modules and the request parser only.
RUNS ?= 100000
fuzzed := $(call sources,src/common/base src/common/api src/common/wire src/daemon/broker src/daemon/auth src/daemon/protocol src/daemon/amazon src/daemon/raft src/common/schedule) src/common/net/serve/http_parser.cpp src/daemon/engine/core/entry.cpp src/daemon/engine/core/bulk.cpp src/daemon/cluster/join/join_json.cpp src/daemon/cluster/route/call_codec.cpp src/daemon/cluster/shards/surroundings.cpp src/toolkit/client/answer.cpp src/toolkit/client/endpoint.cpp src/load/wire.cpp
FUZZ   := $(patsubst tests/fuzz/%.cpp,build/fuzz/%,$(wildcard tests/fuzz/*.cpp))
# RapidJSON adds 0 to a null pointer when it begins.
build/fuzz/%.o: %.cpp | $(libraries).cflags
	@mkdir -p $(@D)
	$(say) compile $< for fuzzing
	$(quiet)$(clang) $(CPPFLAGS) $(library_flags) -std=c++20 -O1 -g -fsanitize=fuzzer-no-link,address,undefined \
	    -fno-sanitize=pointer-overflow -fno-sanitize-recover=all -c $< -o $@
$(FUZZ): build/fuzz/%: build/fuzz/tests/fuzz/%.o $(fuzzed:%.cpp=build/fuzz/%.o)
	$(say) link $@
	$(quiet)$(clang) -fsanitize=fuzzer,address,undefined $^ $(LDLIBS) -o $@
fuzz: $(FUZZ)
	for target in $^; do $$target -runs=$(RUNS) -max_len=4096 -seed=1 \
	    -artifact_prefix=build/fuzz/ || exit 1; done

# Spaces are escaped rather than quoted, so that the shell still expands PREFIX=~/.local.
space       := $() $()
destination  = $(subst $(space),\$(space),$(DESTDIR)$(PREFIX))
# What root builds here under sudo is given back to the owner of the checkout.
.PHONY: run-install
install:
	+@trap '[ "$$(id -u)" != 0 ] || [ -O . ] || [ ! -d build ] || chown -Rh --from=0 --reference=. build' EXIT; \
	    command -v go-md2man >/dev/null || { \
	        echo 'make install: the manual needs go-md2man; install the package go-md2man, or run make build-deps' >&2; exit 1; }; \
	    $(MAKE) --no-print-directory run-install
run-install: all
	install -Dm755 --strip --strip-program=$(STRIP) $(BUILD)/cmq $(destination)/bin/cmq
	src/make/man_pages.sh $(destination)/share/man
	install -Dm644 -t $(destination)/share/doc/cmq README.md
	install -Dm644 -t $(destination)/share/doc/cmq/man man/*.md man/*.png $(wildcard man/*.svg)
	install -Dm644 man/output.schema.json $(destination)/share/cmq/output.schema.json
	install -Dm644 completions/cmq.bash $(destination)/share/bash-completion/completions/cmq
	install -Dm644 completions/_cmq     $(destination)/share/zsh/site-functions/_cmq
	install -Dm644 completions/cmq.fish $(destination)/share/fish/vendor_completions.d/cmq.fish
uninstall:
	rm -f $(destination)/bin/cmq $(destination)/share/man/man1/cmq*.1 $(destination)/share/man/man5/cmq*.5 $(destination)/share/man/man7/cmq*.7
	rm -f $(destination)/share/cmq/output.schema.json
	rm -rf $(destination)/share/doc/cmq
	rm -f $(destination)/share/bash-completion/completions/cmq
	rm -f $(destination)/share/zsh/site-functions/_cmq $(destination)/share/fish/vendor_completions.d/cmq.fish

include src/packaging/package.mk

clean:
	rm -rf build

# `make try` has not installed what tests need.
$(libraries).test: | $(if $(runs_some_tests),$(if $(wildcard $(libraries).test),,test-deps))
# Only the unit tests of some modules: `make unit MODULES="base broker"`. Unless the product is built in large units, only
# the modules that modules.txt allows them are compiled and linked.
allowed_to = $(if $(large),$(SRC),$(call under,$(call folders_of,$(shell tests/tidy/allowed.sh $(1))),$(SRC)))
unit_parts = $(allowed_to) $(call tests_in,$(1:%=unit/%) support) $(BUILD)/tests/main.o
$(BUILD)/unit: $(if $(MODULES),$(call unit_parts,$(MODULES)))
	$(if $(MODULES),,$(error name the modules: make unit MODULES="base broker"))
	$(link_all)
unit: $(BUILD)/unit
	+$(RUNNER) $< $(ARGS)
# Shows that each module's unit tests link in that way.
unit_links := $(patsubst tests/unit/%,$(BUILD)/unit-%,$(wildcard tests/unit/*))
.PHONY: $(BUILD)/unit check-unit-links
check-unit-links: $(unit_links)
$(unit_links): $(BUILD)/unit-%: $(BUILD)/cmq_test tests/tidy/modules.txt
	$(quiet)$(link) $(call unit_parts,$*) $(LDLIBS) -o $@ && : >$@
# Only some test files: `make only FILES=tests/cli/messages/expect.cpp`. Their helpers are found, unless FILES names some.
helpers := $(if $(FILES),$(if $(shell grep -L '^TEST_SUITE' $(FILES)),,$(call helpers_in,$(shell src/make/test_folders.sh $(FILES)))))
only: $(if $(FILES),$(SRC) $(call tests_in,support) $(helpers) $(single) | $(BUILD)/cmq)
	$(if $(FILES),,$(error name the test files: make only FILES=tests/cli/messages/expect.cpp))
	$(say) link $(BUILD)/only
	$(quiet)$(link) $^ $(LDLIBS) -o $(BUILD)/only
	+$(for_tests) $(RUNNER) $(BUILD)/only $(ARGS)

-include $(shell find $(BUILD) build/fuzz -name '*.d' 2>/dev/null)
