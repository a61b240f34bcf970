// Instantiates the broker's large variants for all other sources.
#include "base/large_variant_members.h"
#include "broker/reply.h"

template class cmq::LargeVariant<cmq::broker::AnyAction>;
template class cmq::LargeVariant<cmq::broker::AnyQuestion>;
template class cmq::LargeVariant<cmq::broker::AnyReply>;
