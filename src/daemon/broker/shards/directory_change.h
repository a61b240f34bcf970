// broker/shards/directory_change.h: pure functions on deltas of the cluster's registry of nodes,
// shards and keys, which the code calls the directory.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"

namespace cmq::broker {

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer);

/// Returns whether the delta `change` can be applied to metadata at `version`, and is newer.
bool follows(const DirectoryChange& change, LogIndex version);

/// Applies a delta to the cluster metadata in `copy`. Fails with `invalid` unless the delta is
/// based on the version in `copy` (or is a full snapshot), and leads to a newer version.
Status apply_change(DirectoryCopy& copy, const DirectoryChange& change);

/// Divides a change of the cluster's registry into log commands of about `bytes_max` bytes each.
std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max);
/// Appends `next` to `change`, to reassemble a change that was divided into several log commands.
void join_change(DirectoryChange& change, const DirectoryChange& next);

}  // namespace cmq::broker
