#include "node/key_calls.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "api/cluster.h"
#include "base/bytes.h"
#include "cluster/rpc/notices.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

/// A list does not wait long for a silent node: it only lacks what that node knows.
constexpr std::chrono::seconds last_use_timeout{1};
/// For all shards of a namespace to say whether it is empty.
constexpr std::chrono::seconds namespace_deletion_timeout{10};

/// Returns the namespace that a DeleteNamespace names; nothing: the call is another one.
std::optional<std::string> namespace_to_delete(const cluster::Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* deletion =
        command ? std::get_if<broker::DeleteNamespace>(&command->action) : nullptr;
    return deletion ? std::optional(deletion->space) : std::nullopt;
}

void set_last_use(broker::KeyView& view, std::uint64_t second) {
    if (second != 0) view.last_used = stamp_of(static_cast<std::int64_t>(second) * 1'000);
}

/// Apply cannot read the secret that a command revokes.
void add_revoked_digest(cluster::Call& call, const auth::Credentials& table) {
    auto* command = std::get_if<broker::Command>(&call.what);
    if (!command) return;
    const auto add = [&table](auto* revocation) {
        constexpr auto prefix = broker::revoked_secret_prefix;
        if (const auto* key = revocation ? table.find(revocation->id) : nullptr)
            revocation->digest = std::string(prefix) + key->secret->sha256().sign({prefix});
    };
    add(std::get_if<broker::RotateKey>(&command->action));
    add(std::get_if<broker::DeleteKey>(&command->action));
}

}  // namespace

/// Collects the answers of the nodes, which come on any thread.
class KeyCalls::Survey {
public:
    Survey(std::size_t nodes, std::size_t ids, std::function<void(Surveyed)> done)
        : unanswered_(nodes), done_(std::move(done)) {
        result_.last_used.resize(ids);
    }

    void hear(raft::NodeId node, const Result<std::string>& heard) {
        std::unique_lock lock(mutex_);
        if (heard) {
            Decoder in(*heard);
            for (auto& second : result_.last_used) second = std::max(second, in.varint());
        } else {
            result_.lacking.push_back(node.value);
        }
        if (--unanswered_ > 0) return;
        lock.unlock();
        std::ranges::sort(result_.lacking);
        done_(std::move(result_));
    }

private:
    std::mutex mutex_;
    std::size_t unanswered_;
    Surveyed result_;
    const std::function<void(Surveyed)> done_;
};

/// The state must know the client's key, which may be in a file that is just being declared.
void KeyCalls::serve(cluster::Call call, engine::Continuation done) const {
    auto secret = add_secret(call);
    add_revoked_digest(call, *keys_.keyring().table());
    const engine::Continuation answered = [*this, secret = std::move(secret), client = call.client,
                                           deleted = namespace_to_delete(call),
                                           done = std::move(done)](broker::Answer heard) {
        if (!heard.outcome) return done(std::move(heard));
        if (deleted && has_shards()) return await_deletion(*deleted, done);
        if (auto* changed = std::get_if<broker::KeyChanged>(&*heard.outcome))
            changed->secret = secret;
        complete(*std::move(heard.outcome), client, done);
    };
    const auto errand =
        std::make_shared<cluster::OwnErrand>(clock_.steady(), std::move(call), answered);
    keys_.when_declared([*this, errand](bool) { router_.ask(errand); });
}

std::string KeyCalls::add_secret(cluster::Call& call) const {
    auto* command = std::get_if<broker::Command>(&call.what);
    auto* create = command ? std::get_if<broker::CreateKey>(&command->action) : nullptr;
    auto* rotate = command ? std::get_if<broker::RotateKey>(&command->action) : nullptr;
    if (!create && !rotate) return {};
    auto& id = create ? create->key.id : rotate->new_id;
    auto& sealed = create ? create->key.sealed_secret : rotate->sealed_secret;
    if (id.empty()) id = new_key_id();
    auto made = sealed.empty() ? new_secret_key() : std::string();
    sealed = keys_.root_keys()->seal(sealed.empty() ? made : sealed, id);
    return made;
}

void KeyCalls::complete(broker::Reply reply, const auth::Key& client,
                        engine::Continuation done) const {
    LogIndex index;
    std::vector<std::string> ids;
    if (auto* list = std::get_if<broker::KeyList>(&reply)) {
        for (const auto& view : list->keys) ids.push_back(view.key.id);
        const auto unreadable = keys_.unreadable();
        if (!unreadable.empty() && client->rights.role == broker::Role::cluster_operator)
            list->warnings.push_back("the secret of key \"" + unreadable.front() + "\" and of " +
                                     std::to_string(unreadable.size() - 1) +
                                     " more cannot be decrypted: the node lacks their root key");
    } else if (const auto* key = std::get_if<broker::KeyChanged>(&reply)) {
        index = key->index;
        ids = {key->view.key.id};
    } else {  // Each node resolves the names of namespaces; only the leader needs the rest.
        if (const auto* named = std::get_if<broker::NamespaceList>(&reply)) index = named->index;
        if (index == LogIndex{}) return done({std::move(reply), {}});
    }
    survey(index, ids, [whole = std::move(reply), done = std::move(done)](Surveyed found) mutable {
        if (auto* listed = std::get_if<broker::KeyList>(&whole)) {
            for (std::size_t at = 0; at < listed->keys.size(); ++at)
                set_last_use(listed->keys[at], found.last_used[at]);
        } else if (auto* changed = std::get_if<broker::KeyChanged>(&whole)) {
            set_last_use(changed->view, found.last_used.front());
            changed->lacking = std::move(found.lacking);
        }
        done({std::move(whole), {}});
    });
}

void KeyCalls::survey(LogIndex index, const std::vector<std::string>& ids,
                      std::function<void(Surveyed)> done) const {
    const auto self = keys_.self();
    auto others = neighbours_ ? neighbours_->nodes() : std::vector<broker::NodeEntry>();
    std::erase_if(others, [self](const broker::NodeEntry& entry) {
        return entry.node == self || broker::is_backup_node(entry);
    });
    const auto all = std::make_shared<Survey>(others.size() + 1, ids.size(), std::move(done));
    std::string question(cluster::keys_mark);
    Encoder out(question);
    out.varint(index.value).varint(ids.size());
    for (const auto& id : ids) out.text(id);
    const auto deadline =
        clock_.steady() + (index == LogIndex{} ? last_use_timeout : key_change_timeout);
    for (const auto& entry : others)
        neighbours_->links().call(
            entry.node, cluster::Stream::calls, question, deadline,
            [all, node = entry.node](const Result<std::string>& heard) { all->hear(node, heard); });
    answer(index, ids, [all, self](const Result<std::string>& heard) { all->hear(self, heard); });
}

void KeyCalls::answer(LogIndex index, std::vector<std::string> ids,
                      cluster::Answered answered) const {
    when_in_force(index, [*this, asked = std::move(ids), then = std::move(answered)](bool is_so) {
        if (!is_so) return then(fail(Code::timed_out, "this node lacks the change"));
        const auto table = keys_.keyring().table();
        std::string seconds;
        for (const auto& id : asked) {
            const auto* key = table->find(id);
            const auto used = key ? key->secret->last_used() : std::nullopt;
            Encoder(seconds).varint(
                used ? static_cast<std::uint64_t>(milliseconds_of(*used) / 1'000) : 0);
        }
        then(std::move(seconds));
    });
}

void KeyCalls::when_in_force(LogIndex index, Keys::Then then) const {
    const auto has_adopted = [index](const cluster::LocalShard& local,
                                     const broker::DirectoryCopy&) {
        if (!local.leads || local.label.shard == broker::first_shard) return true;
        return local.directory && local.directory->head.version >= index;
    };
    keys_.when_current(index, [*this, index, has_adopted, next = std::move(then)](bool is_so) {
        if (!is_so || index == LogIndex{} || !has_shards()) return next(is_so);
        sharding_->when(has_adopted, key_change_timeout, next);
    });
}

/// The first shard's leader tells which version of the directory has the namespace closed.
void KeyCalls::await_deletion(std::string text, engine::Continuation done) const {
    using broker::Reason;
    const auto ended = [*this, text, then = std::move(done)](bool is_decided) {
        const auto copy = sharding_->directory();
        if (is_decided && !broker::namespace_among(copy->tenants.namespaces, text))
            return then({broker::Reply{broker::Done{}}, {}});
        const broker::Refusal in_use{Reason::namespace_in_use,
                                     "a shard still has its queues, topics or schedules"};
        const broker::Refusal undecided{
            Reason::shard_unavailable,
            "the namespace is closed, and will be deleted once its shards have found it empty"};
        then({tl::unexpected(is_decided ? in_use : undecided), {}});
    };
    const auto described = [*this, ended, name = std::move(text)](const broker::Answer& answer) {
        if (!answer.outcome) return ended(false);
        const auto closed_at = std::get<broker::ShardState>(*answer.outcome).report.adopted;
        const auto is_over = [name, closed_at](const cluster::LocalShard&,
                                               const broker::DirectoryCopy& copy) {
            const auto* view = broker::namespace_among(copy.tenants.namespaces, name);
            return copy.head.version >= closed_at &&
                   (!view || std::ranges::count(copy.head.layout.closing, view->number) == 0);
        };
        sharding_->when(is_over, namespace_deletion_timeout, ended);
    };
    cluster::Call describe{engine::ClusterRequest{broker::DescribeShard{}}};
    describe.shard = broker::first_shard;
    router_.ask(
        std::make_shared<cluster::OwnErrand>(clock_.steady(), std::move(describe), described));
}

bool KeyCalls::hear(std::string_view request, const cluster::Responder& reply) const {
    if (!request.starts_with(cluster::keys_mark)) return false;
    Decoder in(request.substr(cluster::keys_mark.size()));
    const LogIndex index{in.varint()};
    std::vector<std::string> ids;
    for (auto left = in.varint(); left > 0 && in.ok(); --left) ids.emplace_back(in.text());
    // A node that is gone needs no answer.
    const auto answered = [reply](Result<std::string> own) {
        (void)(own ? reply.send(*std::move(own)) : reply.fail(own.error()));
    };
    if (in.done()) {
        answer(index, std::move(ids), answered);
    } else {
        answered(fail(Code::corrupt, "not a question about keys"));
    }
    return true;
}

}  // namespace cmq::node
