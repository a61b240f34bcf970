// support/broker.h: a real broker in a process of its own, in a directory of its own.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/command.h"

namespace cmq::support {

/// Its commands are its clients, in an empty directory.
class Broker : public Command {
public:
    /// Ready when it returns; its data there, or in its own directory. `environment` is also that
    /// of its clients.
    explicit Broker(std::filesystem::path data = {}, Environment environment = {},
                    std::string binary = cmq_binary());
    Broker(const Broker&) = delete;
    Broker& operator=(const Broker&) = delete;
    /// Stops what still runs: one that does not end well fails the test, or the whole run when
    /// several tests shared it.
    ~Broker();

    void stop();     // SIGTERM, and waits; throws unless it ends well
    void kill();     // SIGKILL, and waits; throws when it had ended by itself
    void restart();  // on the same directory, after stop or kill

    std::string log() const;  // all that it said
    pid_t id() const { return process_->id(); }
    const std::string& https() const { return https_; }
    const std::string& http() const { return http_; }
    const std::filesystem::path& data() const { return data_; }

private:
    void start();
    void end_by(int signal, int status);
    void read_port_file(const std::filesystem::path& file);

    std::filesystem::path data_;
    std::string binary_;  // of the broker, not of its clients
    std::unique_ptr<Process> process_;
    Environment own_environment_;
    std::string https_, http_;
};

}  // namespace cmq::support
