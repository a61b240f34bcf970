# The compiler, the libraries and the flags. The first two are the system's, or conda-forge's from build/conda.
# CROSS=arm64 builds with Debian's cross compiler, against Debian's libraries as fetch.sh unpacks them.
conda := $(if $(CROSS),,$(patsubst %/conda-meta,%,$(wildcard $(CURDIR)/build/conda/conda-meta)))
ifdef conda
export PATH := $(conda)/bin:$(PATH)
PKG_CONFIG := env PKG_CONFIG_PATH= PKG_CONFIG_LIBDIR=$(conda)/lib/pkgconfig:$(conda)/share/pkgconfig $(conda)/bin/pkgconf
CPPFLAGS   += -isystem $(conda)/include
LDFLAGS    += -L$(conda)/lib -Wl,-rpath,$(conda)/lib
endif
ifdef CROSS
triplet    := $(or $(if $(filter arm64,$(CROSS)),aarch64-linux-gnu),$(error CROSS must be arm64))
sysroot    := $(CURDIR)/build/sysroot-arm64
PKG_CONFIG := env PKG_CONFIG_PATH= PKG_CONFIG_SYSROOT_DIR=$(sysroot) PKG_CONFIG_LIBDIR=$(sysroot)/usr/lib/$(triplet)/pkgconfig \
              PKG_CONFIG_SYSTEM_INCLUDE_PATH=/usr/include:$(sysroot)/usr/include pkgconf
CPPFLAGS   += --sysroot=$(sysroot)
LDFLAGS    += --sysroot=$(sysroot) -Wl,-rpath-link,$(sysroot)/usr/lib/$(triplet)
endif
# make does not pass its PATH to $(shell).
program = $(firstword $(if $(conda),$(wildcard $(conda)/bin/$(1))) $(shell command -v $(1)))
# clang 16 or newer, which compiles in half the time. ASan, profiles and cross builds are set up for g++.
new_clang = $(shell SANITIZER=$(if $(filter tsan,$(FLAVOUR)),thread) src/make/compiler.sh \
    $(if $(conda),$(conda)/bin/clang++,clang++ $$(seq -f clang++-%g 16 30)))
ifneq ($(filter default undefined,$(origin CXX))$(if $(filter environment,$(origin CXX)),$(conda)$(CROSS)),)
CXX := $(or $(if $(CROSS),,$(if $(filter release quick tsan,$(FLAVOUR)),$(new_clang))),$(if $(conda),$(conda)/bin/)$(if $(CROSS),$(triplet)-)g++)
endif
STRIP      ?= $(or $(call program,$(if $(CROSS),$(triplet)-)strip),$(shell $(CXX) -print-prog-name=strip))
CCACHE     ?= $(call program,ccache)
PKG_CONFIG ?= pkg-config
# Debian's modules are for Debian's Python, which may not be the first on the PATH.
PYTHON     ?= $(firstword $(wildcard $(if $(conda),$(conda)/bin/python3) /usr/bin/python3) python3)
# Tests compile small libraries in C, and `make test` installs no gcc.
CC         := $(if $(findstring clang++,$(CXX)),$(subst clang++,clang,$(filter-out --gcc-install-dir=%,$(CXX))),$(if $(conda),$(conda)/bin/gcc,$(CC)))
export PKG_CONFIG PYTHON CC

compiler := $(shell $(CXX) --version 2>/dev/null | head -n 1)
machine  := $(shell $(CXX) -dumpmachine 2>/dev/null)
is_clang := $(findstring clang,$(compiler))
# conda-forge's libstdc++ is configured for a glibc before 2.30. It would time waits by the wall clock, which can jump.
steady_waits := $(if $(conda),$(shell $(CXX) -E -include pthread.h -x c++ /dev/null 2>/dev/null | grep -o pthread_cond_clockwait))
CPPFLAGS += $(if $(steady_waits),-D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
# Whether mold is installed and can link for this compiler: 2.40 cannot for g++ 16. For use in a recipe.
has_mold  = $(shell echo 'int main() {}' | $(CXX) -fuse-ld=mold -x c++ - -o $@.probe 2>/dev/null && rm $@.probe && echo yes)

# The flags for the libraries are looked up once for each compiler and flavour. Everything depends on them.
libraries := $(BUILD)/libraries/$(firstword $(shell echo '$(compiler) $(conda) $(FLAVOUR)' | cat - third_party/libraries.txt | cksum))
library_flags = $(shell cat $(libraries).cflags)
# The loader searches the libraries in this order, so those that define most of the symbols come first.
LDLIBS += $(archives) -lcrypto -lstdc++ -lsqlite3 $(shell cat $(libraries).libs)
# Each shared library slows the start of a command (D17). --as-needed drops those that an archive has replaced.
$(BUILD)/cmq: private archives = $(if $(filter asan tsan,$(FLAVOUR)),,$(shell PKG_CONFIG='$(PKG_CONFIG)' \
    third_party/libraries.sh --archives $(CXX) $(LDFLAGS)))
$(libraries).cflags: | $(sysroot)
	@flags=$$(third_party/libraries.sh --cflags build $(CXX) $(CPPFLAGS:-M%=)) && rm -rf $(@D) && mkdir -p $(@D) && \
	    third_party/libraries.sh --libs >$(libraries).libs && echo "$$flags" >$@
$(sysroot):
	+@third_party/fetch.sh arm64
$(libraries).test: $(libraries).cflags
	@third_party/libraries.sh --cflags test $(CXX) $(CPPFLAGS:-M%=) >/dev/null && touch $@

# These two matter where cpp-httplib is a header only: TLS, and no extra round trip before a large body.
CPPFLAGS += -DCPPHTTPLIB_OPENSSL_SUPPORT -DCPPHTTPLIB_EXPECT_100_THRESHOLD=0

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

# The binary of the packages has its libraries inside, except glibc. Debian has no archive of cpp-httplib, so the one
# source that uses it is compiled with the header of its source package. Without poll() that cannot use descriptors
# above 1023. Warnings are off, since they would be the library's: the usual build checks our source.
http_client := src/toolkit/client/connection.cpp
static_parts := $(BUILD)/static/connection.o $(BUILD)/src/make/arc4random.o $(BUILD)/static/libisal.a
build/sources/httplib.h: third_party/fetch.sh
	+@$< httplib
$(BUILD)/static/connection.o: $(http_client) build/sources/httplib.h $(libraries).cflags
	@mkdir -p $(@D)
	$(say) compile $< for static linking
	$(quiet)$(CCACHE) $(CXX) -isystem build/sources $(CPPFLAGS) -DCPPHTTPLIB_USE_POLL $(CXXFLAGS) -w -c $< -o $@
# Nor has Debian an archive of ISA-L. Its own makefile builds the checksums, and must not inherit our options.
build/sources/isal/Makefile.unx: third_party/fetch.sh
	+@$< isal
$(BUILD)/static/libisal.a: build/sources/isal/Makefile.unx
	@rm -rf $@ $(@D)/isal && mkdir -p $(@D)
	$(say) compile ISA-L for static linking
	$(quiet)env -i PATH="$$PATH" make -C $(<D) -f $(<F) lib units=crc have_threads=n O=$(abspath $(@D))/isal lib_name=$(abspath $@) \
	    $(if $(CROSS),host_cpu=aarch64 CC=$(triplet)-gcc AR=$(triplet)-ar) >/dev/null
$(BUILD)/cmq_static: private LDFLAGS += -static-libstdc++ -static-libgcc
$(BUILD)/cmq_static: private LDLIBS = $(shell PKG_CONFIG='$(PKG_CONFIG)' third_party/libraries.sh --static)
