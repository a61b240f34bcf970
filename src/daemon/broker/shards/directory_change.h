// broker/shards/directory_change.h: the difference between two copies of the directory. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"

namespace cmq::broker {

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer);

/// Whether `change` can be applied to a copy of `version`, and leads to a newer one.
bool follows(const DirectoryChange& change, LogIndex version);

/// errors  invalid: `change` is from another version, or leads to none that is newer.
Status apply_change(DirectoryCopy& copy, const DirectoryChange& change);

/// Divides a change into commands of about `bytes_max`.
std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max);
/// The reverse: adds the change in the next of those commands.
void join_change(DirectoryChange& change, const DirectoryChange& next);

}  // namespace cmq::broker
