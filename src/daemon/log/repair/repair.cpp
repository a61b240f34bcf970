#include "log/repair/repair.h"

#include <algorithm>

#include "log/repair/remains.h"
#include "log/repair/survey.h"
#include "log/rows.h"
#include "log/segment.h"

namespace cmq::log {
namespace {

std::vector<std::string> names_of(const FileIndex& entries) {
    std::vector<std::string> names;
    for (const auto& [group, all] : entries)
        for (const auto& entry : all)
            names.push_back("group " + std::to_string(group_of(group).value) + ": entry " +
                            std::to_string(entry.index.value) + ", " +
                            std::to_string(entry.length) + " bytes");
    return names;
}

class Planner {
public:
    Planner(store::Files& files, const Survey& survey, const Options& options)
        : files_(files), survey_(survey) {
        plan_.directory = options.directory;
        plan_.incarnation = options.incarnation;
    }

    Result<RepairPlan> run(const Report& report) {
        for (const auto& finding : report.findings)
            if (finding.severity == Severity::damage) CMQ_TRY(add(finding));
        if (plan_.begins_segment()) CMQ_TRY(look_at_end());
        std::ranges::stable_sort(plan_.steps, {}, &RepairStep::what);
        return std::move(plan_);
    }

private:
    std::uint64_t last_segment() const {
        return survey_.segments.empty() ? 0 : survey_.segments.rbegin()->first;
    }

    bool has(Remedy what, std::uint64_t number) const {
        return std::ranges::any_of(plan_.steps, [&](const RepairStep& step) {
            return step.what == what && step.number == number;
        });
    }

    /// If the last segment is turned into a body file, the log needs a new segment.
    Status add(const Finding& finding) {
        const auto last = last_segment();
        const bool at_end = finding.remedy == Remedy::begin_segment;
        const bool of_last = finding.remedy == Remedy::keep_readable && finding.number == last;
        if (at_end) CMQ_TRY(keep_all_from(last, finding));
        if (finding.remedy == Remedy::keep_readable)
            CMQ_TRY(keep_readable(finding.number, finding));
        if ((at_end || of_last) && !plan_.begins_segment())
            plan_.steps.push_back({Remedy::begin_segment, 0, finding.file, finding.what, {}});
        const bool other = finding.remedy != Remedy::keep_readable && !at_end;
        if (other && !has(finding.remedy, finding.number))
            plan_.steps.push_back(
                {finding.remedy, finding.number, finding.file, finding.what, lost_with(finding)});
        return {};
    }

    static std::vector<std::string> lost_with(const Finding& finding) {
        if (finding.remedy != Remedy::forget) return {};
        return {"all that it held"};
    }

    /// Includes segments that seem never used: the last one looks so if its beginning is damaged.
    Status keep_all_from(std::uint64_t last, const Finding& finding) {
        if (last != 0) CMQ_TRY(keep_readable(last, finding));
        for (const auto number : survey_.unborn) {
            const auto remains = CMQ_TRY(remains_of(files_, survey_.directory, number));
            if (remains.end != Journal{}) CMQ_TRY(keep_readable(number, finding));
        }
        return {};
    }

    Status keep_readable(std::uint64_t number, const Finding& finding) {
        if (has(Remedy::keep_readable, number)) return {};
        const auto remains = CMQ_TRY(remains_of(files_, survey_.directory, number));
        plan_.steps.push_back(
            {Remedy::keep_readable, number, finding.file, finding.what, names_of(remains.damaged)});
        return {};
    }

    Status look_at_end() {
        const auto remains = CMQ_TRY(Remains::read(files_, survey_.directory));
        plan_.end = std::max(remains.end(), survey_.end());
        if (survey_.mark) plan_.end = std::max(plan_.end, survey_.mark->journal);
        plan_.states = remains.states();
        for (auto& [group, state] : plan_.states) {
            const auto& [index, term, chain] = state.last;
            state.base = {index, term, chain, state.base.configuration};
            state.terms.clear();
        }
        for (const auto* all : {&survey_.segments, &survey_.bodies})
            for (const auto& [number, found] : *all) plan_.older.push_back(number);
        for (const auto number : survey_.unborn)
            if (has(Remedy::keep_readable, number)) plan_.older.push_back(number);
        std::ranges::sort(plan_.older);
        if (!plan_.older.empty()) plan_.next_number = plan_.older.back() + 1;
        if (const auto& gone = survey_.listing.gone; !gone.empty())
            plan_.next_number = std::max(plan_.next_number, *gone.rbegin() + 1);
        return {};
    }

    store::Files& files_;
    const Survey& survey_;
    RepairPlan plan_;
};

class Repairer {
public:
    Repairer(store::Files& files, const RepairPlan& plan)
        : files_(files), plan_(plan), directory_{plan.directory} {}

    Status run() {
        CMQ_TRY(files_.make_directory(directory_.root));
        CMQ_TRY(files_.make_directory(directory_.pool()));
        for (const auto& step : plan_.steps) CMQ_TRY(apply(step));
        return files_.sync_directory(directory_.root);
    }

private:
    Status apply(const RepairStep& step) {
        switch (step.what) {
            case Remedy::none:
                return {};
            case Remedy::forget:
                return mark_gone(files_, directory_, step.number);
            case Remedy::begin_segment:
                return begin_segment();
            case Remedy::keep_readable:
                return keep_readable(step.number);
            case Remedy::make_anew:
                return make_anew(step.number);
            case Remedy::set_mark:
                return set_mark();
        }
        return fail(Code::internal, "a step of repair that does not exist");
    }

    /// Once the new segment has its first row, the damaged file is no longer the end of the log.
    Status begin_segment() {
        Options options;
        options.directory = plan_.directory;
        options.grow_first = true;
        Pool pool(files_, options);
        const auto number = plan_.next_number;
        CMQ_TRY(make_segment_files(files_, pool, directory_, number));
        auto rows = CMQ_TRY(Rows::open_segment(files_, directory_.segment(number)));
        const RowName name{number, plan_.end.value + 1};
        const Opening opening{plan_.incarnation, plan_.older, plan_.states};
        return rows.append({name.row, RowKind::opening, encode(opening, name), {}});
    }

    Status keep_readable(std::uint64_t number) {
        const auto body = directory_.body(number);
        const auto remains = CMQ_TRY(remains_of(files_, directory_, number));
        auto writer = CMQ_TRY(BodyWriter::make(files_, directory_, number));
        for (const auto& [group, entries] : remains.entries)
            for (const auto& entry : entries)
                CMQ_TRY(writer.add(group, entry, remains.payload(entry)));
        if (CMQ_TRY(files_.exists(body))) CMQ_TRY(copy_aside(files_, directory_, body));
        CMQ_TRY(std::move(writer).finish(remains.replaced_from));
        CMQ_TRY(move_aside(directory_.wal(number)));
        return move_aside(directory_.segment(number));
    }

    Status make_anew(std::uint64_t number) {
        const auto path = directory_.segment(number);
        if (CMQ_TRY(files_.exists(directory_.body(number)))) return {};  // replaces the segment
        CMQ_TRY(move_aside(path));
        auto file = CMQ_TRY(files_.open(path, store::Open::create));
        const auto bytes = CMQ_TRY(blank_segment());
        CMQ_TRY(file->write(0, bytes));
        CMQ_TRY(file->sync());
        return files_.sync_directory(directory_.root);
    }

    Status move_aside(const std::filesystem::path& file) {
        if (!CMQ_TRY(files_.exists(file))) return {};
        CMQ_TRY(copy_aside(files_, directory_, file));
        CMQ_TRY(files_.remove(file));
        return files_.sync_directory(directory_.root);
    }

    /// At the first row of the new segment, which a log without a mark always gets.
    Status set_mark() {
        CMQ_TRY(Mark::make(files_, directory_, {plan_.incarnation, {plan_.end.value + 1}}));
        return {};
    }

    store::Files& files_;
    const RepairPlan& plan_;
    Directory directory_;
};

const char* name_of(Remedy what) {
    switch (what) {
        case Remedy::none:
            break;
        case Remedy::make_anew:
            return "make anew";
        case Remedy::keep_readable:
            return "keep what can be read of";
        case Remedy::begin_segment:
            return "begin a new segment after";
        case Remedy::forget:
            return "do without";
        case Remedy::set_mark:
            return "write anew";
    }
    return "";
}

}  // namespace

bool RepairPlan::begins_segment() const {
    return std::ranges::any_of(
        steps, [](const RepairStep& step) { return step.what == Remedy::begin_segment; });
}

void RepairPlan::begin_at(const raft::Base& base) {
    auto& state = states[first_group];
    state.base = base;
    state.last = {base.index, base.term, base.chain};
    state.hard.term = std::max(state.hard.term, base.term);
}

std::string RepairPlan::text() const {
    std::string text;
    for (const auto& step : steps) {
        text +=
            std::string(name_of(step.what)) + " " + step.file.string() + " (" + step.reason + ")\n";
        for (const auto& lost : step.given_up) text += "    gives up " + lost + "\n";
    }
    return text;
}

Result<RepairPlan> plan_repair(store::Files& files, const Options& options,
                               const std::optional<std::string>& end_missing) {
    const auto found = CMQ_TRY(survey(files, options.directory));
    auto report = report_of(found);
    if (end_missing)
        report.findings.push_back(
            {options.directory, 0, *end_missing, Severity::damage, Remedy::begin_segment});
    if (end_missing && !found.mark)  // a log that has lost all its files looks like a new one
        report.findings.push_back(
            {found.directory.mark(), 0, "is missing", Severity::damage, Remedy::set_mark});
    return Planner(files, found, options).run(report);
}

Status apply_repair(store::Files& files, const RepairPlan& plan) {
    return Repairer(files, plan).run();
}

}  // namespace cmq::log
