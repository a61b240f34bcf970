// Any bytes from another node: read as a client's call or as the answer to one, which is written
// the same way again, or refused.

#include <cstdlib>
#include <string_view>

#include "cluster/route/call_codec.h"

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
    using namespace cmq::cluster;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto read = decode_call(bytes))
        if (!decode_call(encode(read->call, read->waited))) std::abort();
    if (const auto answer = decode_answer(std::string(bytes)))
        if (!decode_answer(encode(*answer))) std::abort();
    return 0;
}
