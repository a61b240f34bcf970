// `cmq cluster rotate ...` replaces the cluster secrets; `cmq key owner` turns them into a key.
#include <string>

#include "api/tenants.h"
#include "base/text.h"
#include "cli/cluster/cluster_view.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "diagnosis/diagnosis.h"
#include "node/identity/secrets_file.h"

namespace cmq::cmd {
namespace {

Record rotation_record(const client::Rotation& rotation) {
    return {{{{"phase", "PHASE"}, rotation.phase},
             {{"root_key", "ROOT KEY"}, rotation.root_key},
             {{"nodes", "NODES"}, rotation.nodes},
             {{"lacking", "LACKING"}, rotation.lacking},
             {{"ca", "CA"}, rotation.authorities}}};
}

/// One that is down now gets the secrets when it returns, so it is named, too. A repeated start
/// sends the same secrets, so only the next rotation excludes it.
Status name_backups(Context& context, client::Client& client) {
    const auto cluster = CMQ_TRY(client.admin().cluster());
    for (const auto& node : cluster.nodes) {
        if (!broker::is_following_node(node)) continue;
        const auto& revoked = node.backup_key.revoked;
        context.err << "cmq: warning: the new secrets also go to "
                    << printable(diagnosis::backup_title(node_view(node)))
                    << (revoked.empty() ? "" : ", although that key is ") << revoked
                    << "; if it must not have them, run cmq cluster remove " << node.id
                    << ", finish this rotation, and then rotate again\n"
                    << std::flush;
    }
    return {};
}

struct ClusterRotate final : Command {
    ClusterRotate() : Command("cluster rotate", "Replace the cluster's CA and root key") {}
    std::string step;

    void describe(Arguments& arguments) override {
        arguments.about(
            "`start` creates a new CA and a new root key, and gives them to every member, so first "
            "remove the nodes that must not have them. Continuous backups are members, too; the "
            "command names them before it sends anything. Where cluster.secrets is set, you supply "
            "the new secrets: append a file from `cmq init --secrets` to the cluster.secrets file "
            "on every node. The nodes then trust both CAs, and refuse join tokens of the old root "
            "key. The command prints the certificates of both CAs, for the CA files of all "
            "clients.");
        arguments.about(
            "`finish` reissues the certificates of all nodes, encrypts all secrets under the new "
            "root key, and retires the old CA and root key. From then on, clients must trust the "
            "new CA to connect. It is refused (exit status 7) while a member is down or lacks "
            "the new secrets. It prints the certificate of the new CA.");
        arguments.about("If either step is interrupted, repeat it. See cmq-security(7).");
        arguments.required("step", step, "start or finish").one_of({"start", "finish"});
        arguments.output({Format::plain, Format::json}, keys_of(rotation_record({})));
        arguments.connects();
        arguments.example("cmq cluster rotate start > both.pem",
                          "start; then make both.pem the CA file of all clients");
        arguments.example("cmq cluster rotate finish > new.pem",
                          "finish; from then on clients need only new.pem");
    }

    Status run(Context& context) override {
        using Step = client::Admin::Step;
        const bool starts = step == "start";
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (starts) CMQ_TRY(name_backups(context, client));
        const auto rotation =
            CMQ_TRY(client.admin().rotate_secrets(starts ? Step::start : Step::finish));
        if (form.format == Format::plain || form.format == Format::table) {
            context.out << printable(rotation.authorities, Layout::kept);
        } else {
            print(context.out, rotation_record(rotation), form);
        }
        if (starts)
            context.err << "cmq: these members have the new secrets: "
                        << joined(rotation.nodes, ", ") << '\n';
        if (!rotation.lacking.empty())
            context.err << "cmq: warning: these members "
                        << (starts ? "do not have the new secrets yet: "
                                   : "still trust the old CA: ")
                        << joined(rotation.lacking, ", ") << '\n';
        context.err
            << (starts ? "cmq: once all clients trust both CAs, run: cmq cluster rotate finish\n"
                       : "cmq: the old CA and root key are retired; take that CA out of the "
                         "clients' CA files\n");
        return {};
    }
};

Record owner_record(const std::string& secret) {
    return {{{{"secret_id", "SECRET ID"}, std::string(broker::owner_key_id)},
             {{"secret_key", "SECRET KEY"}, secret}}};
}

struct KeyOwner final : Command {
    KeyOwner() : Command("key owner", "Print the operator key that is derived from the root key") {}
    std::filesystem::path file;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Every cluster has a built-in operator key that cannot be disabled or deleted. Its "
            "secret is derived from the root key, so you can use this key if all other operator "
            "keys are lost. The secret changes when a rotation of the cluster secrets starts. The "
            "command only reads the file; it needs no broker.");
        arguments
            .required("file", file,
                      "the file that cluster.secrets names, or identity/secrets.pem in the data "
                      "directory of any node")
            .offers(Offer::file);
        arguments.output({Format::plain, Format::json}, keys_of(owner_record({})));
        arguments.example("export $(cmq key owner broker/data/identity/secrets.pem)",
                          "act as operator in this shell; then make a new key: cmq key create");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto generations = CMQ_TRY(node::read_secrets(*store::system_files(), file));
        const auto secret = node::owner_secret_of(generations.back());
        if (form.format == Format::plain || form.format == Format::table) {
            context.out << "CMQ_SECRET_ID=" << broker::owner_key_id << "\nCMQ_SECRET_KEY=" << secret
                        << '\n';
        } else {
            print(context.out, owner_record(secret), form);
        }
        return {};
    }
};

}  // namespace

MadeCommand make_cluster_rotate() { return std::make_unique<ClusterRotate>(); }
MadeCommand make_key_owner() { return std::make_unique<KeyOwner>(); }

}  // namespace cmq::cmd
