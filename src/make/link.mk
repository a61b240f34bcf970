# How objects become the product.
define link_all
	$(say) link $@
	$(quiet)$(link) $^ $(LDLIBS) -o $@
endef

# `make package OPTIMIZE=1` builds the modules on a message's path twice, first for src/packaging/record_profile.sh.
ifeq ($(FLAVOUR),optimized)
profiled := $(call under,$(call folders_of,api auth base broker cluster engine log net protocol raft server store wire),$(SRC))
# `make install` runs as part of the second build, so that one is the default.
profile := use
profile_flags.record := -fprofile-generate -fprofile-update=atomic
profile_flags.use    := -fprofile-use -fprofile-correction -Wno-missing-profile -flto=auto
$(profiled) $(addprefix $(BUILD)/,cmq cmq_static cmq_test cmq_previous): private CXXFLAGS += $(profile_flags.$(profile))
$(profiled): private CCACHE :=
# Of an inline function the linker takes the first copy, which must be one with a profile.
$(BUILD)/cmq $(BUILD)/cmq_static: $(profiled)
endif

$(BUILD)/cmq: $(SRC) $(MAIN)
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

-include $(shell find $(BUILD) build/fuzz -name '*.d' 2>/dev/null)
