// An invitation works as mail and chat deliver it, and its checksum refuses a damaged one.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "config/invitation.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// The key's ~~~ and ??? put '-' and '_' into the line.
std::string invitation_to(const std::string& host, const std::string& authority = {}) {
    return cmq::config::encode_invitation(
        {"https://" + host + ":7800", "AKIDmadeup", "made-up~~~???", authority});
}

std::string broken_up(const std::string& line, std::size_t width, const std::string& between) {
    std::string text;
    for (std::size_t at = 0; at < line.size(); at += width)
        text += (at == 0 ? "" : between) + line.substr(at, width);
    return text;
}

std::vector<std::string> pastes_of(const std::string& line) {
    return {line,
            broken_up(line, 76, "\n") + '\n',
            broken_up(line, 40, "\r\n    ") + "\r\n",
            broken_up(line, 7, " "),
            "> > " + broken_up(line, 40, "\n> > ") + "\n>\n",
            '`' + line + '`',
            "```text\n" + line + "\n```\n",
            '"' + line + "\",",
            "\u201c" + line + "\u201d",
            '<' + line + '>',
            '_' + line + '_',
            line + '.',
            "Hi,\n\nit begins with cmq-invite- and is secret: " + line + " Have fun\n\n-- \nOps\n",
            "export CMQ_INVITE='" + line + "'",
            "\ufeff" + line,
            "\u00a0" + broken_up(line, 20, "\u200b") + "\u00a0",
            broken_up(line, 30, "\u00ad"),
            "Key:=C2=A0" + broken_up(line, 30, "=\r\n") + "=20\r\n",
            broken_up(line, 30, "=E2=80=\n=8B"),
            "Cmq\u2011invite\u2011" + line.substr(11),
            line + "\n\n> " + invitation_to("old.test")};
}

struct Recipient {
    TemporaryDirectory home{};
    ProcessOptions options{.environment = {{"HOME", home.path()}}};
    std::vector<std::string> add{cmq_binary(), "context", "add", "x", "--replace", "--invite"};

    std::string saved() const { return read_file(home.path() / ".config/cmq/contexts.yaml"); }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("pasted: an invitation gives the same context in each form") {
        for (const auto& line : {invitation_to("a.test"), invitation_to("ab.test"),
                                 invitation_to("abc.test", "a CA\n")}) {
            const Recipient person;
            good(run(person.add, person.options, line + '\n'));
            const auto plain = person.saved();
            CHECK(has(plain, "made-up~~~???"));
            for (const auto& paste : pastes_of(line)) {
                INFO(paste);
                CHECK(good(run(person.add, person.options, paste)).err.empty());
                CHECK(person.saved() == plain);
            }
        }
    }

    SCENARIO("pasted: CMQ_INVITE takes the same forms") {
        Recipient container;
        for (const auto& paste : pastes_of(invitation_to("a.test"))) {
            INFO(paste);
            container.options.environment["CMQ_INVITE"] = paste;
            CHECK(has(good(run({cmq_binary(), "config", "explain"}, container.options)).out,
                      "https://a.test:7800"));
        }
    }

    SCENARIO("pasted: a damaged invitation is refused in each form, and not shown") {
        const auto line = invitation_to("a.test", "a CA\n");
        const Recipient person;
        for (const auto& damaged : {line.substr(0, line.size() - 3), std::string(line).erase(40, 4),
                                    std::string(line).replace(60, 1, line[60] == 'x' ? "y" : "x")})
            for (const auto& paste : pastes_of(damaged)) {
                INFO(paste);
                const auto refused = run(person.add, person.options, paste);
                CHECK(refused.status == 2);
                CHECK(has(refused.err, "incomplete or damaged"));
                CHECK_FALSE(has(refused.err, line.substr(11, 8)));
            }
        auto words = person.add;
        words.push_back('<' + line + '>');
        const auto refused = run(words, person.options).with_status({2});
        CHECK(has(refused.err, "is a secret"));
        CHECK_FALSE(has(refused.err, line.substr(11, 8)));
        CHECK(person.saved().empty());
    }

    SCENARIO("pasted: on a terminal, the command asks for the rest, and ends when it is whole") {
        Recipient person;
        person.options.on_terminal = OnTerminal::all;
        const auto line = invitation_to("a.test");
        Process adding(person.add, person.options);
        const auto says = [&adding](const std::string& text) {
            for (auto said = adding.read_line(); !said.empty(); said = adding.read_line())
                if (has(said, text)) return true;
            return false;
        };
        adding.type("> " + line.substr(0, 50) + '\n');
        REQUIRE(says("paste the rest"));
        adding.type("> " + line.substr(50) + '\n');
        CHECK(says("added x"));
    }
}
