#pragma once

#include "client/c/include/appendfs.h"

namespace appendfs::c {

// The C library consists of two shared objects. Programs link with the shim, libappendfs.so.1,
// which exports the functions of appendfs.h and depends only on libc. The first connection loads
// the client library, with gRPC, protobuf and their dependencies, in a way that keeps their symbols
// apart from the program's. The shim forwards each call through this table. The two may be from
// adjacent releases, if one was upgraded while a program ran, so add new calls only at the end.
struct Calls {
  size_t size = 0;  // sizeof(Calls) in the client library

  appendfs_client* (*connect)(const char*, const char*);
  void (*disconnect)(appendfs_client*);
  appendfs_file* (*open)(appendfs_client*, const char*, int, mode_t);
  int (*close)(appendfs_file*);
  int (*append)(appendfs_file*, const void*, size_t, uint64_t*);
  int (*append_async)(appendfs_file*, const void*, size_t, appendfs_appended*, void*);
  int (*flush)(appendfs_file*);
  uint64_t (*record_limit)(appendfs_file*);
  ssize_t (*read)(appendfs_file*, void*, size_t, uint64_t);
  int64_t (*size_of)(appendfs_file*);
  int (*lock)(appendfs_file*, int, int);
  appendfs_follower* (*follow)(appendfs_file*, uint64_t, char);
  ssize_t (*next)(appendfs_follower*, const char**, int);
  uint64_t (*position)(const appendfs_follower*);
  void (*unfollow)(appendfs_follower*);
  int (*stat)(appendfs_client*, const char*, appendfs_status*, size_t);
  int (*lstat)(appendfs_client*, const char*, appendfs_status*, size_t);
  appendfs_directory* (*opendir)(appendfs_client*, const char*);
  int (*readdir)(appendfs_directory*, const char**, appendfs_status*, size_t);
  void (*closedir)(appendfs_directory*);
  int (*mkdir)(appendfs_client*, const char*, mode_t);
  int (*rmdir)(appendfs_client*, const char*);
  int (*unlink)(appendfs_client*, const char*);
  int (*rename)(appendfs_client*, const char*, const char*);

  // Functions added in version 2 of the C interface (APPENDFS_INTERFACE).
  int (*symlink)(appendfs_client*, const char*, const char*);
  ssize_t (*readlink)(appendfs_client*, const char*, char*, size_t);
  ssize_t (*getxattr)(appendfs_client*, const char*, const char*, void*, size_t);
  int (*setxattr)(appendfs_client*, const char*, const char*, const void*, size_t, int);
  int (*removexattr)(appendfs_client*, const char*, const char*);
  ssize_t (*listxattr)(appendfs_client*, const char*, char*, size_t);
  int (*statfs)(appendfs_client*, const char*, appendfs_space*, size_t);
  appendfs_interruption* (*new_interruption)();
  void (*interruptible)(appendfs_interruption*);
  void (*interrupt)(appendfs_interruption*);
  void (*free_interruption)(appendfs_interruption*);

  // Functions added in version 3.
  appendfs_follower* (*follow_name)(appendfs_client*, const char*, uint64_t, char);
  int64_t (*offset_at_time)(appendfs_file*, int64_t, uint64_t*);

  // Functions added in version 4.
  int (*append_at)(appendfs_file*, const void*, size_t, uint64_t);
  appendfs_follower* (*follow_logs)(appendfs_client*, const char*, const char*, uint64_t, char);
  const char* (*record_path)(const appendfs_follower*);
  uint64_t (*gaps)(const appendfs_follower*);
  const char* (*cursor)(appendfs_follower*);

  // Functions added in version 5.
  const char* (*gap_message)(const appendfs_follower*, uint64_t);

  // Functions added in version 6.
  int (*append_parts)(appendfs_file*, const void*, size_t, const appendfs_part*, size_t,
                      appendfs_appended*, void*);
};

// Stores an error for appendfs_error() and appendfs_reason(), and sets errno.
using StoreError = void(int error_number, const char* reason, const char* message);

// The type of the only symbol that the client library exports.
using GetCalls = const Calls*(StoreError* store_error);

}  // namespace appendfs::c
