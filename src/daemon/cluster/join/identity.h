// cluster/join/identity.h: who this node is: `node.db` in the data directory (D13).
//
// A Raft id is a node's number and its incarnation. A node that may have forgotten a vote must not
// return under the same id. So a broker does not start with `node.db` but without its log, nor with
// a log but without `node.db`; the error says what to do.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "api/node_id.h"
#include "base/clock.h"
#include "base/result.h"
#include "raft/types.h"
#include "store/files.h"

namespace cmq::cluster {

/// The first node of a cluster, and the only one that votes without having been told to. The
/// cluster numbers all others.
inline constexpr broker::NodeId founder = broker::node_id(1, 1);

struct Identity {
    raft::NodeId node;  // node << 16 | incarnation
    std::uint64_t incarnation = 1;
    std::string cluster;  // 32 hex digits, drawn by the first node
    bool is_new = false;  // it has had no log yet
};

Identity identity_of(broker::NodeId node, std::string cluster);

/// Whether `data` already belongs to a node.
Result<bool> has_identity(store::Files& files, const std::filesystem::path& data);

/// Makes `data` the directory of a node that a cluster has admitted.
/// errors  exists: a node lives there already; io.
Status adopt_identity(store::Files& files, const std::filesystem::path& data,
                      const Identity& identity);

/// Reads the identity in `data`. In a new directory, creates that of the first node of a new
/// cluster.
/// errors  corrupt: node.db and log do not belong together; busy, io.
Result<Identity> open_identity(store::Files& files, const std::filesystem::path& data);

/// Records that the log exists: from now on the node does not start without it. Call this before
/// the node talks to others.
Status note_log(store::Files& files, const std::filesystem::path& data);

/// Held for as long as the broker runs: one broker a data directory.
class DirectoryLock {
public:
    struct Holder {
        int process = 0;
        std::string host;  // empty: written by the previous release
        /// Whether `process` has the lock file open. If not, its number was left by an earlier
        /// broker, and may now be that of another program: the real holder only looks (see
        /// `try_take`), is just starting, or runs in another container.
        bool is_certain = false;

        /// On another machine, or in another container.
        bool is_elsewhere() const;
        std::string text() const;  // "process 4711", "process 1 of first", "another process"
    };
    /// Returns nothing if nobody holds the lock, or there is no such directory.
    static Result<std::optional<Holder>> holder(store::Files& files,
                                                const std::filesystem::path& data);
    /// Fails as `take` would. Like `holder`, it keeps nobody from taking the lock.
    static Status check_free(store::Files& files, const std::filesystem::path& data);
    /// Whether `process`, which held the lock, is still running.
    static bool is_held_by(int process, const std::filesystem::path& data);

    /// Makes the directory when it is missing.
    /// errors  busy: says which process holds it.
    static Result<DirectoryLock> take(store::Files& files, const std::filesystem::path& data,
                                      int process);
    /// Takes the lock for a program that only reads: writes nothing, not even its process number.
    static Result<DirectoryLock> try_take(store::Files& files, const std::filesystem::path& data);

private:
    explicit DirectoryLock(std::unique_ptr<store::File> file) : file_(std::move(file)) {}
    std::unique_ptr<store::File> file_;
};

}  // namespace cmq::cluster
