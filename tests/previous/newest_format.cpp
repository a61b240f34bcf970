// The previous release, as far as other nodes can tell. CMQ_PREVIOUS_FORMAT names an older one.
#include <cstdlib>
#include <string>

#include "api/format_version.h"

namespace cmq::broker {

FormatVersion newest_format() {
    static const char* const given = std::getenv("CMQ_PREVIOUS_FORMAT");
    return given != nullptr ? FormatVersion{std::stoull(given)} : oldest_served_format;
}

}  // namespace cmq::broker
