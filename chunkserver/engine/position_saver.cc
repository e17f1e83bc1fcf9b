#include "chunkserver/engine/position_saver.h"

#include <glog/logging.h>

#include <utility>

#include "chunkserver/store/position_file.h"

namespace appendfs {

PositionSaver::PositionSaver(FileSystem& fs, const ChunkStore& store, Membership& membership,
                             const Clock& clock, std::unique_ptr<Executor> executor)
    : fs_(fs),
      store_(store),
      membership_(membership),
      clock_(clock),
      executor_(std::move(executor)) {
  for (const DiskState& disk : store_.disks()) {
    if (!disk.failure.empty()) continue;
    const absl::StatusOr<v1::MetadataPosition> saved =
        ReadPositionFile(fs_, disk.directory, disk.id);
    if (saved.ok())
      membership_.UpdatePosition(*saved);
    else if (!HasReason(saved.status(), v1::NO_ENTRY))
      LOG(WARNING) << saved.status().message();
  }
  ticker_ = AdaptiveTicker::Start(*executor_, {.busy = kWriteInterval, .idle = kSyncInterval},
                                  [this] { return Save(clock_.Monotonic() >= next_sync_); });
  membership_.SetPositionCallback([this] { ticker_->Wake(); });
}

void PositionSaver::StopTicks() {
  membership_.SetPositionCallback(nullptr);
  ticker_->Stop();
  executor_.reset();
}

void PositionSaver::Stop() {
  StopTicks();
  Save(/*sync=*/true);
}

bool PositionSaver::Save(bool sync) {
  const v1::MetadataPosition position = membership_.position();
  const std::string serialized = position.SerializeAsString();
  if (serialized == (sync ? synced_ : written_)) return serialized != synced_;
  absl::Status status;
  for (const DiskState& disk : store_.disks())
    if (disk.failure.empty())
      status.Update(WritePositionFile(fs_, disk.directory, disk.id, position, sync));
  written_ = serialized;
  if (sync) next_sync_ = clock_.Monotonic() + kSyncInterval;
  if (sync && status.ok()) synced_ = serialized;
  LOG_IF(WARNING, !status.ok() && !has_warned_)
      << "cannot save the position of the master's metadata, retrying: " << status.message();
  has_warned_ = !status.ok();
  return serialized != synced_;
}

}  // namespace appendfs
