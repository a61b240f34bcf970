// Headers that nearly every test needs, beside those of src/make/precompiled.h.
#include <doctest/doctest.h>

#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
