// An earlier release, as far as other nodes can tell: it has no topics.
#include "api/format_version.h"

namespace cmq::broker {

FormatVersion newest_format() { return {topic_format.value - 1}; }

}  // namespace cmq::broker
