#!/usr/bin/env bash
# write_answers.sh BUILD: prints 676c683c-answers.txt. BUILD is the folder of that release's binary
# and objects, "$(dirname "$(tests/releases/build.sh 676c683c)")". CXX must be its compiler.
#
# The file holds random answers of every kind as that release sent them between nodes, with digests of its bytes in each
# version of answers and in JSON. answer_bytes.cpp checks that today's code produces the same bytes.
set -euo pipefail
build=${1:?give the build folder of the release}
program=$(mktemp)
trap 'rm -f "$program"' EXIT
mapfile -t objects < <(find "$build" -name '*.o' ! -path "$build/tests/*")
read -ra libraries <<<"$(cat "$build"/libraries/*.libs)"

# The main() below comes first, and so replaces that of the release.
"${CXX:-c++}" -std=c++20 -I"$build/../../src" -I"$build/../.." -I"$(dirname "$0")" -o "$program" \
    -Wl,--allow-multiple-definition,-S -x c++ - -x none "${objects[@]}" "${libraries[@]}" <<'END'
#include <iostream>
#include <set>

#include "answer_bytes.h"
#include "tests/support/random_fields.h"

using namespace cmq;
using namespace cmq::broker;

// Makes a random reply valid, and returns its number of bodies.
std::size_t constrain(auto&) { return 0; }
std::size_t constrain(Sent& sent) { return sent.count %= 4, 0; }
std::size_t constrain(Received& received) { return received.deliveries.size(); }
std::size_t constrain(Peeked& page) {
    for (auto& item : page.items)
        if (!item.result) item.result = std::make_shared<JobResult>();
    return page.items.size();
}
std::size_t constrain(Watched& watched) { return constrain(watched.page); }

int main() {
    std::set<std::string> seen;
    for (std::size_t kind = 0; kind <= std::variant_size_v<AnyReply>; ++kind)
        for (const auto seed : {0, 4, 8, 12, 1, 5, 9, 3}) {
            support::RandomFields random(16 * kind + seed);
            Answer answer{tl::unexpected(Refusal{}), {}};
            random.fill(answer.outcome.error());
            if (kind < std::variant_size_v<AnyReply>) {
                Reply reply;
                random.choose(reply, kind);
                const auto count = std::visit([](auto& one) { return constrain(one); }, reply);
                answer = {reply, std::vector(count, Body{make_blob(""), "body"})};
            }
            const auto sent = cluster::encode(answer, releases::released_answers);
            if (!seen.insert(sent).second) continue;
            std::cout << base64_encode(sent);
            for (const auto& each : releases::encodings_of(cluster::decode_answer(sent).value()))
                std::cout << ' ' << releases::short_digest(each.second);
            std::cout << '\n';
        }
}
END
"$program"
