// `cmq context ...` and `cmq config explain`: which broker the commands talk to, and why.
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>

#include "base/hash.h"
#include "base/text.h"
#include "cli/input.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/endpoint.h"
#include "cmd/commands.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/invitation.h"
#include "config/settings.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// The user's file of contexts.
struct UserContexts {
    fs::path file;
    config::Contexts contexts;
};

Result<UserContexts> read_user_contexts() {
    UserContexts user;
    user.file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
    user.contexts = CMQ_TRY(config::read_contexts(user.file));
    return user;
}

/// errors  not_found, with the nearest name.
Result<config::NamedContext> find(const config::Contexts& contexts, const std::string& name) {
    if (const auto* known = contexts.find(name)) return *known;
    std::vector<std::string> names;
    for (const auto& context : contexts.all) names.push_back(context.name);
    auto text = "context \"" + name + "\" does not exist";
    if (const auto meant = nearest(name, names)) text += "; did you mean \"" + *meant + "\"?";
    return fail(Code::not_found, text);
}

Status change_user_contexts(const std::function<Status(config::Contexts&)>& change) {
    const auto file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
    return config::change_contexts(file, change);
}

std::string absolute(const std::string& path) {
    std::error_code gone;  // no working directory: the path stays as it is
    const auto whole = fs::absolute(path, gone);
    return path.empty() || gone ? path : whole.lexically_normal().string();
}

/// Warns of a key file that this user may not read, and names the group that may: that is how the
/// service shares its key.
void warn_if_denied(const fs::path& file, std::ostream& err) {
    if (file.empty() || ::access(file.c_str(), R_OK) == 0 || errno != EACCES) return;
    err << "cmq: warning: you may not read " << printable(file.string());
    struct stat about {};
    auto place = file;
    while (::stat(place.c_str(), &about) != 0 && place.has_relative_path())
        place = place.parent_path();
    const auto* group = (about.st_mode & S_IRGRP) != 0 ? ::getgrgid(about.st_gid) : nullptr;
    if (group && about.st_gid != 0)
        err << "; join its group and log in again: sudo usermod -aG "
            << printable(shell_word(group->gr_name)) << " \"$USER\"";
    err << '\n';
}

/// Reads until the text holds a whole invitation, so that nobody has to end the input.
Result<config::Invitation> read_invitation(const Context& context, Deadline end) {
    constexpr std::size_t text_bytes_max = 1U << 20U;
    RecordReader input(context.in, Records::text_lines, end);
    std::string text;
    while (text.size() < text_bytes_max) {
        const auto line = CMQ_TRY(input.next());
        if (!line) break;
        const bool is_first = text.empty();
        text += *line + '\n';
        // The rest of a paste is read, too, or the shell would run it.
        if (!is_first && input.has_more_now()) continue;
        if (auto whole = config::decode_invitation(text)) return whole;
        if (context.can_ask() && !input.has_more_now() && !input.is_ended())
            context.err << "cmq: no whole invitation yet; paste the rest and press Enter, or "
                           "press Ctrl-D\n";
    }
    auto found = config::decode_invitation(text);
    if (!found) return fail_in("standard input", found.error());
    return found;
}

struct ContextAdd final : Command {
    ContextAdd() : Command("context add", "Save a broker's address and key under a name") {}
    std::string name;
    bool replaces = false;
    bool uses = false;
    bool is_invited = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "As with any command, the address and key come from the options below or the "
            "environment; they are taken from another context only if --context names it. A key "
            "given in CMQ_SECRET_KEY is copied into the user's contexts file (mode 0600). For a "
            "key file, only the path is stored.");
        arguments.about(
            "Over HTTPS, the context learns the addresses of the cluster's nodes whenever it is "
            "used. Commands fall back on them if its own endpoints fail.");
        arguments.required("name", name, "context name: letters, digits, '-', '_' and '.'");
        arguments.flag(
            "--invite", is_invited,
            "read an invitation, as printed by cmq key create --invite, from standard input");
        arguments.flag("--replace", replaces, "replace an existing context with the same name");
        arguments.flag("--use", uses, "also make it the current context");
        arguments.connects();
        arguments.example(
            "cmq context add prod --endpoint https://cmq.example.org:7800 "
            "--secret-id AKID1 --secret-key-file ~/.cmq-key --use",
            "save the context and use it for subsequent commands");
    }

    Status run(Context& context) override {
        CMQ_TRY(config::check_context_name(name));
        auto made = CMQ_TRY(is_invited ? from_input(context) : from_settings(context));
        const auto file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
        const auto added = config::change_contexts(file, [&](config::Contexts& contexts) -> Status {
            if (contexts.find(name) && !replaces)
                return fail(Code::exists, "context \"" + name +
                                              "\" exists already; to overwrite it, add --replace");
            if (!authority_.empty()) {  // The file is named by its contents: contexts share it.
                made.ca_file =
                    file.parent_path() / "ca" / (hex_sha256(authority_).substr(0, 32) + ".pem");
                CMQ_TRY(config::write_private(made.ca_file, authority_));
            }
            contexts.put(made);
            if (uses || contexts.current.empty()) contexts.current = name;
            return config::enable_discovery(file, made);
        });
        if (!added) return added;
        context.out << "added " << name << '\n';
        warn_if_denied(made.secret_key_file, context.err);
        return {};
    }

private:
    Result<config::NamedContext> from_input(const Context& context) {
        namespace setting = config::setting;
        for (const auto other :
             {setting::ca_file, setting::secret_id, setting::secret_key_file, setting::context})
            if (context.has_given(other))
                return fail(Code::invalid,
                            "--invite supplies the CA and the key; only --endpoint can replace a "
                            "part of it");
        Deadline end;
        if (context.has_given(setting::timeout))
            if (const auto limit = CMQ_TRY(context.timeout()))
                end = std::chrono::steady_clock::now() + *limit;
        if (context.can_ask()) context.err << "Paste the invitation: " << std::flush;
        auto given = CMQ_TRY(read_invitation(context, end));
        if (context.has_given(setting::endpoint))
            given.endpoints =
                CMQ_TRY(context.settings(config::ContextFrom::flag)).value(setting::endpoint);
        CMQ_TRY(client::parse_endpoints(given.endpoints));
        authority_ = given.authority;
        return config::NamedContext{name, given.endpoints, {}, given.secret_id,
                                    {},   given.secret_key};
    }

    Result<config::NamedContext> from_settings(const Context& context) {
        namespace setting = config::setting;
        const auto settings = CMQ_TRY(context.settings(config::ContextFrom::flag));
        CMQ_TRY(settings.check_key());
        config::NamedContext made;
        made.name = name;
        made.endpoint = settings.value(setting::endpoint);
        made.ca_file = absolute(settings.value(setting::ca_file));
        made.secret_id = settings.value(setting::secret_id);
        made.secret_key_file = absolute(settings.value(setting::secret_key_file));
        if (made.secret_key_file.empty()) made.secret_key = settings.value(setting::secret_key);
        if (made.endpoint.empty()) return fail(Code::invalid, "--endpoint is missing");
        CMQ_TRY(client::parse_endpoints(made.endpoint));
        const bool has_key = !made.secret_key.empty() || !made.secret_key_file.empty();
        if (made.secret_id.empty() || !has_key)
            return fail(Code::invalid,
                        "--secret-id and --secret-key-file (or CMQ_SECRET_KEY) are needed");
        if (const auto* ca = settings.find(setting::ca_file);
            ca && ca->origin == config::invitation_origin)
            authority_ = CMQ_TRY(config::read_text(ca->value));
        return made;
    }

    std::string authority_;  // of an invitation
};

struct ContextUse final : Command {
    ContextUse() : Command("context use", "Set the current context") {}
    std::string name;

    void describe(Arguments& arguments) override {
        arguments.required("name", name, "context name; see cmq context list")
            .offers(Offer::context);
        arguments.example("cmq context use prod", "send subsequent commands to prod");
    }

    Status run(Context& context) override {
        const auto used = change_user_contexts([&](config::Contexts& contexts) -> Status {
            contexts.current = CMQ_TRY(find(contexts, name)).name;
            return {};
        });
        if (!used) return used;
        context.out << "using " << printable(name) << '\n';
        const auto known = context.settings();
        const auto* endpoint = known ? known->find(config::setting::endpoint) : nullptr;
        if (endpoint && endpoint->source == config::Source::environment)
            context.err << "cmq: warning: " << endpoint->origin
                        << " is set, and overrides any context\n";
        return {};
    }
};

struct ContextRemove final : Command {
    ContextRemove() : Command("context remove", "Remove a context") {}
    std::string name;

    void describe(Arguments& arguments) override {
        arguments.required("name", name, "context name; see cmq context list")
            .offers(Offer::context);
        arguments.example("cmq context remove prod",
                          "forget the context; the broker is not affected");
    }

    Status run(Context& context) override {
        // A script may clean up after a development broker whose context has gone by itself.
        const bool is_dev =
            name == "dev" || (name.starts_with("dev-") && parse_digits(name.substr(4)));
        bool is_gone = false;
        const auto removed = change_user_contexts([&](config::Contexts& contexts) -> Status {
            is_gone = is_dev && !contexts.find(name);
            if (is_gone) return {};
            const auto known = CMQ_TRY(find(contexts, name));
            contexts.remove_if([&](const auto& one) { return one.name == known.name; });
            const auto file = CMQ_TRY(config::user_file(config::surroundings_of_process()));
            std::error_code ignored;  // the next context of this name overwrites it
            fs::remove(config::nodes_file(file, name), ignored);
            return {};
        });
        if (!removed) return removed;
        if (is_gone)
            context.err << "cmq: the context \"" << name << "\" is already gone\n";
        else
            context.out << "removed " << printable(name) << '\n';
        return {};
    }
};

const std::vector<Column> context_columns{
    {"context", "CONTEXT"}, {"endpoint", "ENDPOINT"}, {"in_use", "IN USE"}};

struct ContextList final : Command {
    ContextList() : Command("context list", "List contexts") {}

    void describe(Arguments& arguments) override {
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(context_columns));
        arguments.example("cmq context list", "list all contexts and show which one is current");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto user = CMQ_TRY(read_user_contexts());
        Table table{"contexts", context_columns, {}};
        for (const auto& known : user.contexts.all)
            table.rows.push_back({known.name, known.endpoint, known.name == user.contexts.current});
        print(context.out, table, form);
        return {};
    }
};

const Column secret_column{"secret_key", "secret key"};

Record context_record(const config::NamedContext& known) {
    return {{{{"context", "context"}, known.name},
             {{"endpoint", "endpoint"}, known.endpoint},
             {{"ca_file", "CA file"}, known.ca_file},
             {{"secret_id", "secret id"}, known.secret_id},
             {{"secret_key_file", "secret key file"}, known.secret_key_file}}};
}

struct ContextShow final : Command {
    ContextShow() : Command("context show", "Show the address and key of a context") {}
    std::string name;
    bool reveals = false;

    void describe(Arguments& arguments) override {
        arguments.optional("name", name, "context name; by default the settings now in effect")
            .offers(Offer::context);
        arguments.flag("--reveal", reveals, "include the secret key");
        auto keys = keys_of(context_record(config::NamedContext{}));
        keys.push_back(secret_column.key);
        arguments.output({Format::table, Format::plain, Format::json}, std::move(keys));
        arguments.example("cmq context show dev --reveal -o json",
                          "print the settings that an SDK needs");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto [known, secret] = CMQ_TRY(name.empty() ? in_use(context) : remembered());
        auto record = context_record(known);
        if (reveals) record.fields.emplace_back(secret_column, secret);
        print(context.out, record, form);
        return {};
    }

    struct Shown {
        config::NamedContext known;
        std::string secret;
    };

    Result<Shown> remembered() const {
        const auto user = CMQ_TRY(read_user_contexts());
        auto known = CMQ_TRY(find(user.contexts, name));
        auto secret = reveals ? CMQ_TRY(secret_key(user.file, known)) : std::string();
        return Shown{std::move(known), std::move(secret)};
    }

    /// Variables and the project's file go before contexts.
    Result<Shown> in_use(const Context& context) const {
        const auto all = CMQ_TRY(context.settings());
        const auto* endpoint = all.find(config::setting::endpoint);
        if (!endpoint) return fail(Code::not_found, "no context is in use; see: cmq context list");
        if (const auto* ca = all.find(config::setting::ca_file);
            ca && ca->origin == config::invitation_origin)
            context.err << "cmq: warning: other programs cannot read this ca_file; to save the CA "
                           "of CMQ_INVITE: cmq context add NAME, then cmq context show NAME\n";
        const bool is_context = endpoint->source == config::Source::context;
        config::NamedContext known{is_context ? all.value(config::setting::context) : "",
                                   endpoint->value,
                                   all.value(config::setting::ca_file),
                                   all.value(config::setting::secret_id),
                                   all.value(config::setting::secret_key_file),
                                   {}};
        auto secret = reveals ? CMQ_TRY(all.read_secret_key()) : std::string();
        return Shown{std::move(known), std::move(secret)};
    }

    static Result<std::string> secret_key(const fs::path& file, const config::NamedContext& known) {
        if (!known.secret_key.empty()) return known.secret_key;
        if (known.secret_key_file.empty())
            return fail(Code::not_found, "context \"" + known.name + "\" has no secret key");
        return config::read_secret(file.parent_path() / known.secret_key_file);
    }
};

Record context_record(const std::string& endpoint, std::uint64_t queues) {
    return {{{{"endpoint", "ENDPOINT"}, endpoint}, {{"queues", "QUEUES"}, queues}}};
}

struct ContextCheck final : Command {
    ContextCheck() : Command("context check", "Check that the broker accepts the key") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "The exit status is 0 if the key is accepted, 6 if it is rejected, and 9 if the "
            "connection or the TLS handshake fails.");
        arguments.output({Format::plain, Format::json}, keys_of(context_record({}, 0)));
        arguments.connects();
        arguments.example("cmq context check",
                          "test the connection and key before running a script");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto settings = CMQ_TRY(context.settings());
        auto client = CMQ_TRY(context.connect());
        const auto queues = CMQ_TRY(client.list_queues("", 0, 1));
        const auto endpoint = settings.value(config::setting::endpoint);
        const auto sentence = "ok: " + endpoint + ", " + counted(queues.total, "queue");
        print(context.out, sentence, context_record(endpoint, queues.total), form);
        return {};
    }
};

const std::vector<Column> setting_columns{
    {"setting", "SETTING"}, {"value", "VALUE"}, {"origin", "ORIGIN"}};

struct ConfigExplain final : Command {
    ConfigExplain() : Command("config explain", "Show each setting and where it comes from") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "In order of precedence, settings come from options, the environment, the project file "
            "(.cmq.yaml in the current directory or a parent), the user's contexts, and defaults. "
            "The values of a context have the precedence of the source that selected it. Secrets "
            "are not printed.");
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(setting_columns));
        arguments.connects();
        arguments.example("cmq config explain",
                          "find out why commands connect to a particular broker");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto settings = CMQ_TRY(context.settings());
        Table table{"settings", setting_columns, {}, 3};
        for (const auto& known : settings.all()) {
            const bool is_secret = known.name == config::setting::secret_key;
            table.rows.push_back(
                {known.name, is_secret ? std::string("(set)") : known.value, known.origin});
        }
        const auto add_default = [&](std::string_view name, std::string_view value) {
            if (!settings.find(name))
                table.rows.push_back({std::string(name), std::string(value), "default"});
        };
        add_default(config::setting::output, name_of(form.format));
        add_default(config::setting::color, "auto");
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_context_add() { return std::make_unique<ContextAdd>(); }
MadeCommand make_context_use() { return std::make_unique<ContextUse>(); }
MadeCommand make_context_remove() { return std::make_unique<ContextRemove>(); }
MadeCommand make_context_list() { return std::make_unique<ContextList>(); }
MadeCommand make_context_show() { return std::make_unique<ContextShow>(); }
MadeCommand make_context_check() { return std::make_unique<ContextCheck>(); }
MadeCommand make_config_explain() { return std::make_unique<ConfigExplain>(); }

}  // namespace cmq::cmd
