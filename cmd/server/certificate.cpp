// `cmq certificate reissue` gives a broker a server certificate for other names, from the same CA.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/clock.h"
#include "base/text.h"
#include "cli/text.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
#include "config/files.h"
#include "launch/startup.h"
#include "net/tls/certificates.h"
#include "node/config/server.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t certificate_names_max = 100;

/// The broker could not read a key that another user wrote, not even one that root wrote.
Status check_is_brokers_user(const fs::path& path) {
    struct stat about {};
    if (::stat(path.c_str(), &about) != 0 || about.st_uid == ::geteuid() || about.st_uid == 0)
        return {};
    const auto owner = store::name_of_user(about.st_uid);
    const auto for_sudo = owner.starts_with("user ") ? '#' + std::to_string(about.st_uid) : owner;
    return fail(Code::forbidden, path.string() + " belongs to " + owner +
                                     "; run this command as that user: sudo -u " +
                                     shell_word(for_sudo) + " cmq certificate reissue ...");
}

/// Returns the settings of the broker at `place`. Those of a development broker have `dev` set.
Result<node::Options> read_broker_at(store::Files& files, const fs::path& place) {
    CMQ_TRY(check_is_brokers_user(place));
    std::error_code ignored;
    const auto file = fs::is_regular_file(place, ignored) ? place : place / "cmq.yaml";
    CMQ_TRY(check_is_brokers_user(file));
    if (CMQ_TRY(files.exists(file))) return config::read_server_file(file);
    const auto folder = place / "identity";
    if (!CMQ_TRY(files.exists(folder / "certificate.pem")))
        return fail(Code::not_found, place.string() +
                                         " has no cmq.yaml, and is not the data directory of a "
                                         "development broker");
    CMQ_TRY(check_is_brokers_user(folder));
    CMQ_TRY(config::check_own(place));
    CMQ_TRY(config::check_own(folder));
    node::Options options;
    options.dev = true;
    options.data = place;
    options.certificate = folder / "certificate.pem";
    options.key = folder / "key.pem";
    options.ca_file = folder / "ca.pem";
    return options;
}

/// A node that joined has no cluster.ca_key; its copy is next to the CA's certificate.
Result<net::Identity> read_authority_of(store::Files& files, const node::Options& broker) {
    if (!broker.secrets_file.empty() && !broker.certificate.empty() && !broker.key.empty()) {
        const auto held = CMQ_TRY(node::read_held_secrets(files, broker.data, broker.secrets_file));
        return held.active().authority;
    }
    if (broker.certificate.empty() || broker.key.empty() || broker.ca_file.empty())
        return fail(Code::invalid,
                    "the configuration needs tls.certificate, tls.key and tls.ca; cmq init sets "
                    "them");
    const auto key_file = broker.ca_key_file.empty() ? broker.ca_file.parent_path() / "ca_key.pem"
                                                     : broker.ca_key_file;
    if (!CMQ_TRY(files.exists(key_file)))
        return fail(Code::not_found, "the key of the CA is missing (" + key_file.string() +
                                         "); set cluster.ca_key, or ask the CA's owner for a "
                                         "certificate");
    net::Identity authority;
    authority.certificate = CMQ_TRY(node::read_whole(files, broker.ca_file));
    authority.key = CMQ_TRY(node::read_whole(files, key_file));
    if (const auto usable = net::check_authority(authority); !usable)
        return fail(Code::invalid, broker.ca_file.string() + " and " + key_file.string() + ": " +
                                       usable.error().message);
    return authority;
}

std::string how_to_reload(store::Files& files, const node::Options& broker) {
    // This is only advice, so a lock that cannot be read counts as free.
    const auto holder = cluster::DirectoryLock::holder(files, broker.data).value_or(std::nullopt);
    if (!holder) return "the broker is not running; it loads the certificate when it starts";
    const std::string load = "to load the certificate without a restart";
    // The package's service lives there. So does the image's broker, but without systemd.
    if ((broker.data / "").string().starts_with("/var/lib/cmq/") &&
        files.exists("/run/systemd/system").value_or(false))
        return load + ": systemctl reload cmq";
    if (!holder->is_certain) return load + ", send SIGHUP to the broker";
    return load + ": kill -HUP " + std::to_string(holder->process);
}

struct CertificateReissue final : Command {
    CertificateReissue()
        : Command("certificate reissue", "Reissue a broker's certificate for new names") {}
    fs::path directory;
    std::vector<std::string> names;
    bool replaces = false;
    bool extends_ca = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Replaces the server certificate and its key. The same CA signs the new certificate, "
            "so clients keep their CA file. Run it on the broker's machine, as the broker's user. "
            "A running broker loads the certificate on SIGHUP (systemctl reload cmq).");
        arguments.about(
            "The certificate keeps its names unless --replace is given, and always covers "
            "localhost, the host name, and the addresses in cmq.yaml. It holds up to 100 names "
            "and expires in 818 days. Without --name, the command renews it.");
        arguments
            .optional("directory", directory,
                      "directory with the broker's cmq.yaml, that file itself, or the data "
                      "directory of a development broker (default: that of `cmq serve --dev`)")
            .offers(Offer::directory);
        arguments.option("--name", names, "DNS name or IP address to add; repeatable");
        arguments.flag("--replace", replaces, "drop the names that were added earlier");
        arguments.flag("--extend-ca", extends_ca,
                       "change nothing, and print a copy of the CA's certificate that is valid for "
                       "825 days; clients can use it after the CA has expired");
        arguments.example("cmq certificate reissue broker --name cmq.example.org",
                          "add a name for the broker that cmq init broker set up");
    }

    Status run(Context& context) override {
        CMQ_TRY(net::check_names(names));
        if (extends_ca && (replaces || !names.empty()))
            return fail(Code::invalid, "--extend-ca cannot be combined with --name or --replace");
        if (directory.empty())
            directory = CMQ_TRY(config::dev_directory(config::surroundings_of_process()));
        const auto files = store::system_files();
        const auto broker =
            CMQ_TRY(read_broker_at(*files, fs::absolute(directory).lexically_normal()));
        const auto authority = CMQ_TRY(read_authority_of(*files, broker));
        if (extends_ca) {
            context.out << CMQ_TRY(net::extend_authority(authority, SystemClock().wall()));
            context.err << "cmq: make this the CA file of the clients, then replace the CA: cmq "
                           "cluster rotate start\n"
                           "cmq: that command prints the old certificate, so append this "
                           "certificate to its output\n";
            return {};
        }
        // The broker takes the same lock when it renews its certificate.
        CMQ_TRY(config::with_lock(broker.data / "identity",
                                  [&] { return reissue(context, *files, broker, authority); }));
        context.err << "cmq: " << how_to_reload(*files, broker) << '\n';
        return {};
    }

    Status reissue(Context& context, store::Files& files, const node::Options& broker,
                   const net::Identity& authority) const {
        const auto present = CMQ_TRY(node::read_if_there(files, broker.certificate)).value_or("");
        if (net::is_of_another(authority.certificate, present))
            return fail(Code::invalid,
                        broker.certificate.string() +
                            " is from another CA, and clients may trust only that CA; get a new "
                            "certificate from that CA, or remove this one");
        auto wanted = replaces ? std::vector<std::string>() : net::names_in(present);
        // is_for also recognises another spelling of a name, such as LOCALHOST.
        for (const auto& name : names)
            if (replaces || !net::is_for(present, {name})) wanted.push_back(name);
        if (const auto url = parse_url(broker.advertise)) wanted.push_back(url->host);
        const auto all = node::certificate_names(broker.listen, wanted);
        if (all.size() > certificate_names_max)
            return fail(Code::invalid, "the certificate would have " + std::to_string(all.size()) +
                                           " names, and the limit is " +
                                           std::to_string(certificate_names_max) +
                                           "; --replace drops the earlier ones");
        const auto issued = CMQ_TRY(net::issue_certificate(authority, all, SystemClock().wall()));
        if (broker.dev) CMQ_TRY(store_names(files, broker.data));
        // The certificate goes last: if this is interrupted, a second run still finds its names.
        std::error_code ignored;  // a missing file is not the other one
        const bool is_one_file = broker.key == broker.certificate ||
                                 fs::equivalent(broker.key, broker.certificate, ignored);
        const auto both = issued.certificate + issued.key;
        CMQ_TRY(config::write_private(broker.key, is_one_file ? both : issued.key));
        CMQ_TRY(config::write_private(broker.certificate, is_one_file ? both : issued.certificate));
        CMQ_TRY(files.sync_directory(broker.certificate.parent_path()));
        context.out << "reissued " << printable(broker.certificate.string()) << " for "
                    << printable(joined(all, ", ")) << '\n';
        return {};
    }

    Status store_names(store::Files& files, const fs::path& data) const {
        std::vector<std::string> kept;
        if (!replaces) kept = CMQ_TRY(reissued_names(files, data));
        for (const auto& name : names)
            if (std::ranges::find(kept, name) == kept.end()) kept.push_back(name);
        return config::write_private(reissued_names_file(data), joined(kept, "\n") + '\n');
    }
};

}  // namespace

MadeCommand make_certificate_reissue() { return std::make_unique<CertificateReissue>(); }

}  // namespace cmq::cmd
