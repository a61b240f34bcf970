# `make package OPTIMIZE=1`: link-time and profile-guided optimization, with g++. The modules on a message's path are
# built twice, first to record a profile. Both builds use one folder, because g++ identifies functions by its name.
# Afterwards, `make test-flavour FLAVOUR=optimized` runs the tests on those objects, linked with the system's libraries.
profiled_modules := api auth base broker cluster engine log net protocol raft server store wire
profiled := $(call under,$(call folders_of,$(profiled_modules)),$(SRC))

ifeq ($(FLAVOUR),optimized)
# `make install` runs as part of the second build, so that one is the default.
profile := use
profile_flags.record := -fprofile-generate -fprofile-update=atomic
profile_flags.use    := -fprofile-use -fprofile-correction -Wno-missing-profile -flto=auto
$(profiled) $(addprefix $(BUILD)/,cmq cmq_static cmq_test cmq_previous): private CXXFLAGS += $(profile_flags.$(profile))
$(profiled): private CCACHE :=
# Of an inline function the linker takes the first copy, which must be one with a profile.
$(BUILD)/cmq $(BUILD)/cmq_static: $(profiled)
endif

.PHONY: run-optimized-package record-profile
run-optimized-package:
	$(if $(CROSS),$(error OPTIMIZE=1 needs g++ for this machine's architecture))
	@$(MAKE) --no-print-directory FLAVOUR=optimized profile=record record-profile
	@$(MAKE) --no-print-directory FLAVOUR=optimized run-package

record-profile:
	$(if $(is_clang),$(error OPTIMIZE=1 needs g++))
	@rm -f $(profiled) $(profiled:.o=.gcda)
	@$(MAKE) --no-print-directory all
	+@tests/bench/training.sh $(BUILD)/cmq
	@rm $(profiled)
