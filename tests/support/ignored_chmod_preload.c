/* Makes fchmod succeed without effect, as on a FAT or SMB mount (LD_PRELOAD). */
#include <sys/types.h>

int fchmod(int descriptor, mode_t mode) {
    (void)descriptor;
    (void)mode;
    return 0;
}
