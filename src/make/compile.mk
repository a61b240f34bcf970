# How sources become objects. They are joined (joined.sh) into a few large units, or into one for each folder, which
# begins with a precompiled header.

sources = $(shell find $(1) -name '*.cpp' 2>/dev/null)
# $(call joined,SOURCES[,OPTIONS])
joined  = $(patsubst %.cpp,%.o,$(shell src/make/joined.sh $(2) $(BUILD) $(sort $(1))))
# $(call under,FOLDERS,OBJECTS)
under   = $(filter $(1:%=$(BUILD)/%/%),$(2))
# $(call folders_of,MODULES)
folders_of = $(wildcard $(foreach module,$(1),$(include_roots:%=%/$(module))))

# The large units, the longest first. A source belongs to the first one that names its folder, or a folder above it.
units            := commands node engine broker toolkit protocol base
folders.commands := cmd $(call folders_of,config match launch recovery schedule)
folders.node     := $(call folders_of,node broker/repair $(addprefix cluster/,join shards) $(addprefix engine/,members repair split))
folders.engine   := $(call folders_of,engine cluster server push)
folders.broker   := $(call folders_of,broker auth)
folders.toolkit  := $(call folders_of,cli flow expect client load check diagnosis)
folders.protocol := $(call folders_of,protocol amazon wire api)
folders.base     := src
# These are compiled alone. Tests of upgrades replace the first, the static binary the second, and the test programs have
# their own main(). The commit changes all the time, and the parser has CLI11.
alone := src/common/api/newest_format.cpp $(http_client) cmd/main.cpp cmd/commit.cpp src/toolkit/cli/parser.cpp
# DEBUG=SOURCES compiles those, and the test files of `make only`, alone and for a debugger.
debugged  := $(if $(filter command,$(origin DEBUG)),$(sort $(DEBUG:./%=%) $(FILES)))
$(foreach file,$(debugged),$(if $(wildcard $(filter src/%.cpp cmd/%.cpp $(FILES),$(file))),, \
    $(error DEBUG takes .cpp files of src/ and cmd/, and "$(file)" is not one)))
alone     += $(filter-out $(alone) $(FILES),$(debugged))
objects_of = $(foreach file,$(1),$(BUILD)/$(file:.cpp=)$(if $(filter $(file),$(debugged)),.debug).o)

# Large units make a first build short, and folders a rebuild. So with `auto`, a large unit is compiled by folder from
# the first edit that concerns it on. Without a whole build, the unit tests of single modules need folders, too.
needs_folders := $(if $(wildcard $(BUILD)/cmq),,$(MODULES))$(filter check-unit-links,$(MAKECMDGOALS))
UNITS ?= $(if $(and $(is_clang),$(filter release quick tsan,$(FLAVOUR)),$(if $(needs_folders),,all)),auto,folders)
$(if $(filter auto large folders,$(UNITS)),,$(error UNITS is "$(UNITS)"; it must be auto, large or folders))
is_edited = $(shell src/make/is_edited.sh $(BUILD)/units/$(1) $(sources.$(1)))
is_large  = $(or $(filter large,$(UNITS)),$(if $(is_edited),,$(filter auto,$(UNITS))))
define unit_rules
sources.$(1) := $$(filter $(folders.$(1):%=%/%),$$(unclaimed))
unclaimed    := $$(filter-out $$(sources.$(1)),$$(unclaimed))
objects.$(1) := $$(call joined,$$(sources.$(1)),$$(if $$(call is_large,$(1)),--unit units/$(1)))
endef
unclaimed := $(filter-out $(alone) src/make/%,$(call sources,src cmd))
$(foreach unit,$(units),$(eval $(call unit_rules,$(unit))))
product := $(foreach unit,$(units),$(objects.$(unit))) $(call objects_of,$(alone)) $(BUILD)/src/daemon/console/files.o
large   := $(call under,units,$(product))

# These units spend little time on a message, or none. Optimized for size, they compile up to twice as fast.
cold       := $(objects.node) $(objects.commands) $(call objects_of,cmd/commit.cpp)
for_size   := $(if $(filter release optimized,$(FLAVOUR)),-Os)
cold_flags := $(or $(for_size),-O0)
# Of an inline function the linker takes the first copy, so the fastest ones come first.
MAIN := $(call objects_of,cmd/main.cpp)
SRC  := $(filter-out $(cold) $(MAIN),$(product)) $(cold)

# The files that `make test` runs. Their cases have objects of their own, so that it compiles no other cases.
test_list   := tests/$(if $(filter tsan,$(FLAVOUR)),tsan,first).txt
patterns    := $(shell sed 's/\#.*//' $(test_list))
whole_files := $(filter-out $(wildcard $(patsubst !%,%,$(filter !%,$(patterns)))),$(wildcard $(patterns)))
some_cases  := $(foreach pattern,$(patterns),$(if $(findstring ::,$(pattern)),$(pattern)))
listed      := $(sort $(whole_files) $(filter tests/%,$(subst ::, ,$(some_cases))))
test_folders := $(filter-out tests/fuzz tests/bench tests/previous tests/main.cpp,$(wildcard tests/*))
TESTS   := $(BUILD)/tests/main.o $(call joined,$(call sources,$(test_folders)),--listed '$(listed)')
listed_cases := $(foreach object,$(TESTS),$(if $(filter cases_listed%,$(notdir $(object))),$(object)))
tests_in = $(call under,$(1:%=tests/%),$(TESTS))
# The objects of these folders that have no cases.
helpers_in = $(foreach object,$(tests_in),$(if $(filter cases%,$(notdir $(object))),,$(object)))
# The helpers that these test files need, besides those of tests/support.
helpers_of = $(call helpers_in,$(shell src/make/test_folders.sh $(1)))
single  := $(BUILD)/tests/main.o $(call objects_of,$(FILES))
programs := $(patsubst %.cpp,$(BUILD)/%.o,$(call sources,tests/bench tests/previous) src/make/arc4random.cpp)

# Most tests take longer to compile than to run, so only those that compute a lot are optimized. That includes the
# simulator of the quick flavour, which `make test-rest` links with the optimized product.
is_quick  := $(filter quick,$(FLAVOUR))
computing := $(call tests_in,support tidy) $(if $(is_quick),$(call helpers_in,simulation),$(call tests_in,simulation unit/broker))
cases     := $(filter-out $(computing),$(TESTS))
case_flags := -O0 -U_FORTIFY_SOURCE

# $(call precompile,NAME,HEADERS,FLAGS,OBJECTS): those of OBJECTS that no earlier call took get these flags, and begin
# with src/make/precompiled.h and HEADERS. A source still includes what it uses: the linters compile without them.
precompile = $(eval $(call precompile_rules,$(BUILD)/precompiled/$(1).h,$(2),$(3),$(filter-out $(taken),$(4))))
define precompile_rules
taken += $(4)
$(4): $(1).gch
$(4): private precompiled := $(1)
$(4) $(1).gch: private CXXFLAGS += $(3)
$(1).gch: private headers := $(2)
$(1).gch: $(libraries).cflags $(if $(filter tests/%,$(2)),| $(libraries).test)
endef
# A header that only one or two objects would use is not worth precompiling.
taken := $(large) $(call objects_of,$(debugged)) $(if $(large),$(alone:%.cpp=$(BUILD)/%.o) $(BUILD)/src/daemon/console/files.o $(call under,tests/previous src/make,$(programs)))
$(taken): $(libraries).cflags src/make/compile.mk
$(filter $(cold) $(MAIN),$(taken)): private CXXFLAGS += $(cold_flags)
$(call precompile,commands,nlohmann/json.hpp cli/cli.h cli/print.h,$(cold_flags),$(call under,$(folders.commands),$(product)))
$(call precompile,node,engine/core/context.h,$(cold_flags),$(objects.node))
$(call precompile,engine,engine/core/context.h,,$(objects.engine))
$(call precompile,broker,broker/state.h,,$(call under,src/daemon/broker src/daemon/auth src/daemon/protocol src/daemon/amazon,$(product)))
$(call precompile,net,net/loops_parts.h boost/asio/ip/tcp.hpp boost/asio/steady_timer.hpp,,$(call under,src/common/net,$(product)))
$(call precompile,standard,,,$(product) $(programs))
$(call precompile,computing,tests/precompiled.h,$(if $(is_quick),-O1,$(for_size)),$(computing))
$(call precompile,server_cases,tests/precompiled.h engine/core/context.h,$(case_flags),$(call tests_in,$(addprefix unit/,cluster engine node push server)))
$(call precompile,cases,tests/precompiled.h,$(case_flags),$(sort $(cases) $(single)))

# A compiler touches a gigabyte at random, which is faster in huge pages, and frees many small blocks.
huge_pages := GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=10000:glibc.malloc.top_pad=33554432
compiler_command = $(huge_pages) $(CCACHE) $(CXX)
# What clang precompiles has the absolute paths of its headers, so another checkout must not get it from the cache.
$(BUILD)/precompiled/%.h.gch: private CCACHE := $(if $(is_clang),,$(CCACHE))
# Without -c, a clang whose configuration has options for the linker, as conda-forge's has, also tries to link.
$(BUILD)/precompiled/%.h.gch: src/make/compile.mk
	@mkdir -p $(@D)
	$(say) precompile headers: $*
	$(quiet)printf '#include "%s"\n' src/make/precompiled.h $(headers) >$(basename $@)
	$(quiet)$(compiler_command) $(CPPFLAGS) $(library_flags) $(CXXFLAGS) $(if $(is_clang),-fpch-instantiate-templates) \
	    -x c++-header -c $(basename $@) -o $@

# g++ 12 sees uninitialised parts of moved-from std::variants and of empty std::optionals that are not there.
$(foreach folder,$(folders.commands) $(call folders_of,cli flow expect),$(BUILD)/$(folder)/%.o): private CXXFLAGS += -Wno-maybe-uninitialized
# tl::expected 1.3 warns of each reply that a test's set-up does not read.
$(BUILD)/tests/unit/%.o: private CXXFLAGS += $(if $(WERROR),,-Wno-unused-value -Wno-unused-result)
# The unit tests of a module leave out those helpers that need other modules.
$(call tests_in,support): private CXXFLAGS += -ffunction-sections -fdata-sections

# A first build says how far it is; with "+", as each compiler starts. In `compile`, that sign would also hold for the
# compiler, and `make -n` would run it.
total := $(if $(wildcard $(BUILD)/cmq)$(MODULES),,$(words $(product)))
count  = $(if $(and $(total),$(filter $@,$(product))),$(eval compiled += x)[$(words $(compiled)) of $(total)] )
announce = +$(say) "$(count)compile $<"
define compile
	@mkdir -p $(@D)
	$(quiet)$(compiler_command) $(CPPFLAGS) $(library_flags) $(CXXFLAGS) $(precompiled:%=-fpch-preprocess -include %) -c $< -o $@
endef
$(BUILD)/%.debug.o: private CXXFLAGS += $(case_flags) -g $(if $(is_clang),-fstandalone-debug)
$(BUILD)/%.debug.o: %.cpp
	$(announce)
	$(compile)
$(BUILD)/%.o: %.cpp
	$(announce)
	$(compile)
$(BUILD)/%.o: $(BUILD)/%.cpp
	$(announce)
	$(compile)
