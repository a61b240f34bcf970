#include "config/contexts.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/text.h"
#include "config/files.h"
#include "config/yaml.h"

namespace cmq::config {
namespace {

struct Field {
    std::string_view key;
    std::string NamedContext::*value;
};
constexpr std::array context_fields{Field{"endpoint", &NamedContext::endpoint},
                                    Field{"ca_file", &NamedContext::ca_file},
                                    Field{"secret_id", &NamedContext::secret_id},
                                    Field{"secret_key_file", &NamedContext::secret_key_file},
                                    Field{"secret_key", &NamedContext::secret_key}};

Result<NamedContext> context_of(const Yaml::Key& key, const Yaml& map, std::string_view file) {
    NamedContext context;
    context.name = key.name;
    if (map.kind != Yaml::Kind::map)
        return tl::unexpected(wrong_at(file, map.place, "a context is a map of its settings"));
    for (std::size_t at = 0; at < map.keys.size(); ++at) {
        const auto& name = map.keys[at].name;
        const auto* field = std::find_if(context_fields.begin(), context_fields.end(),
                                         [&](const Field& known) { return known.key == name; });
        if (field == context_fields.end())
            return tl::unexpected(
                wrong_at(file, map.keys[at].place, "\"" + name + "\" is not a key of a context"));
        if (map.items[at].kind != Yaml::Kind::scalar)
            return tl::unexpected(wrong_at(file, map.items[at].place, name + " must be a text"));
        context.*(field->value) = map.items[at].text;
    }
    return context;
}

Status read_all(Contexts& contexts, const Yaml& map, std::string_view file) {
    if (map.kind == Yaml::Kind::nothing) return {};
    if (map.kind != Yaml::Kind::map)
        return tl::unexpected(wrong_at(file, map.place, "contexts must be a map of names"));
    for (std::size_t at = 0; at < map.keys.size(); ++at)
        contexts.all.push_back(CMQ_TRY(context_of(map.keys[at], map.items[at], file)));
    return {};
}

/// A broker that was killed cannot remove its own context. Without its data directory the context
/// has neither a CA nor a key, and a new start writes a new one. A person may also call a remote
/// broker "dev", and keep its files on a disk that is not always mounted; that context stays.
bool has_lost_its_directory(const NamedContext& context) {
    const auto& endpoint = context.endpoint;
    if (!endpoint.starts_with("https://127.0.0.1:") && !endpoint.starts_with("https://[::1]:"))
        return false;
    const auto data = dev_data_of(context);
    std::error_code failure;  // set if we may not look: the directory may still be there
    return data.is_absolute() && !std::filesystem::exists(data, failure) && !failure;
}

/// Parses a text only if it differs from the previous one. A command reads its settings several
/// times, and parsing takes most of that time.
Result<Yaml> parse_unless_known(const std::string& text, const std::string& source) {
    thread_local std::optional<std::pair<std::string, Yaml>> known;
    if (!known || known->first != text) {
        auto root = CMQ_TRY(parse_yaml(text, source, Scalars::any_bytes));
        known.emplace(text, std::move(root));
    }
    return known->second;
}

}  // namespace

void Contexts::remove_if(const std::function<bool(const NamedContext&)>& is_unwanted) {
    if (const auto* in_use = find(current); in_use && is_unwanted(*in_use)) current.clear();
    std::erase_if(all, is_unwanted);
}

const NamedContext* Contexts::find(std::string_view name) const {
    for (const auto& context : all)
        if (context.name == name) return &context;
    return nullptr;
}

void Contexts::put(NamedContext context) {
    for (auto& known : all)
        if (known.name == context.name) {
            known = std::move(context);
            return;
        }
    all.push_back(std::move(context));
}

Result<Contexts> read_contexts(const std::filesystem::path& file) {
    const auto text = read_text(file);
    if (!text && text.error().code == Code::not_found) return Contexts{};
    if (!text) return tl::unexpected(text.error());
    CMQ_TRY(check_private(file));
    const auto name = file.string();
    const auto root = CMQ_TRY(parse_unless_known(*text, name));
    if (root.kind == Yaml::Kind::nothing) return Contexts{};
    if (root.kind != Yaml::Kind::map)
        return tl::unexpected(wrong_at(name, root.place, "a map with \"contexts\" is expected"));
    Contexts contexts;
    for (std::size_t at = 0; at < root.keys.size(); ++at) {
        const auto& key = root.keys[at];
        const auto& value = root.items[at];
        if (key.name == "contexts") {
            CMQ_TRY(read_all(contexts, value, name));
        } else if (key.name == "current" &&
                   (value.kind == Yaml::Kind::scalar || value.kind == Yaml::Kind::nothing)) {
            contexts.current = value.text;
        } else {
            return tl::unexpected(
                wrong_at(name, key.place, "\"" + key.name + "\" is not a key of this file"));
        }
    }
    contexts.remove_if(has_lost_its_directory);
    return contexts;
}

Status write_contexts(const std::filesystem::path& file, const Contexts& contexts) {
    CMQ_TRY(check_not_of_sudo_caller(file));
    std::string text = "# Brokers that cmq knows; see: cmq context --help\n";
    if (!contexts.current.empty()) text += "current: " + yaml_quoted(contexts.current) + '\n';
    text += "contexts:\n";
    for (const auto& context : contexts.all) {
        text += "  " + yaml_quoted(context.name) + ":\n";
        for (const auto& field : context_fields)
            if (const auto& value = context.*(field.value); !value.empty())
                text += "    " + std::string(field.key) + ": " + yaml_quoted(value) + '\n';
    }
    return write_private(file, text);
}

Status change_contexts(const std::filesystem::path& file,
                       const std::function<Status(Contexts&)>& change) {
    CMQ_TRY(check_not_of_sudo_caller(file));
    return with_lock(file, [&]() -> Status {
        auto contexts = CMQ_TRY(read_contexts(file));
        CMQ_TRY(change(contexts));
        return write_contexts(file, contexts);
    });
}

std::filesystem::path nodes_file(const std::filesystem::path& file, const std::string& name) {
    return file.parent_path() / "nodes" / std::filesystem::path(name + ".txt").filename();
}

Status enable_discovery(const std::filesystem::path& file, const NamedContext& context) {
    return write_private(nodes_file(file, context.name), context.endpoint + '\n');
}

std::filesystem::path data_of(const std::filesystem::path& ca_file) {
    const auto folder = ca_file.parent_path();
    const bool is_made = ca_file.filename() == "ca.pem" && folder.filename() == "identity";
    return is_made ? folder.parent_path() : std::filesystem::path();
}

std::filesystem::path dev_data_of(const NamedContext& context) {
    const auto& name = context.name;
    const bool is_dev = name == "dev" || (name.starts_with("dev-") && parse_digits(name.substr(4)));
    return is_dev && context.secret_key.empty() ? data_of(context.ca_file)
                                                : std::filesystem::path();
}

std::string name_for_dev(const Contexts& contexts, const std::filesystem::path& data,
                         const std::function<bool(const std::filesystem::path& data)>& is_gone) {
    const auto numbered = [](std::size_t number) {
        return number == 1 ? std::string("dev") : "dev-" + std::to_string(number);
    };
    const auto last = contexts.all.size() + 1;  // one name more than contexts, so one is free
    for (std::size_t number = 1; number < last; ++number)
        if (const auto* known = contexts.find(numbered(number));
            known && data_of(known->ca_file) / "" == data / "")  // `data` may end with a slash
            return known->name;
    for (std::size_t number = 1; number < last; ++number) {
        const auto* known = contexts.find(numbered(number));
        const auto its_data = known ? data_of(known->ca_file) : std::filesystem::path();
        if (!known || (!its_data.empty() && is_gone(its_data))) return numbered(number);
    }
    return numbered(last);
}

Status check_context_name(std::string_view name) {
    constexpr std::string_view allowed =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
    if (name.empty() || name.size() > 64 || name.find_first_not_of(allowed) != name.npos)
        return fail(Code::invalid, "context name \"" + std::string(name) +
                                       "\": 1 to 64 letters, digits, '-', '_' or '.' are needed");
    return {};
}

}  // namespace cmq::config
