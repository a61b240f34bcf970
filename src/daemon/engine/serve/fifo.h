// engine/serve/fifo.h: a queue that reuses its memory. It replaces std::deque, which makes one
// allocation per element if elements are larger than 256 bytes.
#pragma once

#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

namespace cmq::engine {

/// A FIFO queue that reuses its memory. Every change invalidates references to the elements.
template <class T>
class Fifo {
public:
    bool empty() const { return items_.empty(); }
    auto begin() { return items_.begin() + popped_; }
    auto end() { return items_.end(); }
    T& front() { return items_[popped_]; }
    const T& front() const { return items_[popped_]; }

    void push_front(T&& item) { items_.insert(begin(), std::move(item)); }
    void push_back(T&& item) {
        if (2 * popped_ > std::ssize(items_)) {
            items_.erase(items_.begin(), begin());
            popped_ = 0;
        }
        items_.push_back(std::move(item));
    }
    /// Removes the front element, but may not destroy it yet. Move it out beforehand to free it.
    void pop_front() {
        if (++popped_ < std::ssize(items_)) return;
        popped_ = 0;
        items_.clear();
        if (items_.capacity() > idle_capacity_max) items_.shrink_to_fit();
    }

private:
    static constexpr std::size_t idle_capacity_max = 1024;

    std::vector<T> items_;
    std::ptrdiff_t popped_ = 0;
};

}  // namespace cmq::engine
