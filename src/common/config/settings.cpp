#include "config/settings.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <set>

#include "base/text.h"
#include "base/text_input.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/invitation.h"
#include "config/yaml.h"

namespace cmq::config {
namespace {

namespace fs = std::filesystem;

constexpr std::array names{setting::endpoint,   setting::ca_file,         setting::secret_id,
                           setting::secret_key, setting::secret_key_file, setting::context,
                           setting::timeout,    setting::output,          setting::color};

using Layer = std::map<std::string, Setting>;

std::string with_prefix(std::string_view prefix, std::string_view name, char joint, bool upper) {
    std::string text(prefix);
    for (const char c : name) {
        if (c == '_') {
            text += joint;
        } else {
            text += upper && c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
        }
    }
    return text;
}

Layer flag_layer(const std::map<std::string, std::string>& flags) {
    Layer layer;
    for (const auto& [name, value] : flags)
        layer[name] = {name, name == setting::secret_id ? std::string(bare_value(value)) : value,
                       "flag " + with_prefix("--", name, '-', false), Source::flag};
    return layer;
}

Layer environment_layer(const Surroundings& surroundings) {
    Layer layer;
    for (const auto name : names) {
        const auto variable = with_prefix("CMQ_", name, '_', true);
        // Variables often come from a file, and bring its byte order mark or line end along.
        const std::string value(bare_value(surroundings.variable(variable).value_or("")));
        if (!value.empty())
            layer[std::string(name)] = {std::string(name), value, "variable " + variable,
                                        Source::environment};
    }
    return layer;
}

/// Finds .cmq.yaml in this directory or above. Files of other users are ignored: they could
/// redirect messages to another broker.
std::optional<fs::path> find_project_file(const fs::path& directory) {
    for (auto folder = directory; !folder.empty(); folder = folder.parent_path()) {
        const auto file = folder / ".cmq.yaml";
        struct stat about {};
        const bool there = ::stat(file.c_str(), &about) == 0;
        if (there && (about.st_uid == ::geteuid() || about.st_uid == 0)) return file;
        if (folder == folder.parent_path()) break;
    }
    return {};
}

/// Relative paths in a file start at its directory.
std::string from_file(const fs::path& file, std::string_view name, const std::string& value) {
    const bool is_path = name == setting::ca_file || name == setting::secret_key_file;
    return is_path ? (file.parent_path() / value).lexically_normal().string() : value;
}

Result<Layer> project_layer(const fs::path& file) {
    const auto source = file.string();
    const auto text = CMQ_TRY(read_text(file));
    const auto root = CMQ_TRY(parse_yaml(text, source, Scalars::any_bytes));
    Layer layer;
    if (root.kind == Yaml::Kind::nothing) return layer;
    if (root.kind != Yaml::Kind::map)
        return tl::unexpected(wrong_at(source, root.place, "a map of settings is expected"));
    for (std::size_t at = 0; at < root.keys.size(); ++at) {
        const auto& key = root.keys[at];
        const auto& value = root.items[at];
        if (key.name == setting::secret_key)
            return tl::unexpected(wrong_at(source, key.place,
                                           "a project file holds no secrets; use secret_key_file"));
        if (std::find(names.begin(), names.end(), key.name) == names.end())
            return tl::unexpected(
                wrong_at(source, key.place, "\"" + key.name + "\" is not a setting"));
        if (value.kind != Yaml::Kind::scalar || value.text.empty())
            return tl::unexpected(wrong_at(source, value.place, key.name + " must be a text"));
        layer[key.name] = {key.name, from_file(file, key.name, value.text),
                           source + ':' + std::to_string(key.place.line), Source::project,
                           file.parent_path()};
    }
    return layer;
}

Layer context_layer(const NamedContext& context, const fs::path& file) {
    const auto origin = "context " + context.name + " in " + file.string();
    Layer layer;
    const auto add = [&](std::string_view name, const std::string& value) {
        if (value.empty()) return;
        layer[std::string(name)] = {std::string(name), from_file(file, name, value), origin,
                                    Source::context, context.endpoint};
    };
    add(setting::endpoint, context.endpoint);
    add(setting::ca_file, context.ca_file);
    add(setting::secret_id, context.secret_id);
    add(setting::secret_key, context.secret_key);
    add(setting::secret_key_file, context.secret_key_file);
    return layer;
}

bool has_key(const Layer& layer) {
    return layer.contains(std::string(setting::secret_key)) ||
           layer.contains(std::string(setting::secret_key_file));
}

/// Adds the settings of `lower` that `upper` lacks. The two kinds of keys count as one setting.
void fall_back(Layer& upper, const Layer& lower) {
    const bool key_is_given = has_key(upper);
    for (const auto& [name, value] : lower) {
        const bool is_key = name == setting::secret_key || name == setting::secret_key_file;
        if (!is_key || !key_is_given) upper.emplace(name, value);
    }
}

/// CMQ_INVITE stands for four variables, each of which overrides its part.
Status fall_back_to_invitation(Layer& environment, const Surroundings& surroundings) {
    const std::string line(bare_value(surroundings.variable("CMQ_INVITE").value_or("")));
    if (line.empty()) return {};
    const std::string origin(invitation_origin);
    const auto invitation = decode_invitation(line);
    if (!invitation) return fail_in(origin, invitation.error());
    Layer layer;
    const auto add = [&](std::string_view name, const std::string& value) {
        layer[std::string(name)] = {std::string(name), value, origin, Source::environment};
    };
    add(setting::endpoint, invitation->endpoints);
    add(setting::secret_id, invitation->secret_id);
    add(setting::secret_key, invitation->secret_key);
    if (!invitation->authority.empty()) {
        const auto file = CMQ_TRY(file_in_memory(invitation->authority));
        add(setting::ca_file, file);
    }
    fall_back(environment, layer);
    return {};
}

bool is_complete(const Layer& layer) {
    return layer.contains(std::string(setting::endpoint)) &&
           layer.contains(std::string(setting::secret_id)) && has_key(layer);
}

std::set<std::string> addresses_in(std::string_view endpoints) {
    std::set<std::string> all;
    while (!endpoints.empty()) {
        const auto end = std::min(endpoints.find(','), endpoints.size());
        auto address = lower(trimmed(endpoints.substr(0, end)));
        while (address.ends_with('/')) address.pop_back();
        all.insert(std::move(address));
        endpoints.remove_prefix(std::min(end + 1, endpoints.size()));
    }
    return all;
}

/// Whether all addresses of `endpoints` are among those of `known`.
bool covers(std::string_view known, std::string_view endpoints) {
    return std::ranges::includes(addresses_in(known), addresses_in(endpoints));
}

/// Returns the endpoint if a project file sets it, else null.
const Setting* projects_endpoint(const Layer& layer) {
    const auto found = layer.find(std::string(setting::endpoint));
    const bool is_there = found != layer.end() && found->second.source == Source::project;
    return is_there ? &found->second : nullptr;
}

/// The CA file of a project file is used for its own address only: it must not make another server
/// trusted in place of the user's broker.
void fall_back_to_project(Layer& upper, Layer project) {
    const std::string endpoint(setting::endpoint);
    if (upper.contains(endpoint) || !project.contains(endpoint))
        project.erase(std::string(setting::ca_file));
    fall_back(upper, project);
}

/// The named context; else, for the address of a project file, the context with that address; else
/// the current one.
std::string choose_context(const Contexts& contexts, const Layer& upper, const std::string& named) {
    if (!named.empty()) return named;
    if (const auto* endpoint = projects_endpoint(upper))
        for (const auto& context : contexts.all)
            if (covers(context.endpoint, endpoint->value)) return context.name;
    return contexts.current;
}

/// Keeps one CA file for the address of a project file: that of the context if it has the same
/// address, else that of the project.
void choose_authority(Layer& project, Layer& context, bool context_has_address) {
    const std::string ca_file(setting::ca_file);
    if (!context_has_address) {
        context.erase(ca_file);
    } else if (const auto found = project.find(ca_file);
               found != project.end() && found->second.source == Source::project) {
        project.erase(found);
    }
}

Status fall_back_to_context(Layer& upper, const Surroundings& surroundings,
                            const std::string& named, const std::string& origin) {
    const auto path = user_file(surroundings);
    if (!path && named.empty()) return {};  // no home, no user file
    if (!path) return tl::unexpected(path.error());
    const auto contexts = CMQ_TRY(read_contexts(*path));
    const auto name = choose_context(contexts, upper, named);
    if (name.empty()) return {};
    const auto* context = contexts.find(name);
    if (!context)
        return fail(Code::invalid, "context \"" + name + "\" (" +
                                       (origin.empty() ? path->string() : origin) +
                                       ") does not exist; see: cmq context list");
    auto layer = context_layer(*context, *path);
    if (const auto* endpoint = projects_endpoint(upper))
        choose_authority(upper, layer, covers(context->endpoint, endpoint->value));
    fall_back(upper, layer);
    const std::string setting_name(setting::context);
    upper.emplace(setting_name, Setting{setting_name, name, path->string(), Source::context});
    return {};
}

bool is_project(const Layer& layer) {
    return !layer.empty() && layer.begin()->second.source == Source::project;
}

/// Whether `file` is in `folder`, with all links resolved.
bool is_within(const fs::path& file, const fs::path& folder) {
    std::error_code failed;
    const auto whole = fs::weakly_canonical(file, failed);
    const auto top = fs::weakly_canonical(folder, failed);
    return !failed && std::ranges::mismatch(top, whole).in1 == top.end();
}

/// A project that somebody else wrote must not select other keys of the user. Nor may its own key
/// sign requests to the user's broker: their messages would belong to that key.
Status check_projects_key(const Setting& key, const Setting& endpoint) {
    if (!is_within(key.value, key.belongs_to))
        return fail(Code::invalid, key.origin + ": the key " + key.value +
                                       " is outside of the project. If it is yours, name it "
                                       "yourself: --secret-key-file or CMQ_SECRET_KEY_FILE, or cmq "
                                       "context add");
    if (endpoint.source != Source::context) return {};
    return fail(Code::invalid, key.origin + ": a key without an endpoint signs nothing for " +
                                   endpoint.value + " (" + endpoint.origin +
                                   "). Give the endpoint beside it");
}

}  // namespace

Result<Settings> Settings::resolve(const std::map<std::string, std::string>& flags,
                                   const Surroundings& surroundings, ContextFrom from) {
    std::vector<Layer> layers{flag_layer(flags), environment_layer(surroundings)};
    if (!flags.contains(std::string(setting::context)))
        CMQ_TRY(fall_back_to_invitation(layers.back(), surroundings));
    if (const auto file = find_project_file(surroundings.directory))
        layers.push_back(CMQ_TRY(project_layer(*file)));
    Layer merged;
    bool context_is_named = false;
    for (const auto& layer : layers) {
        if (is_project(layer)) {
            fall_back_to_project(merged, layer);
        } else {
            fall_back(merged, layer);
        }
        const auto named = layer.find(std::string(setting::context));
        const bool counts = from == ContextFrom::anywhere || &layer == &layers.front();
        if (named == layer.end() || context_is_named || !counts) continue;
        context_is_named = true;
        CMQ_TRY(
            fall_back_to_context(merged, surroundings, named->second.value, named->second.origin));
    }
    if (!context_is_named && from == ContextFrom::anywhere && !is_complete(merged))
        CMQ_TRY(fall_back_to_context(merged, surroundings, {}, {}));
    Settings settings;
    for (const auto name : names)
        if (const auto found = merged.find(std::string(name)); found != merged.end())
            settings.all_.push_back(found->second);
    return settings;
}

const Setting* Settings::find(std::string_view name) const {
    for (const auto& known : all_)
        if (known.name == name) return &known;
    return nullptr;
}

std::string Settings::value(std::string_view name) const {
    const auto* found = find(name);
    return found ? found->value : std::string();
}

const Setting* Settings::key() const {
    const auto* text = find(setting::secret_key);
    return text ? text : find(setting::secret_key_file);
}

Result<std::string> Settings::read_secret_key() const {
    CMQ_TRY(check_key());
    const auto* given = key();
    if (!given) return std::string();
    if (given->name == setting::secret_key) return std::string(bare_value(given->value));
    auto secret = read_secret(given->value);
    if (secret) return secret;
    return fail(Code::invalid, "no secret key: " + secret.error().message + " (" + given->origin +
                                   "); other brokers: cmq context list");
}

Status Settings::check_key() const {
    const auto* given = key();
    const auto* endpoint = find(setting::endpoint);
    if (!given || !endpoint) return {};
    if (given->source == Source::project) return check_projects_key(*given, *endpoint);
    const bool is_meant = endpoint->source != Source::project || given->source == Source::flag ||
                          covers(given->belongs_to, endpoint->value);
    if (is_meant) return {};
    return fail(Code::invalid,
                "the address " + endpoint->value + " comes from the project file (" +
                    endpoint->origin + "), and the key was not given for it (" + given->origin +
                    "). If you trust that broker with messages signed by this key, name it "
                    "yourself: --endpoint or CMQ_ENDPOINT, or cmq context add");
}

}  // namespace cmq::config
