// std::random_device, as Debian 12 built it, calls a function that glibc has since 2.36 only.
#include <sys/random.h>

#include <cstdint>
#include <cstdlib>

extern "C" std::uint32_t arc4random() noexcept {
    std::uint32_t number = 0;
    if (::getentropy(&number, sizeof number) != 0) std::abort();
    return number;
}
