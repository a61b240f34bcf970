#!/bin/sh
# install.sh DIRECTORY: puts OpenTofu, Celery and Amazon's Lambda runtime client into a conda environment of about 2 GB.
# One that exists is used as it is. DIRECTORY is an absolute path.
set -eu
tools=$1
lambda=$tools/lambda

create() {
    command -v micromamba >/dev/null || { echo 'make test-amazon-tools needs micromamba' >&2; exit 1; }
    micromamba create -y --override-channels -c conda-forge -p "$@"
}

"${PYTHON:-python3}" -c 'import pytest' 2>/dev/null || third_party/install.sh test
[ -e "$tools/bin/tofu" ] || create "$tools" opentofu terraform-provider-aws celery pycurl boto3
if [ ! -e "$lambda/node_modules/aws-lambda-ric/rapid-client.node" ]; then
    create "$lambda" 'nodejs>=22' cmake autoconf automake libtool
    # npm compiles the client's addon, with the headers of this Node.js. Those of libuv are in a package of their own.
    unset MAKE MAKEFLAGS
    PATH="$lambda/bin:$PATH" npm_config_nodedir=$lambda CXXFLAGS="-idirafter $lambda/include" \
        npm install --prefix "$lambda" --no-audit --no-fund aws-lambda-ric@4.0.2
fi
