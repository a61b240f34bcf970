// Alone in its file: cmq_previous has another one in its place (tests/previous).
#include "api/format_version.h"

namespace cmq::broker {

FormatVersion newest_format() { return latest_format; }

}  // namespace cmq::broker
