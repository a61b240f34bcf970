#include "api/format_version.h"

namespace cmq::broker {

bool can_read_row(std::uint8_t version, FormatVersion latest) {
    const FormatVersion found{version};
    return found >= oldest_format && found <= latest && found <= newest_format();
}

Error too_new(FormatVersion used, FormatVersion known) {
    return {Code::exists, "this cluster uses format " + std::to_string(used.value) +
                              ", this cmq knows " + std::to_string(known.value) +
                              ": install the release that runs on the other nodes"};
}

}  // namespace cmq::broker
