/*
 * An LD_PRELOAD library that makes every regular file of a process hang, sync slowly or run out of space, apart from its
 * standard streams. faulty-disk.ts changes the fault at run time, through the file that FAULTY_DISK names.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { HEALTHY, HUNG, SLOW, FULL };
static volatile struct { int fault, sync_ms, hit_count; } none, *state = &none;

__attribute__((constructor)) static void map_state(void) {
  const char *path = getenv("FAULTY_DISK");
  int fd = path ? open(path, O_RDWR) : -1;
  if (fd < 0) return;
  state = mmap(0, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
}

/* Delays a call, and returns 1 if it must fail. */
static int fails(int fd, int is_sync) {
  struct stat file;
  if (state->fault == HEALTHY || fd <= 2 || fstat(fd, &file) != 0) return 0;
  if (!S_ISREG(file.st_mode) && !S_ISDIR(file.st_mode)) return 0;
  if (state->fault == SLOW && !is_sync && !(fcntl(fd, F_GETFL) & O_DSYNC)) return 0;
  state->hit_count++;
  if (state->fault == SLOW) usleep(state->sync_ms * 1000);
  while (state->fault == HUNG) usleep(20000);
  if (state->fault != FULL || is_sync) return 0;
  errno = ENOSPC;
  return 1;
}

#define REAL(name) \
  static typeof(name) *real; \
  if (!real) real = dlsym(RTLD_NEXT, #name)
#define WRAP(type, name, is_sync, parameters, arguments) \
  type name parameters { \
    REAL(name); \
    return fails(fd, is_sync) ? -1 : real arguments; \
  }

WRAP(int, fsync, 1, (int fd), (fd))
WRAP(int, fdatasync, 1, (int fd), (fd))
WRAP(ssize_t, write, 0, (int fd, const void *data, size_t size), (fd, data, size))
WRAP(ssize_t, writev, 0, (int fd, const struct iovec *data, int count), (fd, data, count))
WRAP(ssize_t, pwrite, 0, (int fd, const void *data, size_t size, off_t at), (fd, data, size, at))
WRAP(ssize_t, pwrite64, 0, (int fd, const void *data, size_t size, off64_t at), (fd, data, size, at))
WRAP(ssize_t, pwritev, 0, (int fd, const struct iovec *data, int count, off_t at), (fd, data, count, at))
WRAP(ssize_t, pwritev64, 0, (int fd, const struct iovec *data, int count, off64_t at), (fd, data, count, at))

int statfs64(const char *path, struct statfs64 *space) {
  REAL(statfs64);
  int status = real(path, space);
  if (status == 0 && state->fault == FULL) space->f_bavail = space->f_bfree = 0;
  return status;
}
