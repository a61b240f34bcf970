// cli/foreign_words.h: what other tools call cmq's commands and options, for "did you mean" hints.
// If a word has several rows, the first that applies is used.
#pragma once

#include <string_view>

namespace cmq::cmd {

/// Maps other tools' names for a command or option to cmq's name, for "did you mean" hints.
struct ForeignWord {
    std::string_view theirs;  // other tools' words, separated by |
    std::string_view ours;    // cmq's word; empty if there is none, and `note` says what to do
    std::string_view note{};
    std::string_view verb{};  // if set, the hint applies only to commands ending in this word
};

/// Maps other tools' nouns (singular) to cmq's, for "did you mean" hints. There is no `cmq message`
/// command, so for "message send" the hint is the top-level command `cmq send`.
inline constexpr ForeignWord foreign_nouns[]{
    {"q|stream|str|mq", "queue"},
    {"exchange|subject|channel", "topic"},
    {"sub|subscriber|binding|webhook", "subscription"},
    {"message|msg", "message"},
    {"ns|vhost|tenant", "namespace"},
    {"user|account|credential|apikey", "key"},
    {"ctx|profile", "context"},
    {"node|member|peer", "cluster"},
    {"cron|cronjob", "schedule"},
    {"tx", "transaction"},
    {"cert", "certificate"},
};

/// Maps other tools' commands ("ping") and subcommands ("rm") to cmq's, for "did you mean" hints. A
/// row never suggests a command that destroys more data than the other tool's command does.
inline constexpr ForeignWord foreign_commands[]{
    {"start|up|dev|server|broker|daemon|server run|server start|broker start", "serve",
     "--dev needs no configuration"},
    {"down|shutdown|server stop|broker stop", "stop"},
    {"restart|reload", "", "run cmq stop, then start it again; see: cmq serve --help"},
    {"ping|healthcheck|healthz|rtt|ready|connect|server check|server ping|server health", "health"},
    {"server info|server status|server list|server ls|server report", "cluster status"},
    {"cluster list|cluster show|cluster health", "cluster status"},
    {"stat|stats|metric|metrics|overview|show overview", "top"},
    {"diagnose|diagnostics|debug", "doctor"},
    {"ui|web|dashboard|gui|open", "console"},
    {"benchmark|perf", "bench"},
    {"login|auth|signin|configure|config set|context set|config set context", "context add",
     "a context holds the key, which --invite supplies"},
    {"logout|auth logout|config delete context", "context remove"},
    {"whoami|auth status", "key show"},
    {"config use|config use context", "context use"},
    {"config get contexts", "context list"},
    {"config current context", "context show"},
    {"config view|config show|config list|config get|env|settings", "config explain"},
    {"completion|autocomplete", "docs completions"},
    {"man|usage|commands", "help"},
    {"v", "version"},

    {"put|push|enqueue|submit|produce|post|write|lpush|rpush", "send"},
    {"send message batch|message create|message add|queue publish", "send"},
    {"request|req|call", "send", "--results waits for the reply"},
    {"pub|emit|broadcast|publish batch|topic send|topic publish", "publish"},
    {"receive message", "receive", "without --no-ack, it also deletes"},
    {"recv|consume|pop|lpop|rpop|brpop|blpop|dequeue|pull|poll|take|fetch|next", "receive"},
    {"consumer next|work|exec|process|worker|reply|listen", "receive"},
    {"get|read|cat|browse|view|lrange|xrange|message list|message show|message peek", "queue peek",
     "peek only looks; cmq receive also deletes"},
    {"watch|follow|monitor|log|logs", "tail"},
    {"sub|psubscribe|topic subscribe|topic receive", "subscribe"},
    {"unsubscribe|unsub|unbind", "subscription delete"},
    {"bind", "subscription create"},
    {"list subscriptions by topic", "subscription list"},
    {"acknowledge|xack|delete message batch", "ack"},
    {"nack|nak|reject", "release"},
    {"change message visibility|touch|renew", "extend"},
    {"replay|seek", "rewind"},
    {"dump|save", "export"},
    {"load", "import"},
    {"status", "cluster status"},
    {"message purge", "queue purge"},

    {"new|make|mk|declare|init|generate|gen|issue", "create"},
    {"rm|del|drop|destroy|unlink", "delete"},
    {"ls|scan|ps|report", "list"},
    {"get|describe|desc|info|inspect|view|stat|stats|status|state|details|current", "show"},
    {"count|size|length|len|llen|xlen|depth|backlog|exists|get attributes|get url", "show"},
    {"update|edit|modify|change|alter|patch|configure|set attributes", "set"},
    {"clear|empty|flush|truncate|clean|flushall|flushdb", "purge"},
    {"stop|suspend|disable|freeze", "pause"},
    {"start|unpause|enable|continue", "resume"},
    {"switch|select", "use"},
    {"revoke", "disable"},
    {"abort", "rollback"},
    {"retry|requeue|dlq redrive|dlq retry|dlq replay", "redrive"},
    {"move|mv|shovel", "drain"},
    {"cp", "copy"},
    {"consumer|consumer ls|consumer list|list consumers|get consumers", "consumers"},
    {"rename", "", "create another queue, and see: cmq queue drain --help"},
    {"dlq|dead letter", "",
     "a dead-letter queue is an ordinary queue; see --dead-letter in: cmq queue set --help"},
};

/// Maps other tools' options to cmq's options or positional arguments, such as QUEUE. A row applies
/// only if the command accepts cmq's word. Keys omit dashes; all but single letters are lower case.
inline constexpr ForeignWord foreign_options[]{
    {"f|o|file|out|output|to", "", "it writes to standard output: cmq export QUEUE > FILE",
     "export"},
    {"f|i|file|input|from", "", "it reads standard input: cmq import QUEUE < FILE", "import"},
    {"topic|exchange|subject", "", "for a topic, use cmq publish", "send"},
    {"queue", "", "for a queue, use cmq send", "publish"},
    {"e|x|exec|cmd|command|run|handler", "", "a program to run goes after --", "receive"},
    {"f|follow", "", "it always follows", "tail"},
    {"n|lines|tail", "",
     "it prints all messages, then follows; to see only a few, use cmq queue peek", "tail"},
    {"since|from", "--to", "", "rewind"},

    {"q|queue|routing-key|stream|source|from|to|name", "QUEUE"},
    {"topic|exchange|subject|target|name", "TOPIC"},
    {"subscription|sub", "NAME"},
    {"destination|dest|target", "TO"},
    {"m|d|message|msg|data|data-raw|data-binary|payload|text|content", "BODY"},
    {"receipt-handle|receipt", "HANDLE"},
    {"prefix|queue-name-prefix|filter|pattern|name", "SEARCH"},

    {"batch|max-args", "--batch-size"},
    {"n|c|limit|max|num|number|max-number-of-messages|max-messages|tail|lines", "--count"},
    {"w|t|wait-time|block", "--wait"},
    {"f|w|watch|forever|continuous|loop|stream", "--follow"},
    {"f|filename|from-file|input|i|body-file", "--file"},
    {"f|y|force|confirm|no-confirm|assume-yes|auto-approve", "--yes"},
    {"d|detach|daemon|daemonize|bg", "--background"},
    {"p", "--port"},
    {"c|f", "--config"},
    {"dir|data-dir|store-dir|path", "--data"},
    {"host|bind|addr|address", "--listen"},
    {"debug", "--verbose"},
    {"dry-run|plan|check", "--diff"},
    {"a|all", "--drain"},
    {"peek|keep|no-delete|requeue", "--no-ack"},
    {"ready|delayed|in-flight", "--phase"},

    {"wait|receive-message-wait-time", "--polling-wait"},
    {"visibility|vt|ack-wait|lease", "--visibility-timeout"},
    {"visibility-timeout|duration|by", "--for"},
    {"in|after", "--delay"},
    {"interval", "--every"},
    {"schedule", "--cron"},
    {"tz|timezone", "--time-zone"},
    {"ttl|x-message-ttl|retention-period|retain|expire|expires", "--retention"},
    {"max-size|maximum-message-size|max-msg-size", "--max-message-size"},
    {"max-length|x-max-length|max-msgs|maxlen", "--max-messages"},
    {"dlq|dlx|dead-letter-queue|deadletter", "--dead-letter"},
    {"dlq|dead-letter", "",
     "a dead-letter queue is an ordinary queue, so give its name; to find it: cmq queue show"},
    {"retries|max-retries|max-attempts", "--attempts"},
    {"retries|max-retries|attempts|max-attempts|max-deliver|max-receive-count", "--max-receives"},
    {"backoff", "--retry-delay"},
    {"fifo-queue|ordered", "--fifo"},
    {"priority|prio", "--priorities"},
    {"content-based-deduplication|dedup", "--dedup-by-content"},
    {"deduplication|dedup|dedupe|idempotency-key", "--dedup-id"},
    {"H|a|header|attr|attributes|property|meta|metadata", "--attribute"},
    {"attributes|arguments", "", "each attribute has an option of its own"},
    {"durable|persistent", "", "queues and messages are always durable"},
    {"if-not-exists", "", "creating is idempotent", "create"},
    {"key|partition-key", "--group"},
    {"batch|each-line|line", "--lines"},
    {"stdin", "", "without a body, it reads standard input", "send"},
    {"wait|sync|keep-order", "--results"},
    {"queue|url|notification-endpoint|webhook|target|destination", "--to"},
    {"secret", "--secret-file"},
    {"read-only|readonly", "--allow"},
    {"filter|where|grep", "--match"},
    {"j|P|jobs|max-procs|workers|concurrency", "--parallel"},
    {"I", "--arg"},
    {"group|ungroup|line-buffer|lb", "--keep-together"},
    {"joblog", "--log"},

    {"j|json|format|fmt|out|output-format", "--output"},
    {"jq|query", "--output", "pipe its JSON into jq"},
    {"no-color", "--color"},
    {"n|ns|vhost|V|tenant", "--namespace"},
    {"p", "--namespace", "a port is part of --endpoint"},
    {"s|H|P|host|hostname|port|server|url|uri|addr|address|broker|bootstrap-server", "--endpoint"},
    {"profile", "--context"},
    {"cacert|ca|ca-cert|ca-bundle|tlsca", "--ca-file"},
    {"k|insecure|no-verify-ssl|insecure-skip-tls-verify", "--ca-file",
     "the broker's certificate is always verified"},
    {"u|user|username|access-key", "--secret-id"},
    {"a|password|pass|secret|secret-key|token|api-key", "--secret-key-file"},
};

}  // namespace cmq::cmd
