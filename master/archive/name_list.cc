#include "master/archive/name_list.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/state/chunk_objects.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

// Joins all names with one scan of the chunks, which is much faster than a seek for each file. It
// holds each name and 16 bytes, which is about the size of the catalogue that was just freed.
class NameListWriter {
 public:
  NameListWriter(const KeyValueReader& tables, const ByteSink& sink)
      : tables_(tables), sink_(sink) {}

  absl::Status Run() {
    directories_.push_back({.inode = kRootInode});
    for (uint32_t i = 0; i < directories_.size(); ++i) APPENDFS_RETURN_IF_ERROR(ReadNames(i));
    std::ranges::sort(names_, {}, &Name::inode);
    absl::Status status;
    File file;
    APPENDFS_RETURN_IF_ERROR(ScanChunks(tables_, [&](const v1::ChunkRecord& record) {
      if (record.chunk().inode() != file.inode)
        status = WriteLines(std::exchange(file, File{.inode = record.chunk().inode()}));
      if (file.has_gap) return true;
      for (const v1::ArchiveObject& object : record.objects())
        file.keys += StrCat(file.keys.empty() ? "\"" : ",\"",
                            ObjectKey("", file.inode, object).substr(1), "\"");
      file.bytes += ArchivedLength(record);
      file.has_gap = !IsFullyArchived(record);
      return status.ok();
    }));
    return status.ok() ? WriteLines(file) : status;
  }

 private:
  struct Directory {
    InodeId inode;
    std::string path;
    std::string names;  // of its files, each followed by a zero byte
  };
  struct Name {
    uint64_t inode = 0;
    uint32_t directory = 0, offset = 0;  // in `directories_`, and in its `names`
  };
  struct File {
    uint64_t inode = 0, bytes = 0;
    std::string keys;
    bool has_gap = false;
  };

  absl::Status ReadNames(uint32_t index) {
    Directory& directory = directories_[index];
    const std::string prefix = layout::IdKey(directory.inode);
    v1::DentryRecord entry;
    bool parses = true;
    const auto visit = [&](std::string_view key, std::string_view value) {
      parses = entry.ParseFromArray(value.data(), static_cast<int>(value.size()));
      const std::string_view name = layout::DentryName(key);
      if (entry.type() == v1::DIRECTORY)
        directories_.push_back(
            {.inode = InodeId(entry.inode()), .path = StrCat(directory.path, "/", name)});
      if (entry.type() == v1::REGULAR) {
        names_.push_back({entry.inode(), index, static_cast<uint32_t>(directory.names.size())});
        directory.names.append(name).push_back('\0');
      }
      return parses;
    };
    APPENDFS_RETURN_IF_ERROR(tables_.Scan(Table::kDentries, prefix, prefix, visit));
    if (!parses) return MakeError(v1::INPUT_OUTPUT, "a name in the metadata tables is damaged");
    if (directory.names.size() > UINT32_MAX)
      return MakeError(v1::TOO_LARGE, "a directory has more than 4 GiB of names: split it");
    directory.names.shrink_to_fit();
    return sink_("");  // fails once the round is cancelled
  }

  absl::Status WriteLines(const File& file) {
    if (file.keys.empty()) return absl::OkStatus();
    for (; next_ < names_.size() && names_[next_].inode <= file.inode; ++next_) {
      const Name& name = names_[next_];
      if (name.inode != file.inode) continue;
      const Directory& directory = directories_[name.directory];
      const nlohmann::json path =
          StrCat(directory.path, "/", directory.names.c_str() + name.offset);
      APPENDFS_RETURN_IF_ERROR(sink_(
          StrCat(R"({"path":)", path.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace),
                 R"(,"inode":)", file.inode, R"(,"bytes":)", file.bytes, R"(,"objects":[)",
                 file.keys, "]}\n")));
    }
    return absl::OkStatus();
  }

  const KeyValueReader& tables_;
  const ByteSink& sink_;
  std::deque<Directory> directories_;  // a deque keeps references valid while it grows
  std::vector<Name> names_;
  size_t next_ = 0;  // the first name whose file the scan has not passed
};

}  // namespace

absl::Status WriteNameList(const KeyValueReader& tables, const ByteSink& sink) {
  return NameListWriter(tables, sink).Run();
}

}  // namespace appendfs
