// broker/shards/directory_change.h: computes and applies deltas of the cluster directory. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"

namespace cmq::broker {

DirectoryChange change_between(const DirectoryCopy& older, const DirectoryCopy& newer);

/// Returns whether `change` applies to a directory at `version`, and yields a newer version.
bool follows(const DirectoryChange& change, LogIndex version);

/// Applies `change`. errors  invalid: it starts from another version, or yields no newer one.
Status apply_change(DirectoryCopy& copy, const DirectoryChange& change);

/// Divides a change into commands of about `bytes_max`.
std::vector<AdoptDirectory> adoption_of(const DirectoryChange& change, std::size_t bytes_max);
/// Appends `next` to `change`, to reassemble a change that adoption_of has divided.
void join_change(DirectoryChange& change, const DirectoryChange& next);

}  // namespace cmq::broker
