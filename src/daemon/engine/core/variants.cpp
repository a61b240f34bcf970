// Instantiates the engine's large variant for all other sources.
#include "base/large_variant_members.h"
#include "engine/core/jobs.h"

// Without these, the sources that are compiled together with this one would instantiate them, too.
extern template class cmq::LargeVariant<cmq::broker::AnyAction>;
extern template class cmq::LargeVariant<cmq::broker::AnyQuestion>;
extern template class cmq::LargeVariant<cmq::broker::AnyReply>;

template class cmq::LargeVariant<cmq::engine::AnyEvent>;
