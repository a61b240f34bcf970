// broker/shards/directory_change.h: computes and applies deltas of the cluster's registry. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"

namespace cmq::broker {

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer);

/// Returns whether `change` applies to the cluster's registry at `version`, and yields a newer one.
bool follows(const DirectoryChange& change, LogIndex version);

/// Updates `copy`. errors  invalid: `change` starts from another version, or yields no newer one.
Status apply_change(DirectoryCopy& copy, const DirectoryChange& change);

/// Divides a change of the cluster's registry into log commands of about `bytes_max` bytes each.
std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max);
/// Appends `next` to `change`, to reassemble a change that was divided into several log commands.
void join_change(DirectoryChange& change, const DirectoryChange& next);

}  // namespace cmq::broker
