// Instantiates the engine's large variant for all other sources.
#include "base/large_variant_members.h"
#include "engine/core/jobs.h"

template class cmq::LargeVariant<cmq::engine::AnyEvent>;
