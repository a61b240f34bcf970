// Each kind of finding is raised, is not raised by a healthy neighbour, and ends with its remedy.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>

#include "tests/unit/diagnosis/cases.h"

namespace cmq::diagnosis::cases {

TEST_SUITE("unit/diagnosis") {
    SCENARIO("every kind of finding has a case") {
        const auto known = all();
        for (const auto& rule : rules)
            CHECK_MESSAGE(std::ranges::count(known, rule.kind, &Case::kind) > 0, rule.kind);
    }

    SCENARIO("a finding begins with its trouble, and ends with its remedy") {
        int number = 0;
        for (const auto& one : all()) {
            ++number;
            INFO("case ", number, ": ", one.kind);
            Site site;
            one.healthy(site);
            for (const auto& finding : diagnose(site).findings)
                FAIL_CHECK("a false alarm: " << finding.kind << ": " << finding.what);
            one.trouble(site);
            const auto found = finding_in(site, one.kind);
            CHECK(found.kind == one.kind);
            CHECK(found.remedy.substr(0, found.remedy.find("   #")) == one.remedy);
            one.cure(site);
            CHECK(finding_in(site, one.kind).what == "");
        }
    }

    SCENARIO("an expiry says how many messages the progress will not save, and when") {
        Site site;
        near_expiry(site.queue());
        const auto what = [&site] { return finding_in(site, "messages-expire").what; };
        site.queue().throughput.taken = 49;
        CHECK(what() == "1 message of queue \"q\" expires in 10 minutes");
        site.queue().throughput.taken = 20;
        CHECK(what() == "30 messages of queue \"q\" expire in 10 minutes");
        site.queue().throughput = {};
        CHECK(what() == "50 messages of queue \"q\" expire in 10 minutes, the first in 9 minutes");
        site.queue().throughput = {.taken = 1, .age = 24h};  // A person has just received one.
        CHECK(what() == "40 messages of queue \"q\" expire in 10 minutes");
    }

    SCENARIO("a schedule's failure stays if an older leader does not tell its message's size") {
        Site site;
        add_schedule(site);
        site.newest().failure = "the message is larger than the queue allows";
        site.newest().body_bytes.reset();
        CHECK(finding_in(site, "schedule-fails").kind == "schedule-fails");
    }
}

}  // namespace cmq::diagnosis::cases
