#include "node/keys/keys.h"

#include <algorithm>
#include <future>
#include <utility>

#include "base/bytes.h"
#include "base/log.h"
#include "wire/error_codes.h"

namespace cmq::node {
namespace {

constexpr std::chrono::milliseconds declaration_pause_max{200};
/// The wall clock may be set while the thread sleeps until a key expires.
constexpr std::chrono::milliseconds expiry_sleep_max{1'000};

/// Files that differ only in a line end or a byte order mark declare the same secret.
broker::DeclaredKey declaration_of(const auth::Credential& key, const auth::RootKeys& root_keys) {
    std::string secrets;
    Encoder(secrets)
        .text(auth::without_framing(key.secret_key))
        .text(auth::without_framing(key.token));
    broker::DeclaredKey declared;
    declared.id = key.id;
    declared.space = key.space;
    declared.sealed_secret = root_keys.seal(key.secret_key, key.id);
    if (!key.token.empty())
        declared.sealed_token = root_keys.seal(key.token, token_purpose(key.id));
    declared.fingerprint = root_keys.fingerprint(secrets, key.id);
    declared.enabled = key.enabled;
    declared.allow_sha1 = key.allow_sha1;
    declared.allow_unsigned_at = key.allow_unsigned_at;
    return declared;
}

/// `table` has the rights of keys that a command has narrowed.
void log_file_operators(const std::vector<auth::Credential>& file, const auth::Credentials& table) {
    std::vector<std::string> ids;
    for (const auto& key : file) {
        const auto* known = table.find(key.id);
        if (key.enabled && key.space == broker::default_namespace &&
            (!known || known->rights.role == broker::Role::cluster_operator))
            ids.push_back(key.id);
    }
    if (ids.size() < 2) return;
    log::info(
        "file_keys_are_operators",
        {{"keys", ids.size()},
         {"last", ids.back()},
         {"detail", "a key without a namespace controls the cluster; narrow it with cmq key set"}});
}

bool is_unanswered(broker::Reason reason) {
    using enum broker::Reason;
    return reason == not_leader || reason == unknown_outcome || reason == stopping;
}

bool is_passing(broker::Reason reason) {
    using enum broker::Reason;
    return reason == disk_low || reason == copies_missing || reason == throttled ||
           reason == too_frequent;
}

}  // namespace

Keys::Keys(Options options, const Clock& clock)
    : options_(std::move(options)), clock_(clock), file_(options_.file) {
    refresh();
}

void Keys::know(broker::TenantsView tenants) {
    const std::lock_guard lock(mutex_);
    if (tenants.as_of < tenants_.as_of) return;
    tenants_ = std::move(tenants);
    rebuild();
}

void Keys::refresh() {
    const std::lock_guard lock(mutex_);
    rebuild();
}

void Keys::rebuild() {
    const auto& imported = tenants_.imported;
    const bool is_imported = std::ranges::find(imported, options_.self.value) != imported.end();
    const auto roots = root_keys();
    const auto owner = options_.owner_secret ? options_.owner_secret() : std::string();
    auto built = builder_.build({tenants_, file_, is_imported, *roots, clock_.wall(), owner},
                                *keyring_.table());
    keyring_.replace(std::move(built.table));
    if (built.unreadable.size() > unreadable_.size())
        log::error(
            "keys_unreadable",
            {{"keys", built.unreadable.size()},
             {"first", built.unreadable.front()},
             {"detail", "this node lacks the root key that their secrets are encrypted with"}});
    unreadable_ = std::move(built.unreadable);
    next_expiry_ = built.next_expiry;
    is_changed_ = has_news_ = true;
    woken_.notify_one();
}

void Keys::start(cluster::Router& router, const engine::Engine& engine, bool is_in_first_shard) {
    router_ = &router;
    leads_alone_ = is_in_first_shard && engine.leads();
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    if (leads_alone_ && !table_matches_file()) await_declaration();
}

void Keys::stop() {
    thread_ = {};
    std::unique_lock lock(mutex_);
    const auto left = std::exchange(waiters_, {});
    router_ = nullptr;
    lock.unlock();
    for (const auto& waiter : left) waiter.then(false);
}

void Keys::redeclare(std::vector<auth::Credential> file) {
    {
        const std::lock_guard lock(mutex_);
        file_ = std::move(file);
        ++declaration_.reading;
        declaration_.is_due = true;
        rebuild();
    }
    await_declaration();
}

std::vector<auth::Credential> Keys::declared() const {
    const std::lock_guard lock(mutex_);
    return file_;
}

std::vector<std::string> Keys::unreadable() const {
    const std::lock_guard lock(mutex_);
    return unreadable_;
}

/// The answer to the first declaration tells how recent the table must be.
Status Keys::ready() const {
    const std::lock_guard lock(mutex_);
    was_ready_ = was_ready_ || leads_alone_ || is_met({{}, 1});
    if (was_ready_) return {};
    return fail(Code::unavailable, "it has not caught up with the keys of its cluster");
}

bool Keys::table_matches_file() const {
    const auto table = keyring_.table();
    const std::lock_guard lock(mutex_);
    const auto is_in_table = [&table](const auth::Credential& key) {
        const auto* known = table->find(key.id);
        return known && known->space == key.space && known->enabled == key.enabled &&
               known->allow_sha1 == key.allow_sha1 &&
               known->allow_unsigned_at == key.allow_unsigned_at &&
               known->secret->is(key.secret_key, key.token);
    };
    return tenants_.keys.size() <= file_.size() && std::ranges::all_of(file_, is_in_table);
}

void Keys::when_current(LogIndex index, Then then) { wait({index, 0, {}, std::move(then)}); }

void Keys::when_declared(Then then) {
    std::unique_lock lock(mutex_);
    const auto reading = declaration_.reading;
    lock.unlock();
    wait({{}, reading, {}, std::move(then)});
}

void Keys::await_declaration() {
    const auto ended = std::make_shared<std::promise<void>>();
    const auto end = ended->get_future();
    when_declared([ended](bool) { ended->set_value(); });  // if not now, it takes effect later
    end.wait();
}

bool Keys::is_met(const Waiter& waiter) const {
    if (waiter.reading == 0) return in_force_ >= waiter.index;
    return declaration_.answered >= waiter.reading && in_force_ >= declaration_.index;
}

void Keys::wait(Waiter waiter) {
    std::unique_lock lock(mutex_);
    if (const bool is_so = is_met(waiter); is_so || !router_) {
        lock.unlock();
        return waiter.then(is_so);
    }
    waiter.deadline = clock_.steady() + key_change_timeout;
    waiters_.push_back(std::move(waiter));
    has_news_ = true;
    woken_.notify_one();
}

/// Calls others only without the lock: that may make this thread work on the group, which calls
/// `know`.
void Keys::run(const std::stop_token& stop) {
    name_thread("keys");
    std::unique_lock lock(mutex_);
    while (!stop.stop_requested()) {
        if (next_expiry_ && *next_expiry_ <= clock_.wall()) rebuild();
        has_news_ = false;
        const auto now = clock_.steady();
        const bool is_changed = std::exchange(is_changed_, false);
        const auto as_of = tenants_.as_of;
        const bool declares =
            declaration_.is_due && !declaration_.is_under_way && declaration_.next_try <= now;
        lock.unlock();
        if (is_changed) options_.on_change();
        if (declares) declare();
        lock.lock();
        in_force_ = as_of;
        std::vector<std::pair<Then, bool>> ended;
        std::erase_if(waiters_, [&](const Waiter& waiter) {
            const bool is_so = is_met(waiter), ends = is_so || waiter.deadline <= now;
            if (ends) ended.emplace_back(waiter.then, is_so);
            return ends;
        });
        lock.unlock();
        for (const auto& [then, is_so] : std::exchange(ended, {})) then(is_so);
        lock.lock();
        const auto has_news = [this] { return has_news_; };
        if (const auto wake = next_wake()) {
            woken_.wait_for(lock, stop, *wake - clock_.steady(), has_news);
        } else {
            woken_.wait(lock, stop, has_news);
        }
    }
}

std::optional<Steady> Keys::next_wake() const {
    std::optional<Steady> wake;
    const auto sooner = [&wake](Steady at) { wake = std::min(wake.value_or(at), at); };
    if (declaration_.is_due && !declaration_.is_under_way) sooner(declaration_.next_try);
    if (!waiters_.empty()) sooner(waiters_.front().deadline);
    if (next_expiry_)
        sooner(clock_.steady() + std::min(*next_expiry_ - clock_.wall(), expiry_sleep_max));
    return wake;
}

/// Always sends the whole file: the state knows what this node read last.
void Keys::declare() {
    std::unique_lock lock(mutex_);
    declaration_.is_due = false;
    declaration_.is_under_way = true;
    const auto reading = declaration_.reading;
    const auto file = file_;
    lock.unlock();
    broker::DeclareKeys command;
    command.node = options_.self;
    const auto roots = root_keys();
    for (const auto& key : file) command.keys.push_back(declaration_of(key, *roots));
    router_->ask(std::make_shared<cluster::OwnErrand>(
        clock_.steady(), cluster::Call{broker::Command{{}, std::move(command)}},
        [this, reading](const broker::Answer& answer) { on_declared(reading, answer); }));
}

void Keys::on_declared(std::uint64_t reading, const broker::Answer& answer) {
    const std::lock_guard lock(mutex_);
    declaration_.is_under_way = false;
    has_news_ = true;
    woken_.notify_one();
    if (answer.outcome) {
        const auto& outcome = std::get<broker::KeysDeclared>(*answer.outcome);
        for (const auto& change : outcome.ignored)
            log::warn("key_change_ignored", {{"detail", change}});
        log_file_operators(file_, *keyring_.table());
        if (reading > 1) log::info("keys_reloaded", {{"keys", file_.size()}});
        declaration_.answered = reading;
        declaration_.index = outcome.index;
        return;
    }
    const auto& refusal = answer.outcome.error();
    if (is_unanswered(refusal.reason)) return try_again();
    const bool is_first_refusal = std::exchange(declaration_.answered, reading) != reading;
    const auto detail = protocol::wire_error(refusal).text;
    if (!is_passing(refusal.reason)) return log::error("keys_not_declared", {{"detail", detail}});
    if (is_first_refusal) log::warn("keys_not_declared", {{"detail", detail}});
    try_again();
}

void Keys::try_again() {
    declaration_.is_due = true;
    declaration_.next_try = clock_.steady() + declaration_.pause;
    declaration_.pause = std::min(2 * declaration_.pause, declaration_pause_max);
}

}  // namespace cmq::node
