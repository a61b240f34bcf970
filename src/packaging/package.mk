# `make package` and `make test-package`. With CROSS=arm64, the first builds the packages for arm64.
.PHONY: run-package test-package
run-package: all $(BUILD)/cmq_static
	@rm -rf build/package
	@$(MAKE) --no-print-directory install DESTDIR=build/package PREFIX=/usr
	@src/packaging/build.sh $(BUILD)/cmq_static build/package build/packages

# Tests the files that `make package` has left in build/packages.
test-package:
	@test -e build/packages/SHA256SUMS || { echo 'make test-package: run make package first' >&2; exit 1; }
	+@third_party/install.sh packaging packagetest
	+@$(PYTHON) -B tests/package/test_packages.py

# Carries out the steps of the Dockerfile in a root from debootstrap.
.PHONY: test-dockerfile
test-dockerfile:
	+@third_party/install.sh packagetest
	+@$(PYTHON) -B tests/package/test_dockerfile.py

# Needs Helm, which Debian lacks: the one in PATH, or conda-forge's.
.PHONY: test-chart
build/helm/bin/helm:
	@command -v micromamba >/dev/null || { echo 'make test-chart needs helm or micromamba' >&2; exit 1; }
	+@micromamba create -y -q -p $(abspath build/helm) --override-channels -c conda-forge kubernetes-helm
test-chart: $(BUILD)/cmq $(if $(call program,helm),,build/helm/bin/helm)
	+@third_party/install.sh packagetest
	+@PATH="$$PATH:$(abspath build/helm/bin)" CMQ_BINARY=$< $(PYTHON) -B tests/package/test_clusters.py
