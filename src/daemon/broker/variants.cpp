// Instantiates the broker's large variants, and the traits of queries, for all other sources.
#include "base/large_variant_members.h"
#include "broker/reply.h"

template class cmq::LargeVariant<cmq::broker::AnyAction>;
template class cmq::LargeVariant<cmq::broker::AnyQuestion>;
template class cmq::LargeVariant<cmq::broker::AnyReply>;

namespace cmq::broker {

QueryTraits traits_of(const Question& question) {
    return std::visit([](const auto& asked) { return asked.traits(); }, question);
}

}  // namespace cmq::broker
