// Headers that nearly every test needs, beside those of third_party/precompiled.h.
#include <doctest/doctest.h>

#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
