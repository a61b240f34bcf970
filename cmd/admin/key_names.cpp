#include "cmd/admin/key_names.h"

#include "base/text.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

/// Neither a broker without names nor a rate limit may prevent a revocation by id.
Result<std::optional<broker::KeyView>> key_if_known(Result<std::optional<broker::KeyView>> found) {
    for (const auto code : {Code::not_found, Code::invalid, Code::exists, Code::throttled})
        if (!found && found.error().code == code) return std::nullopt;
    return found;
}

}  // namespace

Result<std::string> resolve_key_id(const Context& context, client::Tenants tenants,
                                   const std::string& word,
                                   const std::optional<std::string>& space) {
    if (!space && word.starts_with("AKID")) return word;
    const auto home = space ? space : context.worker_namespace();
    const auto named = CMQ_TRY(key_if_known(tenants.key_named(word, home)));
    if (!named && !space) return word;
    const auto by_id = tenants.key(word);
    if (!by_id && by_id.error().code != Code::not_found) return tl::unexpected(by_id.error());
    if (!by_id) return named ? named->key.id : word;
    const bool is_at_home = named ? named->key.space == by_id->key.space
                                  : equal_ignoring_case(*space, by_id->namespace_name) ||
                                        *space == std::to_string(by_id->key.space.value);
    if (is_at_home) return word;
    if (named && space) return named->key.id;
    // A team chooses the ids that it imports, so they must not capture the names of others.
    const auto elsewhere =
        "the key with that id is in namespace " + in_quotes(by_id->namespace_name);
    if (!named) return fail(Code::not_found, elsewhere);
    return fail(Code::exists, elsewhere + ", and another key has that name; give --namespace");
}

}  // namespace cmq::cmd
