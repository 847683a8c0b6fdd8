/*
 * The power-loss shim, loaded into a process with LD_PRELOAD. It writes an undo log for one directory tree: the
 * previous state of every changed file or directory entry, and every sync. `lose-power.ts` later uses that log to
 * undo the changes that no sync covered. The shim can also kill the process at its k-th call, and fail calls.
 *
 *   SLUICE_POWER_ROOT   The directory to watch. It and its subdirectories must already exist.
 *   SLUICE_POWER_NOTES  An existing directory outside the root, on the same file system. It receives `undo` (the
 *                       log) and `kept/<inode>` (files that were unlinked or replaced).
 *   SLUICE_POWER_CUT    k sends SIGKILL before the k-th call, and -k immediately after it. Default: never.
 *   SLUICE_POWER_REUSE  k sends SIGKILL after the first write from the k-th call on that starts a journal file again.
 *   SLUICE_POWER_FAIL   `sync|open K COUNT ERRNO` fails COUNT calls from the K-th of that kind, and creates the
 *                       directory `failed` in the notes. A write with O_DSYNC counts as a sync. The bytes of a failed
 *                       sync stay readable, and no later sync covers them.
 *
 * A record is written before each call and a DONE record after it. A process that is killed in between therefore
 * leaves a change that may or may not have happened, which matches reality.
 *
 * LevelDB writes through stdio, whose system calls bypass the symbols that LD_PRELOAD can replace. Its files are
 * append-only, so the shim records just their size on open and on sync. Calls that the shim cannot track (a shared
 * writable mapping, copy_file_range or sendfile into a watched file) abort the process with a message.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum kind { WRITE = 1, RESIZE, CREATE, UNLINK, RENAME, SYNC, STDIO, DONE, START };

/* A record header, in the host's byte order (little-endian). The two paths and the previous bytes follow it. */
struct record {
  uint32_t length, kind;
  uint64_t inode, position, bytes, size;
  uint32_t path_length, other_length, before_length, flag;
};

struct watched {
  uint64_t inode;
  int is_watched, is_durable, appends, is_directory;
};

enum { files_max = 65536 };
static struct watched files[files_max];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static const char *root, *notes;
static size_t root_length;
static int undo = -1;
static uint64_t undo_end;
static long kill_at, kill_at_reuse, call_count;
static struct { char on[8]; long first, count, seen; int error; } fault;
/* The value of `has_failed` for a sync that left its pages clean. */
enum { PAGES_DROPPED = 2 };

#define REAL(type, name, ...) \
  static type (*real_##name)(__VA_ARGS__); \
  if (!real_##name) real_##name = (type (*)(__VA_ARGS__))dlsym(RTLD_NEXT, #name)

static void abort_with(const char *why) {
  dprintf(2, "power-loss shim: %s\n", why);
  abort();
}

static ssize_t raw_write(int fd, const void *bytes, size_t length) {
  REAL(ssize_t, write, int, const void *, size_t);
  return real_write(fd, bytes, length);
}

static int raw_open(const char *path, int flags, mode_t mode) {
  REAL(int, open64, const char *, int, ...);
  return real_open64(path, flags, mode);
}

static void raw_close(int fd) {
  REAL(int, close, int);
  real_close(fd);
}

__attribute__((constructor)) static void begin(void) {
  notes = getenv("SLUICE_POWER_NOTES");
  root = notes ? getenv("SLUICE_POWER_ROOT") : NULL;
  if (root) root_length = strlen(root);
  const char *cut = getenv("SLUICE_POWER_CUT");
  if (cut) kill_at = atol(cut);
  const char *reuse = getenv("SLUICE_POWER_REUSE");
  if (reuse) kill_at_reuse = atol(reuse);
  const char *fail = getenv("SLUICE_POWER_FAIL");
  if (fail) sscanf(fail, "%7s %ld %ld %d", fault.on, &fault.first, &fault.count, &fault.error);
}

/* Counts a call. If it must fail, sets errno and returns 1. */
static int must_fail(const char *on) {
  if (strcmp(on, fault.on) != 0) return 0;
  long seen = __atomic_add_fetch(&fault.seen, 1, __ATOMIC_SEQ_CST);
  if (seen < fault.first || seen >= fault.first + fault.count) return 0;
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/failed", notes);
  mkdirat(AT_FDCWD, path, 0700);
  errno = fault.error;
  return 1;
}

/* Opened on first use, because a process may start while its predecessor is still writing records. */
static void open_undo(void) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/undo", notes);
  undo = raw_open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (undo < 0) abort_with("cannot open the undo log");
  undo_end = (uint64_t)lseek(undo, 0, SEEK_END);
}

static int is_watched_path(const char *path) {
  if (!root || !path) return 0;
  return strncmp(path, root, root_length) == 0 && (path[root_length] == '/' || !path[root_length]);
}

/* Resolves a relative path against its directory descriptor. An absolute path is returned unchanged. */
static const char *resolved(int directory, const char *path, char *into) {
  if (!root || !path || path[0] == '/') return path;
  char link[64];
  if (directory == AT_FDCWD) snprintf(link, sizeof link, "/proc/self/cwd");
  else snprintf(link, sizeof link, "/proc/self/fd/%d", directory);
  ssize_t length = readlink(link, into, PATH_MAX - strlen(path) - 2);
  if (length < 0) return path;
  into[length] = '/';
  strcpy(into + length + 1, path);
  return into;
}

/* Compares the inode, because libuv closes files with a raw system call, and another file may have the descriptor now. */
static struct watched *watched(int fd) {
  struct stat about;
  if (fd < 0 || fd >= files_max || !files[fd].is_watched || fstat(fd, &about) != 0) return NULL;
  return about.st_ino == files[fd].inode ? &files[fd] : NULL;
}

static void maybe_kill(int is_after) {
  if (!kill_at || call_count != labs(kill_at) || is_after != (kill_at < 0)) return;
  kill(getpid(), SIGKILL);
  for (;;) pause();
}

/* Appends a record and returns its position in the log, which identifies it. The caller holds the lock. */
static uint64_t note(struct record record, const char *path, const char *other, const void *before) {
  if (undo < 0) {
    open_undo();
    note((struct record){.kind = START}, 0, 0, 0);
  }
  record.path_length = path ? (uint32_t)strlen(path) : 0;
  record.other_length = other ? (uint32_t)strlen(other) : 0;
  record.length = sizeof record + record.path_length + record.other_length + record.before_length;
  char *whole = malloc(record.length), *at = whole;
  memcpy(at, &record, sizeof record), at += sizeof record;
  if (path) memcpy(at, path, record.path_length), at += record.path_length;
  if (other) memcpy(at, other, record.other_length), at += record.other_length;
  if (record.before_length) memcpy(at, before, record.before_length);
  if (raw_write(undo, whole, record.length) != (ssize_t)record.length) abort_with("cannot write a record");
  free(whole);
  uint64_t number = undo_end;
  undo_end += record.length;
  return number;
}

/* Records the start of a call that changes or syncs something, and kills the process if it is the k-th. */
static uint64_t begins(struct record record, const char *path, const char *other, const void *before) {
  pthread_mutex_lock(&lock);
  call_count++;
  uint64_t number = note(record, path, other, before);
  maybe_kill(0);
  pthread_mutex_unlock(&lock);
  return number;
}

/* Records that a call returned. `is_durable` means that its data needs no sync. */
static void ends(uint64_t number, int has_failed, int is_durable) {
  int kept = errno;
  pthread_mutex_lock(&lock);
  maybe_kill(1);
  note((struct record){.kind = DONE, .position = number, .size = has_failed, .flag = is_durable}, 0, 0, 0);
  pthread_mutex_unlock(&lock);
  errno = kept;
}

static uint64_t inode_of(const char *path) {
  struct stat about;
  return lstat(path, &about) == 0 ? about.st_ino : 0;
}

static uint64_t size_of(int fd) {
  struct stat about;
  return fstat(fd, &about) == 0 ? (uint64_t)about.st_size : 0;
}

/* Reads the current bytes of a range, even if `fd` is write-only. The caller frees the result. */
static void *before_in(int fd, uint64_t position, uint64_t end, uint32_t *length) {
  *length = 0;
  if (end <= position) return NULL;
  char path[64];
  snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
  int reader = raw_open(path, O_RDONLY | O_CLOEXEC, 0);
  if (reader < 0) abort_with("cannot read the bytes that a write will replace");
  char *bytes = malloc(end - position);
  while (position + *length < end) {
    ssize_t count = pread(reader, bytes + *length, end - position - *length, (off_t)(position + *length));
    if (count <= 0) break;
    *length += (uint32_t)count;
  }
  raw_close(reader);
  return bytes;
}

/* Hard-links a file that is about to be unlinked or replaced, so that it can be restored. */
static void keep(const char *path, uint64_t inode) {
  char kept[PATH_MAX];
  snprintf(kept, sizeof kept, "%s/kept/%llu", notes, (unsigned long long)inode);
  if (link(path, kept) != 0 && errno != EEXIST) abort_with("cannot keep a file");
}

/* ---- opening and closing ---- */

static void remember(int fd, int flags, int is_stdio) {
  struct stat about;
  if (fd < 0 || fd >= files_max || fstat(fd, &about) != 0) return;
  files[fd] = (struct watched){
    .inode = about.st_ino,
    .is_watched = 1,
    .is_durable = !is_stdio && (flags & O_DSYNC) != 0,
    .appends = (flags & O_APPEND) != 0,
    .is_directory = S_ISDIR(about.st_mode),
  };
}

static void forget(int fd) {
  if (fd >= 0 && fd < files_max) files[fd].is_watched = 0;
}

static void note_resize(int fd, uint64_t inode, uint64_t size, uint64_t *number) {
  uint64_t had = size_of(fd);
  struct record record = {.kind = RESIZE, .inode = inode, .position = size, .size = had};
  void *before = before_in(fd, size, had, &record.before_length);
  *number = begins(record, 0, 0, before);
  free(before);
}

static void note_emptying(const char *path, uint64_t inode, uint64_t *number) {
  int reader = raw_open(path, O_RDONLY | O_CLOEXEC, 0);
  if (reader < 0) return;
  note_resize(reader, inode, 0, number);
  raw_close(reader);
}

static int open_watched(const char *path, int flags, mode_t mode) {
  uint64_t inode = inode_of(path), number = 0;
  int is_new = !inode && (flags & O_CREAT), empties = inode && (flags & O_TRUNC);
  if (is_new) number = begins((struct record){.kind = CREATE}, path, 0, 0);
  if (empties) note_emptying(path, inode, &number);
  int fd = raw_open(path, flags, mode);
  if (is_new && fd >= 0) {
    pthread_mutex_lock(&lock);
    note((struct record){.kind = CREATE, .inode = inode_of(path), .position = number, .flag = 1}, path, 0, 0);
    pthread_mutex_unlock(&lock);
  }
  if (is_new || empties) ends(number, fd < 0, 0);
  if (fd >= 0) remember(fd, flags, 0);
  return fd;
}

static int opened(int directory, const char *path, int flags, mode_t mode) {
  char into[PATH_MAX];
  const char *whole = resolved(directory, path, into);
  if (is_watched_path(whole)) return must_fail("open") ? -1 : open_watched(whole, flags, mode);
  REAL(int, openat64, int, const char *, int, ...);
  return real_openat64(directory, path, flags, mode);
}

static mode_t mode_in(int flags, va_list list) {
  return flags & (O_CREAT | __O_TMPFILE) ? va_arg(list, mode_t) : 0;
}

#define OPEN(name) \
  int name(const char *path, int flags, ...) { \
    va_list list; \
    va_start(list, flags); \
    mode_t mode = mode_in(flags, list); \
    va_end(list); \
    return opened(AT_FDCWD, path, flags, mode); \
  }
OPEN(open)
OPEN(open64)

#define OPENAT(name) \
  int name(int directory, const char *path, int flags, ...) { \
    va_list list; \
    va_start(list, flags); \
    mode_t mode = mode_in(flags, list); \
    va_end(list); \
    return opened(directory, path, flags, mode); \
  }
OPENAT(openat)
OPENAT(openat64)

int creat(const char *path, mode_t mode) {
  return opened(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}
int creat64(const char *path, mode_t mode) {
  return opened(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}

static FILE *open_stream(const char *path, const char *how) {
  REAL(FILE *, fopen64, const char *, const char *);
  char into[PATH_MAX];
  const char *whole = resolved(AT_FDCWD, path, into);
  if (is_watched_path(whole) && must_fail("open")) return NULL;
  if (!is_watched_path(whole) || (how[0] == 'r' && !strchr(how, '+'))) return real_fopen64(path, how);
  int is_emptied = how[0] == 'w';
  int fd = open_watched(whole, O_RDWR | (how[0] == 'r' ? 0 : O_CREAT) | (is_emptied ? O_TRUNC : 0), 0666);
  if (fd < 0) return NULL;
  /* In this order, because another thread may get the descriptor as soon as it is closed. */
  forget(fd);
  raw_close(fd);
  FILE *stream = real_fopen64(path, is_emptied ? "r+" : how);
  if (!stream) return NULL;
  remember(fileno(stream), 0, 1);
  struct watched *file = watched(fileno(stream));
  pthread_mutex_lock(&lock);
  if (file)
    note((struct record){.kind = STDIO, .inode = file->inode, .size = size_of(fileno(stream))}, whole, 0, 0);
  pthread_mutex_unlock(&lock);
  return stream;
}

FILE *fopen(const char *path, const char *how) { return open_stream(path, how); }
FILE *fopen64(const char *path, const char *how) { return open_stream(path, how); }

int close(int fd) {
  REAL(int, close, int);
  forget(fd);
  return real_close(fd);
}

int fclose(FILE *stream) {
  REAL(int, fclose, FILE *);
  if (stream) forget(fileno(stream));
  return real_fclose(stream);
}

/* ---- data ---- */

static uint64_t note_write(int fd, struct watched *file, off_t position, size_t length) {
  uint64_t size = size_of(fd), at = position >= 0 ? (uint64_t)position : 0;
  if (position < 0) at = file->appends ? size : (uint64_t)lseek(fd, 0, SEEK_CUR);
  struct record record = {.kind = WRITE, .inode = file->inode, .position = at, .bytes = length, .size = size};
  void *before = before_in(fd, at, at + length < size ? at + length : size, &record.before_length);
  uint64_t number = begins(record, 0, 0, before);
  free(before);
  return number;
}

static size_t bytes_in(const struct iovec *slices, int count) {
  size_t bytes = 0;
  for (int index = 0; index < count; index++) bytes += slices[index].iov_len;
  return bytes;
}

/* Only journals are this large when their first byte is written. */
static void maybe_kill_at_reuse(int fd, off_t position, size_t length) {
  if (!kill_at_reuse || call_count < kill_at_reuse || position != 0 || size_of(fd) < length + 16384) return;
  kill(getpid(), SIGKILL);
  for (;;) pause();
}

/* Records a write of `length` bytes at `position` (-1 for the current file offset), then performs `call`. */
#define WRITTEN(fd, position, length, durable, call) \
  struct watched *file = watched(fd); \
  if (!file) return call; \
  uint64_t number = note_write(fd, file, position, length); \
  int is_durable = file->is_durable || (durable); \
  ssize_t count = call; \
  maybe_kill_at_reuse(fd, position, length); \
  int is_dropped = is_durable && count >= 0 && must_fail("sync"); \
  ends(number, is_dropped ? PAGES_DROPPED : count < 0, is_durable); \
  return is_dropped ? -1 : count

ssize_t write(int fd, const void *bytes, size_t length) {
  WRITTEN(fd, -1, length, 0, raw_write(fd, bytes, length));
}

ssize_t pwrite(int fd, const void *bytes, size_t length, off_t position) {
  REAL(ssize_t, pwrite64, int, const void *, size_t, off_t);
  WRITTEN(fd, position, length, 0, real_pwrite64(fd, bytes, length, position));
}
ssize_t pwrite64(int fd, const void *bytes, size_t length, off_t position) {
  REAL(ssize_t, pwrite64, int, const void *, size_t, off_t);
  WRITTEN(fd, position, length, 0, real_pwrite64(fd, bytes, length, position));
}

ssize_t writev(int fd, const struct iovec *slices, int count_of) {
  REAL(ssize_t, writev, int, const struct iovec *, int);
  WRITTEN(fd, -1, bytes_in(slices, count_of), 0, real_writev(fd, slices, count_of));
}

ssize_t pwritev(int fd, const struct iovec *slices, int count_of, off_t position) {
  REAL(ssize_t, pwritev64, int, const struct iovec *, int, off_t);
  WRITTEN(fd, position, bytes_in(slices, count_of), 0, real_pwritev64(fd, slices, count_of, position));
}
ssize_t pwritev64(int fd, const struct iovec *slices, int count_of, off_t position) {
  REAL(ssize_t, pwritev64, int, const struct iovec *, int, off_t);
  WRITTEN(fd, position, bytes_in(slices, count_of), 0, real_pwritev64(fd, slices, count_of, position));
}
ssize_t pwritev2(int fd, const struct iovec *slices, int count_of, off_t position, int flags) {
  REAL(ssize_t, pwritev64v2, int, const struct iovec *, int, off_t, int);
  WRITTEN(fd, position, bytes_in(slices, count_of), flags & (RWF_DSYNC | RWF_SYNC),
          real_pwritev64v2(fd, slices, count_of, position, flags));
}
ssize_t pwritev64v2(int fd, const struct iovec *slices, int count_of, off_t position, int flags) {
  return pwritev2(fd, slices, count_of, position, flags);
}

static int resized(int fd, off_t length) {
  REAL(int, ftruncate64, int, off_t);
  struct watched *file = watched(fd);
  if (!file) return real_ftruncate64(fd, length);
  uint64_t number;
  note_resize(fd, file->inode, (uint64_t)length, &number);
  int result = real_ftruncate64(fd, length);
  ends(number, result < 0, 0);
  return result;
}

int ftruncate(int fd, off_t length) { return resized(fd, length); }
int ftruncate64(int fd, off_t length) { return resized(fd, length); }

static int resized_by_name(const char *path, off_t length) {
  int fd = open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return -1;
  int result = resized(fd, length), kept = errno;
  close(fd);
  errno = kept;
  return result;
}

int truncate(const char *path, off_t length) { return resized_by_name(path, length); }
int truncate64(const char *path, off_t length) { return resized_by_name(path, length); }

/* Only preallocation is supported. Modes that change existing bytes are not tracked, and abort the process. */
static int allocated(int fd, int how, off_t position, off_t length) {
  REAL(int, fallocate64, int, int, off_t, off_t);
  struct watched *file = watched(fd);
  if (!file) return real_fallocate64(fd, how, position, length);
  if (how & ~FALLOC_FL_KEEP_SIZE) abort_with("unsupported call: fallocate that changes bytes");
  uint64_t size = size_of(fd), end = (uint64_t)(position + length), number;
  note_resize(fd, file->inode, how || end < size ? size : end, &number);
  int result = real_fallocate64(fd, how, position, length);
  ends(number, result < 0, 0);
  return result;
}

int fallocate(int fd, int how, off_t position, off_t length) { return allocated(fd, how, position, length); }
int fallocate64(int fd, int how, off_t position, off_t length) { return allocated(fd, how, position, length); }
int posix_fallocate(int fd, off_t position, off_t length) {
  return allocated(fd, 0, position, length) < 0 ? errno : 0;
}
int posix_fallocate64(int fd, off_t position, off_t length) {
  return allocated(fd, 0, position, length) < 0 ? errno : 0;
}

/* ---- syncs ---- */

#define SYNCED(name) \
  int name(int fd) { \
    REAL(int, name, int); \
    struct watched *file = watched(fd); \
    if (!file) return real_##name(fd); \
    struct record record = {.kind = SYNC, .inode = file->inode, .size = size_of(fd), .flag = file->is_directory}; \
    uint64_t number = begins(record, 0, 0, 0); \
    int is_failed = must_fail("sync"), result = is_failed ? -1 : real_##name(fd); \
    ends(number, is_failed && !record.flag ? PAGES_DROPPED : result < 0, 0); \
    return result; \
  }
SYNCED(fsync)
SYNCED(fdatasync)

/* ---- directory entries ---- */

static int unlinked(int directory, const char *path, int flags) {
  REAL(int, unlinkat, int, const char *, int);
  char into[PATH_MAX];
  const char *whole = resolved(directory, path, into);
  uint64_t inode = is_watched_path(whole) ? inode_of(whole) : 0;
  if (!inode) return real_unlinkat(directory, path, flags);
  if (flags & AT_REMOVEDIR) abort_with("unsupported call: removing a directory");
  keep(whole, inode);
  uint64_t number = begins((struct record){.kind = UNLINK, .inode = inode}, whole, 0, 0);
  int result = real_unlinkat(directory, path, flags);
  ends(number, result < 0, 0);
  return result;
}

int unlink(const char *path) { return unlinked(AT_FDCWD, path, 0); }
int unlinkat(int directory, const char *path, int flags) { return unlinked(directory, path, flags); }
int remove(const char *path) {
  REAL(int, remove, const char *);
  return is_watched_path(path) ? unlinked(AT_FDCWD, path, 0) : real_remove(path);
}

static int renamed(int directory, const char *from, int other, const char *to) {
  REAL(int, renameat, int, const char *, int, const char *);
  char into[PATH_MAX], onto[PATH_MAX];
  const char *whole = resolved(directory, from, into), *target = resolved(other, to, onto);
  uint64_t inode = is_watched_path(whole) ? inode_of(whole) : 0;
  if (!inode) return real_renameat(directory, from, other, to);
  uint64_t replaced = inode_of(target);
  if (replaced) keep(target, replaced);
  uint64_t number = begins((struct record){.kind = RENAME, .inode = inode, .position = replaced}, whole, target, 0);
  int result = real_renameat(directory, from, other, to);
  ends(number, result < 0, 0);
  return result;
}

int rename(const char *from, const char *to) { return renamed(AT_FDCWD, from, AT_FDCWD, to); }
int renameat(int directory, const char *from, int other, const char *to) {
  return renamed(directory, from, other, to);
}

/* ---- unsupported calls ---- */

int mkdir(const char *path, mode_t mode) {
  REAL(int, mkdir, const char *, mode_t);
  if (is_watched_path(path) && !inode_of(path)) abort_with("unsupported call: mkdir");
  return real_mkdir(path, mode);
}

static void *mapped(void *at, size_t length, int protection, int flags, int fd, off_t position) {
  REAL(void *, mmap64, void *, size_t, int, int, int, off_t);
  if ((protection & PROT_WRITE) && (flags & MAP_SHARED) && watched(fd)) abort_with("unsupported call: shared writable mmap");
  return real_mmap64(at, length, protection, flags, fd, position);
}

void *mmap(void *at, size_t length, int protection, int flags, int fd, off_t position) {
  return mapped(at, length, protection, flags, fd, position);
}
void *mmap64(void *at, size_t length, int protection, int flags, int fd, off_t position) {
  return mapped(at, length, protection, flags, fd, position);
}

ssize_t copy_file_range(int from, off_t *from_at, int to, off_t *to_at, size_t length, unsigned flags) {
  REAL(ssize_t, copy_file_range, int, off_t *, int, off_t *, size_t, unsigned);
  if (watched(to)) abort_with("unsupported call: copy_file_range");
  return real_copy_file_range(from, from_at, to, to_at, length, flags);
}

ssize_t sendfile64(int to, int from, off_t *position, size_t length) {
  REAL(ssize_t, sendfile64, int, int, off_t *, size_t);
  if (watched(to)) abort_with("unsupported call: sendfile");
  return real_sendfile64(to, from, position, length);
}
ssize_t sendfile(int to, int from, off_t *position, size_t length) {
  return sendfile64(to, from, position, length);
}
