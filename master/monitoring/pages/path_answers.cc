#include "master/monitoring/pages/path_answers.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/web/responses.h"
#include "master/chunks/tail_lengths.h"
#include "master/monitoring/pages/files_page.h"
#include "master/monitoring/preview/file_end.h"
#include "master/state/chunk_pages.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

using Page = HttpServer::Page;
using Query = HttpServer::Query;

constexpr uint32_t kNames = 200;  // directory entries per page
constexpr size_t kChunks = 50;    // chunks per page
constexpr uint64_t kMaxCountedChunks = 10'000;

// `after` is an offset in the file `shown`. If the path names another file by now, it is ignored.
absl::StatusOr<FileEnd> EndOf(const PageContext& context, const std::string& path, uint64_t after,
                              uint64_t shown) {
  if (context.is_relayed && context.preview == Preview::kNone)
    return MakeError(v1::NOT_PERMITTED,
                     "a viewer may not read files: run 'appendfs console' with an operator's "
                     "identity, or start the masters with --viewer-preview");
  std::unique_ptr<KeyValueReader> tables = context.master.log.Snapshot();
  APPENDFS_RETURN_IF_ERROR(MayShow(context.preview, *tables, path));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(*tables, path));
  // The last chunks contain all displayed bytes, unless they are tiny.
  v1::ChunkPage last;
  last.set_at_end(true);
  last.set_limit(64);
  APPENDFS_ASSIGN_OR_RETURN(v1::FilePlan plan, GetPlanPage(*tables, inode, last));
  tables.reset();  // do not hold the snapshot while waiting for chunkservers
  for (v1::Chunk& chunk : *plan.mutable_chunks()) context.master.chunks.FillLocations(chunk);
  context.release_master();
  const std::vector<v1::Chunk> chunks(plan.chunks().begin(), plan.chunks().end());
  const bool is_replaced = shown != 0 && shown != inode.value();
  absl::StatusOr<FileEnd> end = ReadFileEnd(chunks, is_replaced ? 0 : after, context.bytes);
  if (end.ok()) end->inode = inode;
  return end;
}

absl::StatusOr<Html> ShowDirectory(const PageContext& context,
                                   std::unique_ptr<KeyValueReader> tables, const std::string& path,
                                   InodeId inode, const std::string& after) {
  v1::ReadDirectoryRequest request;
  request.set_inode(inode.value());
  request.set_after(after);
  request.set_limit(kNames);
  request.set_with_entries(true);
  APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse names, ReadDirectoryPage(*tables, request));
  tables.reset();  // do not hold the snapshot while waiting for chunkservers
  DirectoryView view{path, after, std::move(names), context.master.clock.WallNanos()};
  std::vector<v1::Chunk> tails;
  for (const v1::DirectoryEntry& name : view.names.entries())
    if (name.entry().has_tail() && name.entry().tail().state() != v1::PARKED)
      tails.push_back(name.entry().tail());
  const auto lengths = TailLengthsFrom(context.master.chunks)(tails);
  for (size_t i = 0; i < lengths.size(); ++i)
    view.tail_lengths[tails[i].inode()] = lengths[i].value_or(0);
  return DirectoryPage(view);
}

absl::StatusOr<Html> ShowFile(const PageContext& context, std::unique_ptr<KeyValueReader> tables,
                              const std::string& path, const v1::Attributes& attributes,
                              uint64_t first) {
  FileView view;
  view.path = path;
  view.attributes = attributes;
  view.now_ns = context.master.clock.WallNanos();
  if (attributes.type() != v1::REGULAR) return FilePage(view);
  const InodeId inode(attributes.inode());
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count,
                            CountChunks(*tables, inode, kMaxCountedChunks + 1));
  view.chunks = std::min(count, kMaxCountedChunks);
  view.has_more_chunks = count > kMaxCountedChunks;
  std::vector<v1::Chunk> chunks;
  const auto from_index = static_cast<uint32_t>(std::min<uint64_t>(first, UINT32_MAX));
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(*tables, inode, from_index, [&](v1::ChunkRecord& record) {
    if (chunks.size() == kChunks) {
      view.next = record.chunk().index();
      return false;
    }
    chunks.push_back(std::move(*record.mutable_chunk()));
    return true;
  }));
  tables.reset();  // do not hold the snapshot while waiting for chunkservers
  view.page_chunks = context.master.chunks.InspectChunks(chunks);
  view.defers_text = first == 0 && context.is_relayed;
  if (first == 0 && !context.is_relayed) view.text = {path, EndOf(context, path, 0, 0)};
  return FilePage(view);
}

absl::StatusOr<Html> ShowPath(const PageContext& context, const Query& query,
                              const std::string& path) {
  std::unique_ptr<KeyValueReader> tables = context.master.log.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(*tables, path));
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, GetEntry(*tables, inode));
  if (entry.attributes().type() == v1::DIRECTORY)
    return ShowDirectory(context, std::move(tables), path, inode, ValueOf(query, "after"));
  return ShowFile(context, std::move(tables), path, entry.attributes(), NumberOf(query, "chunk"));
}

}  // namespace

Page AnswerPath(const PageContext& context, const Query& query) {
  const std::string path = PathOf(query);
  const absl::StatusOr<Html> html = ShowPath(context, query, path);
  return html.ok() ? ToPage(*html) : ToPage(MissingPage(path, html.status()), 404);
}

Page AnswerText(const PageContext& context, const Query& query) {
  const std::string path = PathOf(query);
  TextView view{path, EndOf(context, path, NumberOf(query, "after"), NumberOf(query, "inode"))};
  view.is_update = query.contains("after");
  return ToPage(TextPart(view), HttpStatusOf(view.end.status()));
}

}  // namespace appendfs
