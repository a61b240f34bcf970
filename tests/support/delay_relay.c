// Delays connections to ports of 127.0.0.1 as a long cable does, without limiting their bandwidth.
//
//     delay_relay ROUND_TRIP_MS PORT...
//
// Listens on a free port for each PORT, and prints one line of pairs, PORT:LISTENER. Bytes take
// half of the round trip in each direction; the handshake of TCP is not delayed. A number on
// standard input sets a new round trip. It is written in C so that a test can compile it at once.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { descriptors_max = 4096, read_bytes_max = 256 << 10, held_bytes_max = 64 << 20 };

/// The bytes of one read. A piece without bytes is the end of its stream.
struct Piece {
    struct Piece* next;
    int64_t due_ns;
    int sink;
    size_t size, written;
    char bytes[];
};
struct Queue {
    struct Piece *first, *last;
};
/// A listener, or one of the two sockets of a relayed connection.
struct Socket {
    uint16_t target;  // the port for which it listens, or 0
    int other;
    struct Queue due;   // to be written to this socket
    size_t held_bytes;  // read from this socket, and not yet written to the other one
    bool is_paused, is_closing, has_read_all, has_written_all;
};

static struct Socket sockets[descriptors_max];  // by descriptor
static struct Queue under_way;                  // of all connections, oldest first
static int64_t one_way_ns;
static int poller;

static int64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static void push(struct Queue* queue, struct Piece* piece) {
    piece->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = piece;
    queue->last = piece;
}

static struct Piece* pop(struct Queue* queue) {
    struct Piece* piece = queue->first;
    queue->first = piece->next;
    return piece;
}

static double number_in(const char* text, double min, double max) {
    char* end = NULL;
    const double value = strtod(text, &end);
    if (end == text || (*end && *end != '\n') || !(value >= min && value <= max))
        errx(2, "not a number from %.0f to %.0f: %s", min, max, text);
    return value;
}

static void set_round_trip(const char* milliseconds) {
    one_way_ns = (int64_t)(number_in(milliseconds, 0, 60000) * 1e6 / 2);
}

static struct sockaddr_in loopback(uint16_t port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void watch(int descriptor, uint32_t events, struct Socket state) {
    if (descriptor >= descriptors_max) errx(1, "too many connections");
    sockets[descriptor] = state;
    const int on = 1;
    struct epoll_event event = {.events = events, .data.fd = descriptor};
    if (setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) ||
        fcntl(descriptor, F_SETFL, O_NONBLOCK) ||
        epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event))
        err(1, "cannot watch a socket");
}

/// Returns the port of the new listener.
static uint16_t listen_for(uint16_t target) {
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr*)&address, size) || listen(listener, SOMAXCONN) ||
        getsockname(listener, (struct sockaddr*)&address, &size))
        err(1, "cannot listen");
    watch(listener, EPOLLIN, (struct Socket){.target = target});
    return ntohs(address.sin_port);
}

/// If nothing listens on the target, the client finds its connection closed.
static void accept_from(int listener) {
    const struct sockaddr_in address = loopback(sockets[listener].target);
    const int client = accept(listener, NULL, NULL), server = socket(AF_INET, SOCK_STREAM, 0);
    if (client < 0 || server < 0) err(1, "cannot accept a connection");
    if (connect(server, (const struct sockaddr*)&address, sizeof address)) {
        close(client);
        close(server);
        return;
    }
    const uint32_t events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
    watch(client, events, (struct Socket){.other = server});
    watch(server, events, (struct Socket){.other = client});
}

/// Reads what has arrived, unless too much waits for the other socket. An error ends the stream.
static void read_from(int descriptor) {
    static char buffer[read_bytes_max];
    struct Socket* source = &sockets[descriptor];
    while (!source->has_read_all && !(source->is_paused = source->held_bytes >= held_bytes_max)) {
        const ssize_t got = read(descriptor, buffer, sizeof buffer);
        if (got < 0 && errno == EAGAIN) return;
        const size_t size = got < 0 ? 0 : (size_t)got;
        struct Piece* piece = malloc(sizeof *piece + size);
        if (!piece) err(1, "cannot hold %zu bytes", size);
        *piece =
            (struct Piece){.due_ns = now_ns() + one_way_ns, .sink = source->other, .size = size};
        memcpy(piece->bytes, buffer, size);
        push(&under_way, piece);
        source->held_bytes += size;
        source->has_read_all = size == 0;
        if (size < sizeof buffer && !source->is_closing) return;  // More bytes bring a new event.
    }
}

/// Writes what is due, and closes a connection that has ended in both directions. Bytes for a
/// broken socket are dropped; reading from that socket then ends the other direction.
static void write_to(int descriptor) {
    struct Socket *sink = &sockets[descriptor], *source = &sockets[sink->other];
    if (!sink->due.first) return;
    for (struct Piece* piece; (piece = sink->due.first);) {
        const size_t left = piece->size - piece->written;
        const ssize_t put = left ? write(descriptor, piece->bytes + piece->written, left) : 0;
        if (put < 0 && errno == EAGAIN) break;
        piece->written += put < 0 ? left : (size_t)put;
        if (piece->written < piece->size) continue;
        source->held_bytes -= piece->size;
        sink->has_written_all = piece->size == 0;
        free(pop(&sink->due));
    }
    if (source->is_paused) read_from(sink->other);
    if (!sink->has_written_all) return;
    shutdown(descriptor, SHUT_WR);
    if (!source->has_written_all) return;
    close(descriptor);
    close(sink->other);
}

static void deliver_due_pieces(void) {
    const int64_t now = now_ns();
    while (under_way.first && under_way.first->due_ns <= now) {
        const int sink = under_way.first->sink;
        push(&sockets[sink].due, pop(&under_way));
        write_to(sink);
    }
}

static void read_round_trip(void) {
    char lines[256] = "";
    if (read(STDIN_FILENO, lines, sizeof lines - 1) <= 0)
        epoll_ctl(poller, EPOLL_CTL_DEL, STDIN_FILENO, NULL);
    for (char* line = strtok(lines, "\n"); line; line = strtok(NULL, "\n")) set_round_trip(line);
}

static void handle(struct epoll_event event) {
    const int descriptor = event.data.fd;
    if (descriptor == STDIN_FILENO) {
        read_round_trip();
    } else if (sockets[descriptor].target) {
        accept_from(descriptor);
    } else {
        if (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
            sockets[descriptor].is_closing = true;
        if (event.events != EPOLLOUT) read_from(descriptor);
        write_to(descriptor);
    }
}

static void wait_and_handle(void) {
    const int64_t left = under_way.first ? under_way.first->due_ns - now_ns() : 0;
    const struct timespec timeout = {left > 0 ? left / 1000000000 : 0,
                                     left > 0 ? left % 1000000000 : 0};
    struct epoll_event events[128];
    const int count = epoll_pwait2(poller, events, 128, under_way.first ? &timeout : NULL, NULL);
    if (count < 0 && errno != EINTR) err(1, "cannot wait");
    // Listeners come last, since a new connection may reuse a descriptor that has an event here.
    for (int at = 0; at < count; ++at)
        if (!sockets[events[at].data.fd].target) handle(events[at]);
    for (int at = 0; at < count; ++at)
        if (sockets[events[at].data.fd].target) handle(events[at]);
}

int main(int count, char** words) {
    if (count < 3) errx(2, "usage: delay_relay ROUND_TRIP_MS PORT...");
    set_round_trip(words[1]);
    signal(SIGPIPE, SIG_IGN);
    prctl(PR_SET_TIMERSLACK, 1);  // By default, each wait may last 50 µs longer.
    poller = epoll_create1(0);
    struct epoll_event input = {.events = EPOLLIN, .data.fd = STDIN_FILENO};
    epoll_ctl(poller, EPOLL_CTL_ADD, STDIN_FILENO, &input);  // It fails for /dev/null.
    for (int at = 2; at < count; ++at) {
        const uint16_t target = (uint16_t)number_in(words[at], 1, 65535);
        printf("%d:%d%c", target, listen_for(target), at + 1 < count ? ' ' : '\n');
    }
    fflush(stdout);
    for (;;) {
        wait_and_handle();
        deliver_due_pieces();
    }
}
