// base/descriptor.h: an open file, closed when it goes out of scope.
#pragma once

#include <unistd.h>

#include <utility>

namespace cmq {

class Descriptor {
public:
    Descriptor() = default;
    explicit Descriptor(int number) : number_(number) {}
    Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
    Descriptor& operator=(Descriptor&& other) noexcept {
        std::swap(number_, other.number_);
        return *this;
    }
    ~Descriptor() {
        if (is_open()) ::close(number_);  // Errors are ignored: durable data was synced.
    }

    int get() const { return number_; }
    bool is_open() const { return number_ >= 0; }
    int release() { return std::exchange(number_, -1); }  // The caller must close the result.

private:
    int number_ = -1;
};

}  // namespace cmq
