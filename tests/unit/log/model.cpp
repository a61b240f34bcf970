#include "tests/unit/log/model.h"

#include <algorithm>

namespace cmq::log::test {
namespace {

std::string text(raft::Index index) { return "index " + std::to_string(index.value); }

bool same(const raft::Entry& a, const raft::Entry& b) {
    return a.index == b.index && a.term == b.term && a.kind == b.kind && a.chain == b.chain &&
           *a.payload == *b.payload;
}

tl::unexpected<Error> wrong(std::string what) { return fail(Code::internal, std::move(what)); }

tl::unexpected<Error> unreadable(const std::string& what, const Error& error) {
    return fail(error.code == Code::corrupt ? Code::corrupt : Code::internal,
                what + ": " + error.message);
}

Status compare_tail(const Tail& tail, const Model& model) {
    if (tail.hard != model.hard) return wrong("another hard state");
    if (tail.base != model.base) return wrong("another base");
    if (tail.last != model.last)
        return wrong(text(tail.last) + ": ends here, not at " + std::to_string(model.last.value));
    const auto last = model.entries.find(model.last.value);
    const auto chain = last == model.entries.end() ? model.base.chain : last->second.chain;
    if (tail.chain != chain) return wrong(text(tail.last) + ": another chain at the end");
    std::vector<std::pair<raft::Index, raft::Term>> terms;
    for (const auto& [index, entry] : model.entries) {
        if (index <= model.base.index.value || index > model.last.value) continue;
        if (terms.empty() || terms.back().second != entry.term)
            terms.emplace_back(raft::Index{index}, entry.term);
    }
    // The first may go on in the term of the base.
    auto found = tail.terms;
    if (found != terms && !terms.empty() && terms[0].second == model.base.term)
        terms.erase(terms.begin());
    if (found != terms) return wrong("other terms");
    return {};
}

Status compare_entries(Node& node, const Model& model) {
    const auto from = std::max(model.base.index.value, model.durable_applied.value) + 1;
    auto expected = model.entries.lower_bound(from);
    const auto replayed = node.log->replay({from}, [&](const raft::Entry& entry) -> Status {
        if (expected == model.entries.end() || !same(expected->second, entry)) {
            return wrong(text(entry.index) + ": replayed, but not what was written");
        }
        ++expected;
        return {};
    });
    if (!replayed) return unreadable(text({from}) + ": replay", replayed.error());
    if (expected != model.entries.end())
        return wrong(text(expected->second.index) + ": acknowledged, but not replayed");
    std::map<raft::Index, raft::Entry> active;  // cannot be read from the archive
    CMQ_TRY(node.log->replay_active(
        first_group, [&](const raft::Entry& entry) { active.emplace(entry.index, entry); }));
    for (const auto& [index, entry] : model.entries) {
        if (index >= from) break;
        if (!is_live({index}, model.durable_applied)) continue;
        const auto here = active.find({index});
        const auto found =
            here != active.end() ? Result<raft::Entry>(here->second) : node.archive->read({index});
        if (!found) return unreadable(text({index}), found.error());
        if (!same(entry, *found)) return wrong(text({index}) + ": not what was written");
    }
    return {};
}

Status compare_open(Node& node, const Model& model) {
    const auto& tail = node.log->recovered().tail;
    if (!tail) {
        if (model.last == raft::Index{} && model.hard == raft::HardState{}) return {};
        return wrong("the log is lost");
    }
    CMQ_TRY(compare_tail(*tail, model));
    return compare_entries(node, model);
}

}  // namespace

void Model::apply(const Commit& commit) {
    for (const auto& next_base : commit.bases) {
        const bool goes_on = next_base.index <= last && term_at(next_base.index) == next_base.term;
        if (!goes_on) {
            entries.erase(entries.upper_bound(base.index.value), entries.end());
            last = next_base.index;
        }
        base = next_base;
    }
    for (const auto& entry : commit.entries) {
        entries.erase(entries.lower_bound(entry.index.value), entries.end());
        entries[entry.index.value] = entry;
        last = entry.index;
    }
    if (!commit.hard.empty()) hard = commit.hard.back();
}

std::uint64_t Model::chain_at(raft::Index index) const {
    if (index == raft::Index{}) return 0;
    return index == base.index ? base.chain : entries.at(index.value).chain;
}

raft::Term Model::term_at(raft::Index index) const {
    if (index == raft::Index{}) return {};
    return index == base.index ? base.term : entries.at(index.value).term;
}

bool is_live(raft::Index index, raft::Index applied) {
    if (index > applied) return true;
    const auto age = applied.value - index.value;
    const auto luck = (index.value * 2654435761u) >> 7;
    if (index.value / 64 % 3 == 1) return age < 30;
    return age < (luck % 4 == 0 ? 60 : 10);
}

Options small_segments(Planted planted) {
    Options options;
    options.directory = "data/log";
    options.segment_bytes = 128 * 1024;
    options.planted = planted;
    return options;
}

raft::Entry entry_after(const Model& model, raft::Index index, raft::Term term,
                        std::string payload) {
    const auto before = model.chain_at(raft::Index{index.value - 1});
    const auto chain = raft::chain_of(raft::Kind::command, payload, before);
    return {index, term, raft::Kind::command, chain, make_blob(std::move(payload))};
}

Commit next(const Model& model, std::string payload) {
    const auto term = std::max(model.term_at(model.last), raft::Term{1});
    Commit commit;
    commit.entries.push_back(entry_after(model, raft::next(model.last), term, std::move(payload)));
    return commit;
}

Status Node::open() {
    close();
    archive = std::make_unique<Archive>(files, options);
    log = CMQ_TRY(Log::open(files, options, *archive));
    return {};
}

void Node::close() {
    log.reset();
    archive.reset();
}

Result<Journal> Node::append(const Commit& commit) {
    in_doubt = commit;
    auto appended = CMQ_TRY(log->append(commit));
    model.apply(commit);
    in_doubt.reset();
    if (appended.sealed) archive->adopt(std::move(appended.sealed));
    return appended.journal;
}

Status Node::tidy(raft::Index durable_applied) {
    model.durable_applied = durable_applied;
    const auto live = [&](raft::Index first, raft::Index last) {
        for (auto index = first; index <= last; ++index.value)
            if (is_live(index, durable_applied)) return true;
        return false;
    };
    while (CMQ_TRY(archive->tidy_up({durable_applied, durable_applied}, live))) continue;
    std::erase_if(model.entries, [&](const auto& one_entry) {
        return one_entry.first < model.base.index.value &&
               !is_live({one_entry.first}, durable_applied);
    });
    return {};
}

Result<raft::Entry> Node::read(raft::Index index) {
    auto found = archive->read(index);
    if (found || found.error().code != Code::not_found) return found;
    std::optional<raft::Entry> replayed;
    CMQ_TRY(log->replay(index, [&](const raft::Entry& entry) {
        if (entry.index == index) replayed = entry;
        return Status{};
    }));
    if (replayed) return *replayed;
    return found;
}

Status compare(store::Files& files, const Options& options, const Model& model,
               const std::optional<Commit>& in_doubt) {
    Node node(files, options);
    if (const auto opened = node.open(); !opened) return unreadable("open", opened.error());
    auto compared = compare_open(node, model);
    if (compared || !in_doubt) return compared;
    auto with = model;
    with.apply(*in_doubt);
    const auto other = compare_open(node, with);
    if (other) return {};
    compared.error().message += "; or, with the commit in doubt, " + other.error().message;
    return compared;
}

std::string text_of(const Status& status) { return status ? "" : status.error().message; }

std::string Script::payload() {
    const auto size = one_in(9) ? chance_() % 30'000 : chance_() % 300;
    std::string bytes(size, '\0');
    for (std::size_t at = 0; at < bytes.size(); at += 7) bytes[at] = static_cast<char>(chance_());
    return bytes;
}

Commit Script::commit(const Model& model) {
    Commit commit;
    auto grown = model;
    for (auto left = 1 + chance_() % 3; left > 0; --left) {
        auto one_more = next(grown, payload());
        grown.apply(one_more);
        commit.entries.push_back(std::move(one_more.entries[0]));
    }
    return commit;
}

/// A new leader replaces what was not committed, and votes were given in between.
Commit Script::new_term(const Model& model) {
    Commit commit;
    const auto kept = std::max(model.base.index, model.durable_applied);
    const auto from = kept.value + 1 + chance_() % (model.last.value - kept.value + 1);
    const raft::Term term{std::max(model.hard.term, model.term_at(model.last)).value + 1};
    commit.hard.push_back({term, {chance_() % 3}});
    commit.entries.push_back(entry_after(model, {from}, term, payload()));
    return commit;
}

Status Script::step(Node& node) {
    const auto& model = node.model;
    if (one_in(12)) {
        CMQ_TRY(node.archive->fill_pool());
        return node.archive->sync_mark();
    }
    if (one_in(10)) {
        const auto below = chance_() % 12;
        const auto applied = model.last.value > below ? model.last.value - below : 0;
        return node.tidy(std::max(model.durable_applied, raft::Index{applied}));
    }
    auto next_commit = one_in(12) ? new_term(model) : commit(model);
    if (const auto at = model.durable_applied; one_in(8) && at > model.base.index)
        next_commit.bases.push_back({at, model.term_at(at), model.chain_at(at), {{{1}, {2}}, {}}});
    CMQ_TRY(node.append(next_commit));
    return {};
}

}  // namespace cmq::log::test
