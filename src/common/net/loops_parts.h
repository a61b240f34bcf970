// net/loops_parts.h: Loops::Parts, for the sources of this module that use Asio. Inside of net.
#pragma once

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "net/loops.h"
#include "net/resolver.h"

namespace cmq::net {

/// Brings the answers of net/resolver.h to a loop, and limits the number of pending names.
class Names {
public:
    using Addresses = std::vector<boost::asio::ip::address>;
    using Found = std::function<void(const Result<Addresses>&)>;

    Names() : asked_(std::make_shared<Asked>()) {}
    Names(const Names&) = delete;
    ~Names();  // drops pending lookups; their threads end with the response of the name server

    /// Any thread. `found` runs on `io`, which must outlive this. Concurrent lookups of one name
    /// share a thread.
    void look_up(const std::string& host, boost::asio::io_context& io, Found found);

private:
    struct Waiting {
        boost::asio::io_context* io;
        Found found;
    };
    struct Asked {
        std::mutex mutex;
        std::map<std::string, std::vector<Waiting>> by_host;
    };
    static void answer(Asked& asked, const std::string& host, const Resolved& resolved);

    const std::shared_ptr<Asked> asked_;
};

struct Loop {
    boost::asio::io_context io{1};
    boost::asio::executor_work_guard<boost::asio::io_context::executor_type> busy{
        io.get_executor()};
    std::jthread thread;
};

struct Loops::Parts {
    std::vector<std::unique_ptr<Loop>> loops;
    std::atomic<std::size_t> turn = 0;
    Names names;       // destroyed before the loops
    Names peer_names;  // apart, so that slow webhooks cannot use up their limit

    boost::asio::io_context& next() { return loops[turn++ % loops.size()]->io; }
};

}  // namespace cmq::net
