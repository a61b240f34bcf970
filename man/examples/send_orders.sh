#!/bin/sh
# Stands in for the program that your CI job tests.
set -e
cmq send orders '{"customer":"ann","price":12}'
cmq send orders '{"customer":"bob","price":7}'
