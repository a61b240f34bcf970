// The previous release, as far as other nodes can tell.
#include "api/format_version.h"

namespace cmq::broker {

FormatVersion newest_format() { return oldest_served_format; }

}  // namespace cmq::broker
