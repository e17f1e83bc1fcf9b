#include "master/archive/name_list.h"

#include <nlohmann/json.hpp>

#include <vector>

#include "common/str_cat.h"
#include "master/archive/archive_keys.h"
#include "master/state/chunk_objects.h"
#include "master/state/tree_walk.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status WriteNameLine(const KeyValueReader& tables, const TreeEntry& entry,
                           const ByteSink& sink) {
  std::vector<std::string> keys;
  uint64_t bytes = 0;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, entry.inode, 0, [&](const v1::ChunkRecord& record) {
    for (const v1::ArchiveObject& object : record.objects())
      keys.push_back(ObjectKey("", entry.inode.value(), object).substr(1));
    bytes += ArchivedLength(record);
    return IsFullyArchived(record);
  }));
  if (keys.empty()) return absl::OkStatus();
  std::string path;
  for (const std::string& name : entry.names) path += StrCat("/", name);
  const nlohmann::ordered_json line{
      {"path", path}, {"inode", entry.inode.value()}, {"bytes", bytes}, {"objects", keys}};
  return sink(line.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n");
}

}  // namespace

absl::Status WriteNameList(const KeyValueReader& tables, const ByteSink& sink) {
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(WalkTree(tables, kRootInode, {}, [&](const TreeEntry& entry) {
    if (entry.type == v1::REGULAR) status = WriteNameLine(tables, entry, sink);
    return status.ok();
  }));
  return status;
}

}  // namespace appendfs
