// An earlier release, as far as other nodes can tell. It knows the format in CMQ_PREVIOUS_FORMAT,
// or by default the last one without topics.
#include <cstdlib>
#include <string>

#include "api/format_version.h"

namespace cmq::broker {

FormatVersion newest_format() {
    static const char* const given = std::getenv("CMQ_PREVIOUS_FORMAT");
    return {given != nullptr ? std::stoull(given) : topic_format.value - 1};
}

}  // namespace cmq::broker
