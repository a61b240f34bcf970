#include "amazon/wire.h"

#include <algorithm>
#include <array>
#include <map>

#include "amazon/action.h"
#include "base/byte_search.h"
#include "base/hash.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

/// A list or a map, which SQS's Query protocol flattens: it repeats an element of another name.
struct Flat {
    std::string_view member;   // in JSON
    std::string_view element;  // in forms and XML; '*' is the name of the action
    std::string_view key{};    // a map has this and "Value" in each element; empty: a list
};
constexpr std::array flat_members{
    Flat{"Attributes", "Attribute", "Name"},
    Flat{"MessageAttributes", "MessageAttribute", "Name"},
    Flat{"MessageSystemAttributes", "MessageSystemAttribute", "Name"},
    Flat{"Tags", "Tag", "Key"},
    Flat{"TagKeys", "TagKey"},
    Flat{"AWSAccountIds", "AWSAccountId"},
    Flat{"Actions", "ActionName"},
    Flat{"AttributeNames", "AttributeName"},
    Flat{"MessageAttributeNames", "MessageAttributeName"},
    Flat{"MessageSystemAttributeNames", "MessageSystemAttributeName"},
    Flat{"Entries", "SendMessageBatchRequestEntry"},
    Flat{"Entries", "DeleteMessageBatchRequestEntry"},
    Flat{"Entries", "ChangeMessageVisibilityBatchRequestEntry"},
    Flat{"QueueUrls", "QueueUrl"},
    Flat{"queueUrls", "QueueUrl"},
    Flat{"Messages", "Message"},
    Flat{"Successful", "*ResultEntry"},
    Flat{"Results", "*ResultEntry"},
    Flat{"Failed", "BatchResultErrorEntry"},
};

const Flat* find_flat(std::string_view name, std::string_view Flat::*by) {
    const auto found = std::ranges::find(flat_members, name, by);
    return found == flat_members.end() ? nullptr : &*found;
}

/// {"2": b, "1": a} is [a, b]. What is not numbered is a list of one.
Json list_in(Json numbered) {
    auto list = Json::array();
    const auto is_number = [](const auto& item) { return parse_digits(item.key()).has_value(); };
    const auto items = numbered.items();
    if (!numbered.is_object() || !std::all_of(items.begin(), items.end(), is_number)) {
        list.push_back(std::move(numbered));
        return list;
    }
    std::multimap<std::uint64_t, Json*> sorted;
    for (auto& [number, value] : items) sorted.emplace(*parse_digits(number), &value);
    for (const auto& [number, value] : sorted) list.push_back(std::move(*value));
    return list;
}

Checked<Json> map_in(Json list, const std::string& key, const std::string& value) {
    auto map = Json::object();
    for (auto& pair : list) {
        if (!pair.contains(key) || !pair[key].is_string())
            return refuse(errors::malformed, "An entry of a map has no " + key + '.');
        map[pair[key].get<std::string>()] =
            pair.contains(value) ? std::move(pair[value]) : Json("");
    }
    return map;
}

/// Turns numbered members into lists and maps. SNS marks them with "member" and "entry".
Checked<Json> shaped(Json tree, Dialect dialect) {
    if (!tree.is_object()) return tree;
    for (auto& member : tree) member = CMQ_TRY(shaped(std::move(member), dialect));
    if (dialect == Dialect::sns_query) {
        if (tree.contains("member")) return list_in(std::move(tree["member"]));
        if (!tree.contains("entry")) return tree;
        auto pairs = list_in(std::move(tree["entry"]));
        const bool has_names = pairs[0].contains("Name");
        return map_in(std::move(pairs), has_names ? "Name" : "key", has_names ? "Value" : "value");
    }
    auto result = Json::object();
    for (auto& [name, member] : tree.items()) {
        const auto* flat = member.is_object() || name.ends_with("Name")
                               ? find_flat(name, &Flat::element)
                               : nullptr;
        if (flat) member = list_in(std::move(member));
        if (flat && !flat->key.empty())
            member = CMQ_TRY(map_in(std::move(member), std::string(flat->key), "Value"));
        result[flat ? std::string(flat->member) : name] = std::move(member);
    }
    return result;
}

class JsonOutput final : public Output {
public:
    std::string document(const Writing& write) && {
        object([&] { write(*this); });
        return std::move(out_);
    }

    void text(std::string_view name, std::string_view value) override {
        constexpr std::size_t punctuation = 6, spare = 256;  // for the short members that follow
        const auto needed = out_.size() + name.size() + value.size() + punctuation;
        if (needed > out_.capacity()) out_.reserve(std::max(needed + spare, 2 * out_.size()));
        append_json_string(key(name), value);
    }
    void member(std::string_view name, const Json& value) override {
        append_json(key(name), value);
    }
    void map(std::string_view name, const Texts& texts) override {
        key(name);
        object([&] {
            for (const auto& [own, value] : texts) text(own, value);
        });
    }
    void list(std::string_view name, std::size_t size,
              const std::function<void(std::size_t)>& write_item) override {
        key(name) += '[';
        for (std::size_t at = 0; at < size; ++at) {
            if (at > 0) out_ += ',';
            object([&] { write_item(at); });
        }
        out_ += ']';
    }

private:
    /// Names are those of the API, which need no escapes.
    std::string& key(std::string_view name) {
        if (out_.back() != '{') out_ += ',';
        out_ += '"';
        return out_.append(name).append("\":");
    }
    void object(const auto& write_members) {
        out_ += '{';
        write_members();
        out_ += '}';
    }

    std::string out_;
};

class XmlWriter final : public Output {
public:
    XmlWriter(Dialect dialect, std::string_view action) : dialect_(dialect), action_(action) {}

    std::string document(const std::string& root, const Json& members,
                         const Writing& write_result = {}) && {
        const auto* space =
            dialect_ == Dialect::sns_query   ? "http://sns.amazonaws.com/doc/2010-03-31/"
            : dialect_ == Dialect::sts_query ? "https://sts.amazonaws.com/doc/2011-06-15/"
                                             : "http://queue.amazonaws.com/doc/2012-11-05/";
        out_ = "<?xml version=\"1.0\"?><" + root + " xmlns=\"" + space + "\">";
        if (write_result) {
            const auto name = std::string(action_) + "Result";
            open(name);
            write_result(*this);
            close(name);
        }
        for (const auto& [name, value] : members.items()) element(name, value);
        return std::move(out_) + "</" + root + '>';
    }

    void text(std::string_view name, std::string_view value) override {
        open(name);
        text(value);
        close(name);
    }
    void member(std::string_view name, const Json& value) override {
        dialect_ == Dialect::sns_query ? wrapped(name, value) : flattened(name, value);
    }
    void map(std::string_view name, const Texts& texts) override {
        list(name, texts.size(), [&](std::size_t at) {
            text("Name", texts[at].first);
            text("Value", texts[at].second);
        });
    }
    void list(std::string_view name, std::size_t size,
              const std::function<void(std::size_t)>& write_item) override {
        const bool is_wrapped = dialect_ == Dialect::sns_query;
        const auto item = is_wrapped ? "member" : element_of(*find_flat(name, &Flat::member));
        if (is_wrapped) open(name);
        for (std::size_t at = 0; at < size; ++at) {
            open(item);
            write_item(at);
            close(item);
        }
        if (is_wrapped) close(name);
    }

private:
    void open(std::string_view name) { out_.append("<").append(name).append(">"); }
    void close(std::string_view name) { out_.append("</").append(name).append(">"); }

    void element(std::string_view name, const Json& value) {
        open(name);
        if (value.is_object()) {
            for (const auto& [own, one] : value.items()) member(own, one);
        } else {
            value.is_string() ? text(value.get_ref<const std::string&>()) : text(value.dump());
        }
        close(name);
    }

    void pairs(const Json& map, std::string_view entry, std::string_view key,
               std::string_view value) {
        for (const auto& [name, member] : map.items()) {
            open(entry);
            element(key, name);
            element(value, member);
            close(entry);
        }
    }

    void flattened(std::string_view name, const Json& value) {
        const auto* flat = find_flat(name, &Flat::member);
        if (!flat) return element(name, value);
        if (!flat->key.empty()) return pairs(value, flat->element, flat->key, "Value");
        for (const auto& one : value) element(element_of(*flat), one);
    }

    std::string element_of(const Flat& flat) const {
        std::string name(flat.element);
        if (name.starts_with('*')) name.replace(0, 1, action_);
        return name;
    }

    void wrapped(std::string_view name, const Json& value) {
        if (!value.is_structured()) return element(name, value);
        open(name);
        if (value.is_object()) pairs(value, "entry", "key", "value");
        if (value.is_array())
            for (const auto& one : value) element("member", one);
        close(name);
    }

    void text(std::string_view value) {
        if (is_xml_text(value)) return escaped(value);
        for (const unsigned char c : value)
            escaped(std::string(1, c < ' ' || c > '~' ? '?' : char(c)));
    }

    void escaped(std::string_view value) {
        while (true) {
            // A parser would turn a carriage return into a line feed.
            const auto plain = bytes_before(value, [](auto byte) {
                return (byte == '<') | (byte == '>') | (byte == '&') | (byte == '\r');
            });
            out_.append(value.substr(0, plain));
            if (plain == value.size()) return;
            const char c = value[plain];
            out_ += c == '<' ? "&lt;" : c == '>' ? "&gt;" : c == '&' ? "&amp;" : "&#xD;";
            value.remove_prefix(plain + 1);
        }
    }

    const Dialect dialect_;
    const std::string_view action_;
    std::string out_;
};

Response response_of(Dialect dialect, int status, std::string body, std::string_view request_id) {
    constexpr std::string_view name = "\r\nx-amzn-RequestId: ";
    std::string fields;
    fields.reserve(name.size() + request_id.size());
    fields.append(name).append(request_id);
    return {status, dialect == Dialect::sqs_json ? "application/x-amz-json-1.0" : "text/xml",
            std::move(body), std::move(fields)};
}

}  // namespace

Checked<Json> input_of(const auth::Parameters& parameters, Dialect dialect) {
    constexpr std::size_t depth_max = 10;
    auto tree = Json::object();
    for (const auto& [name, value] : parameters) {
        const auto path = split(name, '.');
        auto* place = &tree;
        for (const auto step : path) {
            if (place->is_string() || path.size() > depth_max) break;
            place = &(*place)[std::string(step)];
        }
        if (!place->is_null())
            return refuse(errors::malformed,
                          "The parameter " + quoted_text(name) + " is repeated or malformed.");
        *place = value;
    }
    return shaped(std::move(tree), dialect);
}

void Output::message(const SqsMessage& shown) {
    if (!shown.system_attributes.empty()) map("Attributes", shown.system_attributes);
    text("Body", shown.body);
    text("MD5OfBody", Hasher(Hasher::Kind::md5).add(shown.body).finish().hex());
    if (!shown.attributes.empty()) {
        text("MD5OfMessageAttributes", md5_of(shown.attributes));
        Json all;
        for (const auto& one : shown.attributes) {
            auto& attribute = all[std::string(one.name)];
            attribute["DataType"] = one.type;
            attribute[one.is_binary() ? "BinaryValue" : "StringValue"] = one.text();
        }
        member("MessageAttributes", all);
    }
    text("MessageId", shown.id);
    text("ReceiptHandle", shown.receipt);
}

Response encode(Dialect dialect, std::string_view action, const Json& result,
                std::string_view request_id, const Writing& more) {
    const Writing write = [&result, &more](Output& out) {
        for (auto one = result.begin(); one != result.end(); ++one) out.member(one.key(), *one);
        if (more) more(out);
    };
    if (dialect == Dialect::sqs_json)
        return response_of(dialect, 200, JsonOutput().document(write), request_id);
    const Json metadata{{"ResponseMetadata", {{"RequestId", request_id}}}};
    auto body = XmlWriter(dialect, action)
                    .document(std::string(action) + "Response", metadata,
                              result.is_null() && !more ? nullptr : write);
    return response_of(dialect, 200, std::move(body), request_id);
}

Response encode(Dialect dialect, const Failure& failure, std::string_view request_id) {
    const auto& kind = *failure.kind;
    const std::string code(code_of(kind, dialect)),
        side = kind.is_senders_fault() ? "Sender" : "Receiver";
    if (dialect != Dialect::sqs_json) {
        auto text = failure.message;
        if (dialect == Dialect::sqs_query && text == "The specified queue does not exist.")
            text.insert(text.size() - 1, " for this wsdl version");  // Clients match on it.
        const Json members{{"Error", {{"Type", side}, {"Code", code}, {"Message", text}}},
                           {"RequestId", request_id}};
        return response_of(dialect, kind.status,
                           XmlWriter(dialect, {}).document("ErrorResponse", members), request_id);
    }
    const Json error{{"__type", "com.amazonaws.sqs#" + std::string(kind.name)},
                     {"message", failure.message}};
    auto response = response_of(dialect, kind.status, to_text(error), request_id);
    response.fields +=
        "\r\nx-amzn-query-error: " + code + ';' + side;  // SDKs still report this code
    return response;
}

std::string_view code_of(const Kind& kind, Dialect dialect) {
    const auto code = dialect == Dialect::sns_query ? kind.for_sns : kind.query;
    return code.empty() ? kind.name : code;
}

}  // namespace cmq::amazon
