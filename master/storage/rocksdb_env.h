#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/version.h>

#include <memory>

namespace appendfs {

// Returns the RocksDB environment for the tables: the default one with preallocated WAL files
// (rocksdb_logs.h). It lives as long as the process. Tests link the master with a version that
// keeps unsynced bytes in memory, so that killing the process loses them (tests/power_loss).
rocksdb::Env* TablesEnv();

// What DB::Open fills in. Pass it to TakeDb.
#if ROCKSDB_MAJOR >= 10
using OpenedDb = std::unique_ptr<rocksdb::DB>;
inline std::unique_ptr<rocksdb::DB> TakeDb(OpenedDb& db) { return std::move(db); }
#else
using OpenedDb = rocksdb::DB*;
inline std::unique_ptr<rocksdb::DB> TakeDb(OpenedDb db) { return std::unique_ptr<rocksdb::DB>(db); }
#endif

// The SST format that every supported RocksDB reads. The default of a newer RocksDB would keep a
// data directory from moving back to an older distribution.
inline constexpr int kSstFormatVersion = 5;

}  // namespace appendfs
