// Any bytes from another node: read as a call about shards or as its answer, which is written the
// same way again, or refused. A change of the directory is also applied.

#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/shards/directory_change.h"
#include "cluster/shards/surroundings.h"

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
    using namespace cmq::cluster;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto call = decode_shard_call(std::string(shards_mark).append(bytes)))
        if (!decode_shard_call(encode(*call))) std::abort();
    const auto answer = decode_shard_answer(bytes);
    if (!answer) return 0;
    if (!decode_shard_answer(encode(*answer))) std::abort();
    const auto* report = std::get_if<ReportAnswer>(&*answer);
    if (!report || !report->change) return 0;
    const auto& change = *report->change;
    cmq::broker::DirectoryCopy copy;
    if (cmq::broker::apply_change(copy, change) && copy.head.version != change.head.version)
        std::abort();
    return 0;
}
