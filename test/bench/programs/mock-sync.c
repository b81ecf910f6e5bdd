// Preloaded into Redis as a mock disk: a sync sleeps for SYNC_US, which the compiler's command line defines.
// Each sync adds a byte to the file that the variable SYNC_COUNTER names.
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static int counter;

__attribute__((constructor)) static void open_counter(void) {
  counter = open(getenv("SYNC_COUNTER"), O_WRONLY | O_CREAT | O_APPEND, 0600);
}

int fdatasync(int file) {
  usleep(SYNC_US);
  return write(counter, ".", 1) == 1 ? 0 : -1;
}
