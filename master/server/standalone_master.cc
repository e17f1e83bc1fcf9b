#include "master/server/standalone_master.h"

#include <utility>

#include "absl/time/clock.h"
#include "master/calls/client_stream.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status WriteMasters(DurableTables& tables, const v1::MasterList& masters) {
  Overlay changes(&tables);
  PutRecord(changes, Table::kMeta, layout::kMastersKey, masters);
  return tables.Commit(changes);
}

}  // namespace

absl::StatusOr<std::unique_ptr<StandaloneMaster>> StandaloneMaster::Start(
    const ProcessContext& context, std::unique_ptr<ChunkMapCache> image) {
  std::unique_ptr<StandaloneMaster> master(new StandaloneMaster(context));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<DurableTables> tables,
                            OpenRocksDbTables(context.options.data_dir));
  master->image_ = std::move(image);
  master->tables_ = std::make_shared<ChunkCachingTables>(std::move(tables));
  LeaderDependencies dependencies = context.ForLeader(/*lease=*/*master);
  dependencies.tables = master->tables_;
  dependencies.image = master->image_.get();
  APPENDFS_ASSIGN_OR_RETURN(master->leader_state_,
                            LeaderState::Begin(dependencies, context.options));
  return master;
}

StandaloneMaster::~StandaloneMaster() {
  if (!leader_state_) return;
  context_.leading.Revoke();
  leader_state_->Finish();
}

void StandaloneMaster::Serve(const std::string& address) {
  context_.leading.Publish(*leader_state_);
  context_.tracker.SetLeader({leader_state_->context().incarnation, address});
  context_.port.Lead();
  // A standalone master does not update the cache. The LeaderState keeps the chunks that it
  // borrowed.
  if (image_) image_->Replace({});
}

absl::Status StandaloneMaster::PrepareForReplication() {
  max_lease_ = ClientStream::kReplicatedCacheLease * 9 / 10;  // a 10 % margin for clock drift
  const Duration until = context_.clock.Monotonic() + ClientStream::kCacheLease;
  APPENDFS_RETURN_IF_ERROR(tables_->BuildCache());
  APPENDFS_RETURN_IF_ERROR(tables_->Flush());
  absl::SleepFor(absl::FromChrono(until - context_.clock.Monotonic()));
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<ChunkMapCache>> StandaloneMaster::Detach(
    const v1::MasterList& masters) {
  context_.port.Wait();
  context_.tracker.ClearLeader();
  context_.leading.Revoke();
  leader_state_.reset();
  APPENDFS_RETURN_IF_ERROR(WriteMasters(*tables_, masters));
  APPENDFS_RETURN_IF_ERROR(tables_->Flush());
  return tables_->TakeCache();
}

}  // namespace appendfs
