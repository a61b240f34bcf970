// base/small_vector.h: a vector that allocates only when it has more than N elements.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>

namespace cmq {

template <class T, std::size_t N>
using SmallVector = boost::container::small_vector<T, N>;

using boost::container::default_init;  // leaves new elements uninitialized

}  // namespace cmq
