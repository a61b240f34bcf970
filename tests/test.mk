# The programs that test and lint, and how they are started. tests/README.md says what they check.
brokers     := $(BUILD)/cmq $(BUILD)/cmq_previous
for_tests   := CMQ_BINARY=$(BUILD)/cmq CMQ_PREVIOUS_BINARY=$(BUILD)/cmq_previous CMQ_TEST_OPTIMIZED=$(if $(filter -O0,$(cold_flags)),0,1)
own_network := tests/support/own_network.sh
pytest       = $(PYTHON) -B -m pytest -q
run_tests    = $(for_tests) $(PYTHON) -B tests/run.py $(SUITE:%=--suite %)
# The files that only `make test-long` has time for.
exhaustive_files = tests/simulation/*_planted.cpp tests/simulation/every_call.cpp tests/simulation/raft_orders.cpp

# `make test` has two programs, so that the tests of one run while the next is compiled. Those that mostly wait begin.
# With SUITE it has one, with the cases of that folder; or of the folder above, as for simulation/raft.
stages := $(addprefix $(BUILD)/test-,$(if $(SUITE),suite,commands units))
suite_folder := $(firstword $(wildcard $(addprefix tests/,$(patsubst %/,%,$(SUITE) $(dir $(SUITE)) .))))
# Finding the helpers takes a second, so only the make that run.py starts for a program does it.
ifneq ($(filter $(stages),$(MAKECMDGOALS)),)
listed_units := $(call under,tests/unit,$(listed_cases))
$(BUILD)/test-commands: $(filter-out $(listed_units),$(listed_cases)) $(call helpers_of,$(filter-out tests/unit/%,$(filter %.cpp,$(listed))))
$(BUILD)/test-units:    $(listed_units) $(call helpers_of,$(filter tests/unit/%.cpp,$(listed)))
$(BUILD)/test-suite:    $(if $(SUITE),$(call under,$(suite_folder:%/.=%),$(TESTS)) $(call helpers_of,$(call sources,$(suite_folder))))
endif
$(stages): $(SRC) $(call tests_in,support) $(BUILD)/tests/main.o
	$(link_all)
# All tests in one program; and those that `make test` leaves out, unoptimized, with this flavour of the product.
$(BUILD)/cmq_test: $(SRC) $(computing) $(cases)
	$(link_all)
$(BUILD)/test-rest: $(SRC) $(patsubst $(BUILD)/%,build/quick/%,$(filter-out $(listed_cases),$(call helpers_in,simulation) $(computing) $(cases)))
	$(link_all)
$(BUILD)/test-objects: $(filter-out $(listed_cases),$(TESTS))

# The unit tests of MODULES. Unless the product is built in large units, only the modules that modules.txt allows them
# are compiled and linked.
allowed_to = $(if $(large),$(SRC),$(call under,$(call folders_of,$(shell tests/tidy/allowed.sh $(1))),$(SRC)))
unit_parts = $(allowed_to) $(call tests_in,$(1:%=unit/%) support) $(BUILD)/tests/main.o
$(BUILD)/unit: $(if $(MODULES),$(call unit_parts,$(MODULES)))
	$(if $(MODULES),,$(error name the modules: make unit MODULES="base broker"))
	$(link_all)

lint_flags = -std=c++20 $(CPPFLAGS:-M%=) $(library_flags)
$(BUILD)/tidy: $(BUILD)/tests/main.o $(call tests_in,tidy)
	$(say) link $@
	$(quiet)$(link) $^ -o $@
$(BUILD)/style.checked:
	@tests/tidy/style.sh
# Shows the compiler what no test needs, so that it keeps up with the code.
checked := $(patsubst %.cpp,$(BUILD)/%.checked,$(call sources,tests/fuzz tests/bench))
$(checked): $(BUILD)/%.checked: %.cpp $(BUILD)/precompiled/standard.h.gch
	$(say) check $<
	$(quiet)$(CXX) $(CPPFLAGS:-M%=) $(library_flags) $(CXXFLAGS) -include $(basename $(word 2,$^)) -fsyntax-only $<
# Shows that g++ accepts the product, too. In a large unit, a variable may shadow one that it cannot see in its folder.
less_garbage_collection := --param ggc-min-heapsize=1500000
gcc_checked := $(product:.o=.gcc-checked)
$(gcc_checked): $(BUILD)/%.gcc-checked: $(BUILD)/src/daemon/console/files.cpp $(libraries).cflags
	$(say) check $* with g++
	$(quiet)$(huge_pages) g++ $(CPPFLAGS:-M%=) $(library_flags) $(flags.any) $(flags.gcc) -Wno-shadow -fsyntax-only \
	    $(less_garbage_collection) $(if $(filter $*.cpp,$(alone)),,$(BUILD)/)$*.cpp
.PHONY: $(BUILD)/unit $(BUILD)/test-suite $(BUILD)/test-objects $(BUILD)/style.checked $(checked) $(gcc_checked)
