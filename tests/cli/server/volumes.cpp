// Data directories and backups on real volumes: with lost+found, without their modes, read-only.
#include <doctest/doctest.h>
#include <unistd.h>

#include "tests/support/broker.h"
#include "tests/support/needs.h"

// NOLINTBEGIN(clang-analyzer-optin.core.EnumCastOutOfRange): fs::perms is a bit mask
namespace {

using namespace cmq::support;
namespace fs = std::filesystem;

/// Runs commands without root's right to ignore file modes.
class Volumes {
public:
    Volumes() {
        broker_.cmq({"queue", "create", "orders"});
        REQUIRE(broker_.cmq({"send", "orders", "kept"}).status == 0);
    }

    const Broker& broker() const { return broker_; }

    /// Returns a directory that looks like the root of a new ext4 volume.
    fs::path make(const std::string& name) const {
        auto root = broker_.directory() / name;
        add_lost_and_found(root);
        return root;
    }
    static void add_lost_and_found(const fs::path& root) {
        fs::create_directories(root / "lost+found");
        fs::permissions(root / "lost+found", fs::perms::none);
    }

    Outcome cmq(std::vector<std::string> words) const {
        words.insert(words.begin(), cmq_binary());
        if (::geteuid() == 0)
            words.insert(words.begin(),
                         {tool("setpriv"), "--bounding-set=-dac_override,-dac_read_search"});
        return run(words, broker_.options());
    }
    std::string succeed(const std::vector<std::string>& words) const {
        const auto outcome = cmq(words);
        REQUIRE_MESSAGE(outcome.status == 0, words.front() << ": " << outcome.out << outcome.err);
        return outcome.out.substr(0, outcome.out.find('\n'));
    }

private:
    Broker broker_;
};

/// As object storage returns a tree: with the same mode for all files, and no empty directories.
void lose_modes(const fs::path& directory, fs::perms mode) {
    std::vector<fs::path> empty;
    for (const auto& entry : fs::recursive_directory_iterator(directory)) {
        fs::permissions(entry, entry.is_directory() ? fs::perms{0755} : mode);
        if (entry.is_directory() && fs::is_empty(entry)) empty.push_back(entry);
    }
    for (const auto& folder : empty) fs::remove(folder);
}

void check_is_private(const fs::path& directory) {
    for (const auto& entry :
         fs::recursive_directory_iterator(directory, fs::directory_options::skip_permission_denied))
        CHECK_MESSAGE((entry.status().permissions() & fs::perms{077}) == fs::perms::none,
                      entry.path().string());
}

/// A user without an account, on volumes that belong to root. Only root can set this up.
class Pod {
public:
    static constexpr unsigned user = 54321, fs_group = 2000, other_user = 54322;

    /// A set-group-ID bit in `mode` means that the pod has an fsGroup.
    explicit Pod(unsigned mode) : mode_(mode) {
        fs::permissions(directory_.path(), fs::perms{0755});
        fs::copy_file(cmq_binary(), directory_.path() / "cmq");  // the checkout may be closed
    }

    fs::path volume(const std::string& name) const {
        auto root = directory_.path() / name;
        Volumes::add_lost_and_found(root);
        if (has_fs_group()) REQUIRE(::chown(root.c_str(), 0, fs_group) == 0);
        fs::permissions(root, static_cast<fs::perms>(mode_));
        return root;
    }

    /// Changes group and modes as the kubelet does at each mount.
    void mount_again(const fs::path& root) const {
        if (!has_fs_group()) return;
        for (const auto& entry : fs::recursive_directory_iterator(root)) {
            REQUIRE(::lchown(entry.path().c_str(), static_cast<uid_t>(-1), fs_group) == 0);
            const auto more = entry.is_directory() ? fs::perms{02770} : fs::perms{0660};
            fs::permissions(entry, more, fs::perm_options::add);
        }
    }

    std::vector<std::string> command(std::vector<std::string> words) const {
        const auto id = std::to_string(user);
        words.insert(words.begin(),
                     {tool("setpriv"), "--reuid", id, "--regid", id, "--groups",
                      std::to_string(fs_group), (directory_.path() / "cmq").string()});
        return words;
    }
    Outcome cmq(const std::vector<std::string>& words) const { return run(command(words)); }
    void succeed(const std::vector<std::string>& words) const {
        const auto outcome = cmq(words);
        REQUIRE_MESSAGE(outcome.status == 0, words.front() << ": " << outcome.err);
    }

    /// Starts the broker twice, with a new mount in between.
    void check_serves(const fs::path& root, std::vector<std::string> words) const {
        words.insert(words.end(), {"--port", "0", "--ready-fd", "1"});
        for (int start = 0; start < 2; ++start) {
            Process broker(command(words), {.environment = {{"HOME", root}}});
            const auto ready = broker.read_line();
            broker.signal(SIGTERM);
            const auto ended = broker.finish();
            REQUIRE_MESSAGE(ready.starts_with("READY"), ended.err);
            CHECK(ended.status == 0);
            CHECK_MESSAGE(ended.err.find("cmq: warning") == std::string::npos, ended.err);
            mount_again(root);
        }
    }

private:
    bool has_fs_group() const { return (mode_ & 02000) != 0; }

    TemporaryDirectory directory_;
    unsigned mode_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a backup without its file modes is verified, and restored to a new volume") {
        const Volumes volumes;
        const fs::path backup = volumes.succeed({"backup", volumes.make("backups")});
        for (const auto mode : {0644, 0444, 0777}) {
            CAPTURE(mode);
            lose_modes(backup, static_cast<fs::perms>(mode));
            volumes.succeed({"verify", backup});
            const auto data = volumes.make("data" + std::to_string(mode));
            volumes.succeed({"restore", backup.parent_path(), "--data", data, "--port", "0"});
            CHECK(fs::exists(data / "lost+found"));
            check_is_private(data);
            const Broker restored(data);
            CHECK(restored.cmq({"receive", "orders"}).out == "kept\n");
        }

        // The backup itself is now the root of a volume.
        Volumes::add_lost_and_found(backup);
        const auto data = volumes.broker().directory() / "plain";
        volumes.succeed({"restore", backup, "--data", data, "--port", "0"});
        CHECK_FALSE(fs::exists(data / "lost+found"));

        const auto used = volumes.make("used");
        std::ofstream(used / "notes.txt") << "mine";
        const auto refused = volumes.cmq({"restore", backup, "--data", used});
        CHECK(refused.status == 7);
        CHECK_MESSAGE(refused.err.find("it holds notes.txt") != std::string::npos, refused.err);
        CHECK_FALSE(fs::exists(used / "node.db"));
    }

    SCENARIO("every command that makes or checks a data directory accepts lost+found") {
        const Volumes volumes;
        volumes.succeed({"init", volumes.make("configured")});
        const auto data = volumes.make("served");
        for (const auto* mounted : {"log", "state"}) Volumes::add_lost_and_found(data / mounted);
        volumes.succeed({"serve", "--dev", "--background", "--port", "0", "--data", data});
        volumes.succeed({"stop", "--data", data});
        volumes.succeed({"verify", data});
        volumes.succeed({"repair", data, "--alone", "--apply"});
        const auto token = volumes.succeed({"cluster", "token"});
        volumes.succeed({"cluster", "join", volumes.broker().https(), "--token", token, "--data",
                         volumes.make("joined"), "--port", "0"});
    }

    SCENARIO("a user other than root works on volumes as Kubernetes mounts them") {
        need_root();
        for (const unsigned mode : {02775u, 0777u, 02777u}) {
            CAPTURE(mode);
            const Pod pod(mode);
            const auto dev = pod.volume("dev");
            pod.check_serves(dev, {"serve", "--dev", "--data", dev});
            const auto above = pod.volume("above");
            pod.check_serves(above, {"serve", "--dev", "--data", above / "cmq"});
            const auto configured = pod.volume("configured");
            pod.succeed({"init", configured});
            pod.mount_again(configured);
            pod.check_serves(configured, {"serve", "--config", configured / "cmq.yaml"});
        }
    }

    SCENARIO("a user other than root restores a backup and joins a cluster on such volumes") {
        need_root();
        const Volumes volumes;
        for (const unsigned mode : {02775u, 0777u}) {
            CAPTURE(mode);
            const Pod pod(mode);
            const auto backups = pod.volume("backups");
            lose_modes(volumes.succeed({"backup", backups}), fs::perms{0644});
            for (const auto& entry : fs::directory_iterator(backups))
                if (entry.path().filename() != "lost+found")
                    fs::permissions(entry, fs::perms{0755});
            const auto restored = pod.volume("restored");
            pod.succeed({"restore", backups, "--data", restored, "--port", "0"});
            pod.mount_again(restored);
            pod.check_serves(restored, {"serve", "--config", restored / "cmq.yaml"});

            const Volumes cluster;
            const auto joined = pod.volume("joined");
            pod.succeed({"cluster", "join", cluster.broker().https(), "--token",
                         cluster.succeed({"cluster", "token"}), "--data", joined, "--port", "0"});
            pod.mount_again(joined);
            pod.check_serves(joined, {"serve", "--config", joined / "cmq.yaml"});
        }
    }

    SCENARIO("the modes of a volume excuse nothing that another user could have done") {
        need_root();
        const auto check_refused = [](const Pod& pod, const std::vector<std::string>& words,
                                      const std::string& reason) {
            const auto refused = pod.cmq(words);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(refused.err.find(reason) != std::string::npos, refused.err);
        };
        const Pod open(0777);
        const auto planted = open.volume("planted");
        fs::create_symlink("elsewhere", planted / "lock");
        REQUIRE(::lchown((planted / "lock").c_str(), Pod::other_user, Pod::other_user) == 0);
        check_refused(open, {"serve", "--dev", "--port", "0", "--data", planted},
                      "lock belongs to user 54322");

        const Pod sticky(01777);
        check_refused(sticky, {"serve", "--dev", "--port", "0", "--data", sticky.volume("tmp")},
                      "others may write");

        // Without fsGroup, it was not Kubernetes that opened the keys to a group.
        const auto plain = open.volume("plain");
        open.succeed({"init", plain});
        REQUIRE(::chown((plain / "keys.yaml").c_str(), Pod::user, Pod::fs_group) == 0);
        fs::permissions(plain / "keys.yaml", fs::perms{0660});
        check_refused(open, {"serve", "--config", plain / "cmq.yaml"}, "others may read it");

        const Pod grouped(02775);
        const auto readable = grouped.volume("readable");
        grouped.succeed({"init", readable});
        fs::permissions(readable / "keys.yaml", fs::perms{0664});
        check_refused(grouped, {"serve", "--config", readable / "cmq.yaml"}, "others may read it");
    }
}
// NOLINTEND(clang-analyzer-optin.core.EnumCastOutOfRange)
