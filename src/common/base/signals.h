// base/signals.h: threads that get no signals.
#pragma once

#include <pthread.h>
#include <signal.h>

namespace cmq {

/// Threads created in its scope block all signals: the main thread handles them, and writing to a
/// closed socket must return an error instead of ending the process (SIGPIPE).
class SignalsBlocked {
public:
    SignalsBlocked() {
        sigset_t all;
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before_);
    }
    SignalsBlocked(const SignalsBlocked&) = delete;
    ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

private:
    sigset_t before_{};
};

}  // namespace cmq
