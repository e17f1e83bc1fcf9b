#include "master/monitoring/preview/preview.h"

#include "common/str_cat.h"
#include "common/util/address_list.h"
#include "master/state/reads.h"

namespace appendfs {
namespace {

constexpr uint32_t kOthersRead = 04, kOthersSearch = 01;

absl::Status CheckOthers(const KeyValueReader& tables, uint32_t wanted, std::string_view path) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(tables, path));
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, GetEntry(tables, inode));
  if ((entry.attributes().mode() & wanted) == wanted) return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, StrCat("this file is not world-readable (", path, ")"));
}

}  // namespace

Preview PreviewOf(std::string_view choice, std::string_view http) {
  if (choice == "none") return Preview::kNone;
  if (choice == "public") return Preview::kPublic;
  if (choice == "all") return Preview::kAll;
  return IsLoopbackAddress(http) ? Preview::kPublic : Preview::kNone;
}

absl::Status MayShow(Preview preview, const KeyValueReader& tables, std::string_view path) {
  if (preview == Preview::kAll) return absl::OkStatus();
  if (preview == Preview::kNone)
    return MakeError(v1::NOT_PERMITTED,
                     "file previews are disabled on this port: run 'appendfs console', or see "
                     "appendfs-master --preview");
  APPENDFS_RETURN_IF_ERROR(CheckOthers(tables, kOthersSearch, "/"));
  for (size_t end = 0; end != path.npos;) {
    end = path.find('/', end + 1);
    // Each ancestor directory in turn, and finally the file itself.
    const std::string_view above = path.substr(0, end);
    APPENDFS_RETURN_IF_ERROR(
        CheckOthers(tables, above == path ? kOthersRead : kOthersSearch, above));
  }
  return absl::OkStatus();
}

}  // namespace appendfs
