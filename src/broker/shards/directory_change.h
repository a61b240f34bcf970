// broker/shards/directory_change.h: the difference between two copies of the directory. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"

namespace cmq::broker {

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer);

/// errors  invalid: `change` is from another version, or leads to none that is newer.
Status apply_change(DirectoryCopy& copy, const DirectoryChange& change);

/// Divides a change into commands of about `bytes_max`.
std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max);

}  // namespace cmq::broker
