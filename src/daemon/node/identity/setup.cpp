#include "node/identity/setup.h"

#include <poll.h>

#include <algorithm>
#include <iomanip>
#include <sstream>

#include "auth/root_keys.h"
#include "base/text.h"
#include "base/text_input.h"
#include "net/addresses.h"
#include "net/tls/tls.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;
constexpr std::size_t text_max = 1u << 20;

/// Letters and digits only, so that keys can be pasted anywhere.
std::string random_word(std::size_t letters) {
    constexpr std::string_view alphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    std::string word;
    while (word.size() < letters) {
        for (const char byte : random_bytes(letters)) {
            const auto value = static_cast<unsigned char>(byte);
            if (value >= 248 || word.size() == letters) continue;  // 4 x 62: no letter is favoured
            word += alphabet[value % 62];
        }
    }
    return word;
}

/// Waits up to 100 ms for the port: a killed broker loses its lock a moment before its ports.
Result<bool> becomes_free(const std::string& address, std::uint16_t port) {
    for (int tries_left = 10; !CMQ_TRY(net::is_free_port(address, port)); --tries_left) {
        if (tries_left == 0) return false;
        ::poll(nullptr, 0, 10);
    }
    return true;
}

/// Reads a file of one line, which an editor may have saved.
Result<std::string> read_value(store::Files& files, const fs::path& file) {
    const auto bytes = CMQ_TRY(read_whole(files, file));
    return std::string(bare_value(decode_text(bytes)));
}

/// Whether there is a key. One with unprintable bytes is damaged, as nobody could type it.
Result<bool> has_key(store::Files& files, const Setup& setup, const fs::path& id_file) {
    for (const auto& file : {id_file, setup.secret_key_file}) {
        if (!CMQ_TRY(files.exists(file))) return false;
        const auto text = CMQ_TRY(read_value(files, file));
        if (text.empty()) return false;
        const auto is_printed = [](char c) { return c >= ' ' && c <= '~'; };
        if (!std::ranges::all_of(text, is_printed)) return false;
    }
    return true;
}

Status make_key(store::Files& files, const Setup& setup, const fs::path& id_file) {
    CMQ_TRY(write_whole(files, setup.secret_key_file, new_secret_key() + "\n"));
    return write_whole(files, id_file, new_key_id() + "\n");
}

Status make_certificates(store::Files& files, const Setup& setup, const fs::path& ca_key,
                         const std::vector<std::string>& names, Stamp now) {
    net::Identity authority;
    if (CMQ_TRY(files.exists(ca_key))) {
        authority.certificate = CMQ_TRY(read_whole(files, setup.ca_file));
        authority.key = CMQ_TRY(read_whole(files, ca_key));
    } else if (const auto folder = ca_key.parent_path();
               CMQ_TRY(files.exists(folder / "node.pem"))) {  // the CA is that of its cluster
        return fail(Code::corrupt, ca_key.string() +
                                       ": is missing. To see the repair options: cmq repair " +
                                       shell_word(folder.parent_path().string()));
    } else {
        authority = CMQ_TRY(net::make_authority(authority_name, now));
        CMQ_TRY(write_whole(files, setup.ca_file, authority.certificate));
        CMQ_TRY(write_whole(files, ca_key, authority.key));
    }
    const auto issued = CMQ_TRY(net::issue_certificate(authority, names, now));
    CMQ_TRY(write_whole(files, setup.key, issued.key));
    return write_whole(files, setup.certificate, issued.certificate);
}

/// Returns false if a new one must be issued.
Result<bool> certificate_stays(store::Files& files, const Setup& setup, const fs::path& ca_key,
                               const std::vector<std::string>& names, Stamp now) {
    if (!CMQ_TRY(files.exists(setup.certificate))) return false;
    net::Identity authority, own;
    authority.certificate = CMQ_TRY(read_if_there(files, setup.ca_file)).value_or("");
    authority.key = CMQ_TRY(read_if_there(files, ca_key)).value_or("");
    own.certificate = CMQ_TRY(read_whole(files, setup.certificate));
    own.key = CMQ_TRY(read_if_there(files, setup.key)).value_or("");
    if (net::is_of_another(authority.certificate, own.certificate)) return true;
    if (!net::has_issued(authority.certificate, own)) return false;
    const auto validity = CMQ_TRY(net::validity(own.certificate));
    const bool is_whole = own.certificate.find(authority.certificate) != std::string::npos;
    const bool is_good = is_whole && validity.includes(now) && net::is_for(own.certificate, names);
    // Without the key of its CA, no other can be issued.
    return is_good || !net::check_authority(authority);
}

constexpr std::size_t first_release_ports = 3;  // HTTPS, HTTP, other nodes

/// Returns no numbers if the file is missing or damaged.
Result<std::vector<std::uint16_t>> read_port_numbers(store::Files& files, const fs::path& file) {
    std::vector<std::uint16_t> numbers;
    for (const auto& word : CMQ_TRY(read_words(files, file))) {
        const auto number = parse_digits(word);
        if (!number || *number > UINT16_MAX) return std::vector<std::uint16_t>();
        numbers.push_back(static_cast<std::uint16_t>(*number));
    }
    return numbers;
}

}  // namespace

bool needs_renewal(const net::Validity& validity, Stamp now) {
    const auto span = validity.until - validity.from + std::chrono::seconds{1};
    return now < validity.from || validity.until <= now + renew_before ||
           span > net::certificate_life;
}

std::string new_key_id() { return "AKID" + random_word(32); }
std::string new_secret_key() { return random_word(32); }

std::vector<std::string> certificate_names(const std::string& listen,
                                           const std::vector<std::string>& more) {
    std::vector<std::string> names{"localhost", "127.0.0.1", "::1"};
    const auto add = [&names](const std::string& name) {
        if (std::ranges::find(names, name) == names.end()) names.push_back(name);
    };
    const auto is_plain = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '.';
    };
    if (const auto host = net::host_name(); !host.empty() && std::ranges::all_of(host, is_plain))
        add(host);
    if (const auto addresses = net::listen_addresses(listen);
        addresses && !net::is_wildcard(listen))
        for (const auto& address : *addresses) add(address);
    for (const auto& name : more) add(name);
    return names;
}

Result<Setup> set_up(store::Files& files, const fs::path& directory,
                     const std::vector<std::string>& names, Stamp now) {
    CMQ_TRY(
        auth::check_can_seal());  // An OpenSSL without algorithms makes good files look damaged.
    const auto folder = directory / "identity";
    CMQ_TRY(files.make_directory(folder));
    Setup setup{folder / "ca.pem",     folder / "certificate.pem",
                folder / "key.pem",    {},
                folder / "secret_key", {}};
    const auto id_file = folder / "secret_id";
    if (!CMQ_TRY(has_key(files, setup, id_file))) CMQ_TRY(make_key(files, setup, id_file));
    const auto ca_key = folder / "ca_key.pem";
    if (!CMQ_TRY(certificate_stays(files, setup, ca_key, names, now)))
        CMQ_TRY(make_certificates(files, setup, ca_key, names, now));
    setup.secret_id = CMQ_TRY(read_value(files, id_file));
    setup.secret_key = CMQ_TRY(read_value(files, setup.secret_key_file));
    return setup;
}

Result<std::optional<StoredPorts>> read_ports(store::Files& files, const fs::path& directory) {
    auto numbers = CMQ_TRY(read_port_numbers(files, directory / "ports"));
    if (numbers.size() < 2 || numbers.size() > 5) return std::nullopt;
    if (numbers.size() == first_release_ports) {
        const auto more = CMQ_TRY(read_port_numbers(files, directory / "tcp_ports"));
        numbers.insert(numbers.end(), more.begin(), more.end());
    }
    numbers.resize(5);  // earlier releases had fewer
    return StoredPorts{numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]};
}

Status write_ports(store::Files& files, const fs::path& directory, StoredPorts ports) {
    std::ostringstream text;
    text << ports.https << ' ' << ports.http << ' ' << ports.peer << ' ' << ports.tcp << ' '
         << ports.tcps << '\n';
    return write_whole(files, directory / "ports", text.str());
}

Result<StoredPorts> choose_ports(store::Files& files, const fs::path& directory,
                                 const std::string& address, std::optional<std::uint16_t> base) {
    auto port = base.value_or(default_port);
    if (!base)
        for (std::uint16_t more = 0; more < 5; ++more)
            if (!CMQ_TRY(net::is_free_port(address, default_port + more))) port = 0;
    if (port > UINT16_MAX - 4)
        return fail(Code::invalid,
                    "--port: at most 65531, because the other listeners use the next four ports");
    const auto above = [port](int more) { return static_cast<std::uint16_t>(port + more); };
    if (port != 0) return StoredPorts{port, above(1), above(3), above(2), above(4)};
    auto ports = CMQ_TRY(read_ports(files, directory)).value_or(StoredPorts{});
    std::vector<std::uint16_t*> missing;
    for (auto* one : {&ports.https, &ports.http, &ports.peer, &ports.tcp, &ports.tcps})
        if (*one == 0 || !CMQ_TRY(becomes_free(address, *one))) missing.push_back(one);
    if (missing.empty()) return ports;
    const auto drawn = CMQ_TRY(net::free_ports(address, missing.size()));
    for (std::size_t at = 0; at < missing.size(); ++at) *missing[at] = drawn[at];
    CMQ_TRY(files.make_directory(directory));
    CMQ_TRY(write_ports(files, directory, ports));
    return ports;
}

/// One line for each node; only zone and key may be empty.
Status write_nodes(store::Files& files, const fs::path& directory,
                   const broker::DirectoryView& known) {
    std::ostringstream text;
    for (const auto& node : known.nodes)
        text << node.node.value << ' ' << node.peer_address << ' ' << node.endpoint << ' '
             << std::quoted(node.zone) << ' ' << std::quoted(hex_encode(node.key)) << ' '
             << known.as_of.value << '\n';
    return write_whole(files, directory / "nodes", text.str());
}

Result<broker::DirectoryView> read_nodes(store::Files& files, const fs::path& directory) {
    const auto file = directory / "nodes";
    broker::DirectoryView known;
    if (!CMQ_TRY(files.exists(file))) return known;
    std::istringstream lines(CMQ_TRY(read_whole(files, file)));
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        broker::NodeEntry node;
        if (!(words >> node.node.value >> node.peer_address >> node.endpoint))
            return fail(Code::corrupt, file.string() + ": not a list of nodes");
        std::string key;  // the previous release writes neither this nor what follows
        words >> std::quoted(node.zone) >> std::quoted(key) >> known.as_of.value;
        node.key = hex_decode(key).value_or("");
        known.nodes.push_back(std::move(node));
    }
    return known;
}

Status write_whole(store::Files& files, const fs::path& file, std::string_view text) {
    auto temporary = file;
    temporary += ".new";
    {
        const auto open = CMQ_TRY(files.open(temporary, store::Open::create));
        CMQ_TRY(open->truncate(0));
        CMQ_TRY(open->write(0, text));
        CMQ_TRY(open->sync());
    }
    return files.rename(temporary, file);
}

Result<std::string> read_whole(store::Files& files, const fs::path& file) {
    const auto open = CMQ_TRY(files.open(file, store::Open::reading));
    const auto size = CMQ_TRY(open->size());
    return open->read(0, std::min<std::size_t>(size, text_max));
}

Result<std::optional<std::string>> read_if_there(store::Files& files, const fs::path& file) {
    if (!CMQ_TRY(files.exists(file))) return std::nullopt;
    return CMQ_TRY(read_whole(files, file));
}

Result<std::vector<std::string>> read_words(store::Files& files, const fs::path& file) {
    std::istringstream text(CMQ_TRY(read_if_there(files, file)).value_or(""));
    std::vector<std::string> words;
    for (std::string word; text >> word;) words.push_back(word);
    return words;
}

}  // namespace cmq::node
