# The compiler and the libraries: the system's, or conda-forge's once install.sh has put them into build/conda.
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
# clang 16 or newer, which compiles in half the time. The sanitizers, profiles and cross builds are set up for g++.
new_clang = $(shell src/make/compiler.sh $(if $(conda),$(conda)/bin/clang++,clang++ $$(seq -f clang++-%g 16 30)))
ifneq ($(filter default undefined,$(origin CXX))$(if $(filter environment,$(origin CXX)),$(conda)$(CROSS)),)
CXX := $(or $(if $(CROSS),,$(if $(filter release quick,$(FLAVOUR)),$(new_clang))),$(if $(conda),$(conda)/bin/)$(if $(CROSS),$(triplet)-)g++)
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

# The binary of the packages has its libraries inside, except glibc. Debian has no archive of cpp-httplib, so the one
# source that uses it is compiled with the header of its source package. Without poll() that cannot use descriptors
# above 1023. Warnings are off, since they would be the library's: the usual build checks our source.
http_client := src/toolkit/client/connection.cpp
static_parts := $(BUILD)/static/connection.o $(BUILD)/src/make/arc4random.o
build/sources/httplib.h: third_party/fetch.sh
	+@$< httplib
$(BUILD)/static/connection.o: $(http_client) build/sources/httplib.h $(libraries).cflags
	@mkdir -p $(@D)
	$(say) compile $< for static linking
	$(quiet)$(CCACHE) $(CXX) -isystem build/sources $(CPPFLAGS) -DCPPHTTPLIB_USE_POLL $(CXXFLAGS) -w -c $< -o $@
$(BUILD)/cmq_static: private LDFLAGS += -static-libstdc++ -static-libgcc
$(BUILD)/cmq_static: private LDLIBS = $(shell PKG_CONFIG='$(PKG_CONFIG)' third_party/libraries.sh --static)
