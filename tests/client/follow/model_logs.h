#pragma once

#include <fnmatch.h>

#include <array>
#include <cstdlib>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "client/follow/follow_options.h"
#include "common/log_chain.h"
#include "master/tables/records.h"
#include "tests/client/follow/model_client.h"

namespace appendfs {

// The seeds of the readers' models: APPENDFS_READER_SEEDS of them, from APPENDFS_TEST_SEED on.
inline std::pair<uint64_t, uint64_t> ReaderSeeds() {
  const auto number = [](const char* name, uint64_t otherwise) {
    const char* const text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
  };
  const uint64_t first = number("APPENDFS_TEST_SEED", 1);
  return {first, first + number("APPENDFS_READER_SEEDS", 1000)};
}

// Logs in the real namespace, which random steps write, rotate, rename, move and remove. It knows
// the bytes that a reader of one target must return or report.
class ModelLogs final : public Clock {
 public:
  // One append, whose text is "<NUMBER>" with or without a newline.
  struct Write {
    InodeId log, file;
    uint64_t begin = 0, end = 0;  // in the log
    uint64_t time_ns = 0;
    bool had_selected_name = false;  // at that time
  };
  struct Log {
    uint64_t selected_bytes = 0;  // its greatest length while the target selected it
    // Something else than a rotation has happened to it, so it may have a gap.
    bool is_disturbed = false;
  };

  explicit ModelLogs(uint64_t seed) : random_(seed), choice_(kChoices[Pick(kChoices.size())]) {
    ns_.SetTime(uint64_t{1'800'000'000} * 1'000'000'000);
    v1::MetaOp start, trash;
    start.mutable_start_master();
    Run(start);
    trash.mutable_set_trash()->set_keep_seconds(Pick(2) * 1'000'000);
    Run(trash);
    for (const char* path : {"/a", "/a/sub", "/b", "/.out"}) Make(path, v1::DIRECTORY);
    PointSymlink("a");
    Note("target ", choice_.path);
  }

  Duration Monotonic() const override { return Duration(ns_.now()); }
  uint64_t WallNanos() const override { return ns_.now(); }
  void Pass(Duration time) { ns_.SetTime(ns_.now() + static_cast<uint64_t>(time.count())); }

  uint64_t Pick(uint64_t count) { return random_() % count; }
  ModelClient& client() { return client_; }
  FollowTarget target() const { return {choice_.path, choice_.kind}; }
  const std::vector<Write>& writes() const { return writes_; }
  Log& log(InodeId id) { return logs_[id]; }
  const std::string& trace() const { return trace_; }
  template <class... Parts>
  void Note(const Parts&... parts) {
    trace_ += StrCat(parts..., "\n");
  }

  void Step() {
    Pass(std::chrono::milliseconds(std::array{1, 1, 30, 1500, 7000, 40'000}[Pick(6)]));
    PurgeClosedFiles();
    const std::string name = PickName();
    const std::vector<Entry> files = Files();
    const Entry one = files.empty() ? Entry{name} : files[Pick(files.size())];
    switch (Pick(is_calm_ ? 11 : 19)) {
      case 0:
      case 1:
      case 2:
      case 3: Append(name); break;
      case 4:
      case 5: Append(one.path); break;  // also by a writer that keeps a renamed file open
      case 6: Rest(one.file.inode()); break;
      case 7:
      case 8: Rotate(name); break;
      case 9: Rotate(one.path.ends_with(".log") ? one.path : name); break;
      case 10: Logrotate(name); break;
      case 11: Move(one.path, StrCat(DirectoryOf(one.path), "/kept", ++names_)); break;
      case 12: Move(one.file.rotated() ? name : one.path, PickName()); break;
      case 13:
      case 14: Remove(one.path); break;  // for a rotated file, this is its expiry
      case 15: Remove(name); break;
      case 16: MoveDirectory(); break;
      case 17: RemoveTree(kDirectories[Pick(3)]); break;
      default: PointSymlink(Pick(2) == 0 ? "a" : "b");
    }
    for (const Entry& entry : Files())
      if (!entry.file.rotated() && IsSelected(entry.path))
        logs_[LogIdOf(entry.file)].selected_bytes =
            entry.file.log_offset() + client_.nodes[entry.file.inode()].bytes.size();
  }

  // A follower holds an unfinished line back for as long as it may continue.
  void EndLines() {
    for (const Entry& entry : Files())
      if (!entry.file.rotated()) Append(entry.path, /*must_end_line=*/true);
  }

  void AppendLine(const std::string& path) { Append(path, /*must_end_line=*/true); }
  // Waits first, so that the rotated file gets another time stamp than its predecessor.
  void RotateLater(const std::string& path) {
    Pass(std::chrono::seconds(2));
    Rotate(path);
  }
  // Logs a line and removes its file, as a short job does.
  void RunJob(const std::string& path) {
    Append(path, /*must_end_line=*/true);
    Remove(path);
  }
  void RemoveTree(const std::string& path) {
    if (Find(path) == 0) return;
    for (const Entry& entry : Files(path)) Remove(entry.path);
    Remove(path + "/sub", /*is_directory=*/true);
    Remove(path, /*is_directory=*/true);
  }

 private:
  struct Choice {
    const char* path;
    FollowTarget::Kind kind;
    const char* glob;  // the same selection, for fnmatch(3)
  };
  using Kind = FollowTarget::Kind;
  static constexpr std::array<Choice, 6> kChoices = {
      {{"/a/app.log", Kind::kPath, "/a/app.log"},
       {"/a/*.log", Kind::kPattern, "/a/*.log"},
       {"/a/app.log*", Kind::kPattern, "/a/app.log*"},
       {"/[ab]/*.log", Kind::kPattern, "/[ab]/*.log"},
       {"/link/app.log", Kind::kPath, "/link/app.log"},
       {"/a", Kind::kTree, "/a/*"}}};
  static constexpr std::array kDirectories = {"/a", "/a/sub", "/b", "/a", "/a", "/.out"};
  struct Entry {
    std::string path;
    v1::Attributes file = {};
  };

  static std::string DirectoryOf(const std::string& path) {
    return path.substr(0, path.rfind('/'));
  }
  static std::string NameOf(const std::string& path) { return path.substr(path.rfind('/') + 1); }
  uint64_t Find(const std::string& path) {
    return path.empty() ? kRoot : ResolvePath(ns_.tables(), path).value_or(InodeId()).value();
  }
  std::string PickName() {
    const char* const directory = kDirectories[Pick(kDirectories.size())];
    return StrCat(directory, Pick(3) == 0 ? "/db.log" : "/app.log");
  }
  bool IsSelected(const std::string& path) const {
    const int flags = choice_.kind == Kind::kTree ? 0 : FNM_PATHNAME;
    return fnmatch(choice_.glob, path.c_str(), flags) == 0 ||
           (DirectoryOf(path) == "/" + linked_ &&
            fnmatch(choice_.glob, ("/link/" + NameOf(path)).c_str(), flags) == 0);
  }
  // Returns the regular files below a directory.
  std::vector<Entry> Files(const std::string& directory = "") {
    std::vector<Entry> files;
    v1::ReadDirectoryRequest request;
    request.set_inode(Find(directory));
    request.set_with_entries(true);
    const v1::ReadDirectoryResponse page = ReadDirectoryPage(ns_.tables(), request).value();
    for (const v1::DirectoryEntry& entry : page.entries()) {
      const std::string path = StrCat(directory, "/", entry.name());
      if (entry.type() == v1::REGULAR) files.push_back({path, entry.entry().attributes()});
      if (entry.type() == v1::DIRECTORY) std::ranges::move(Files(path), std::back_inserter(files));
    }
    return files;
  }

  bool Run(v1::MetaOp op) {
    Pass(std::chrono::microseconds(10));
    if (op.has_unlink() || op.has_rename())
      for (const uint64_t inode : client_.open_inodes) op.add_open_inodes(inode);
    return !ns_.Run(std::move(op)).has_error();
  }
  void PurgeClosedFiles() {
    std::erase_if(orphans_, [this](uint64_t inode) {
      v1::MetaOp op;
      op.mutable_purge_orphans()->add_inodes(inode);
      return !client_.open_inodes.contains(inode) && Run(op);
    });
  }
  void Make(const std::string& path, v1::FileType type) {
    if (Find(path) != 0) return;
    if (Find(DirectoryOf(path)) == 0) Make(DirectoryOf(path), v1::DIRECTORY);
    EXPECT_TRUE(Run(ns_.MakeOp(Find(DirectoryOf(path)), NameOf(path), type)));
    client_.nodes.try_emplace(Find(path));
    Note("create ", path, " = ", Find(path));
  }
  void Disturb(const std::string& path) {
    const uint64_t inode = Find(path);
    if (inode == 0) return;
    const v1::Attributes file = ns_.AttributesOf(inode);
    logs_[LogIdOf(file)].is_disturbed = true;
    if (file.type() == v1::DIRECTORY)
      for (const Entry& entry : Files(path)) logs_[LogIdOf(entry.file)].is_disturbed = true;
  }

  void Append(const std::string& path, bool must_end_line = false) {
    Make(path, v1::REGULAR);
    const uint64_t inode = Find(path);
    const v1::Entry entry = GetEntry(ns_.tables(), InodeId(inode)).value();
    if (entry.attributes().rotated()) return;
    if (!entry.has_tail())
      ns_.Allocate(inode, GetInode(ns_.tables(), InodeId(inode))->tail_handle());
    const std::string text = StrCat("<", writes_.size(), must_end_line || Pick(5) ? ">\n" : ">");
    std::string& bytes = client_.nodes[inode].bytes;
    const uint64_t begin = entry.attributes().log_offset() + bytes.size();
    Note("append ", writes_.size(), text.ends_with('\n') ? "" : " (unfinished)", " to ", path,
         " = ", inode, " at ", begin, ", second ", ns_.now() / 1'000'000'000);
    writes_.push_back({LogIdOf(entry.attributes()), InodeId(inode), begin, begin + text.size(),
                       ns_.now(), IsSelected(path)});
    bytes += text;
    client_.appended_ns[inode] = ns_.now();
  }
  // Ends the file's open chunk. Until then, the master does not know the file's length.
  void Rest(uint64_t inode) {
    const absl::StatusOr<v1::Entry> entry = GetEntry(ns_.tables(), InodeId(inode));
    if (!entry.ok() || !entry->has_tail()) return;
    Note("rest ", inode);
    ns_.Seal(entry->tail().handle(),
             client_.nodes[inode].bytes.size() - entry->tail().base_offset(),
             client_.appended_ns[inode]);
  }
  void Rotate(const std::string& path) {
    const uint64_t inode = Find(path);
    if (inode == 0) return;
    Rest(inode);
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(Find(DirectoryOf(path)));
    op.mutable_rotate()->set_name(NameOf(path));
    op.mutable_rotate()->set_inode(inode);
    if (!Run(op)) return;
    client_.nodes.try_emplace(Find(path));
    Note("rotate ", path, ": ", inode, " -> ", Find(path));
  }
  void Rename(const std::string& from, const std::string& to) {
    if (Find(from) == 0 || from == to) return;
    Make(DirectoryOf(to), v1::DIRECTORY);
    Disturb(to);
    const uint64_t replaced = Find(to);
    if (!Run(
            ns_.RenameOp(Find(DirectoryOf(from)), NameOf(from), Find(DirectoryOf(to)), NameOf(to))))
      return;
    Note("rename ", from, " -> ", to);
    if (replaced != 0) orphans_.push_back(replaced);
  }
  void Move(const std::string& from, const std::string& to) {
    Disturb(from);
    Rename(from, to);
  }
  void Logrotate(const std::string& path) {
    if (Find(path) == 0) return;
    for (const int number : {2, 1})
      Rename(StrCat(path, ".", number), StrCat(path, ".", number + 1));
    Rename(path, path + ".1");
    if (Pick(2) == 0) Make(path, v1::REGULAR);
  }
  void Remove(const std::string& path, bool is_directory = false) {
    const uint64_t inode = Find(path);
    Disturb(path);
    if (inode == 0 || !Run(ns_.UnlinkOp(Find(DirectoryOf(path)), NameOf(path), is_directory)))
      return;
    Note("remove ", path, " = ", inode);
    orphans_.push_back(inode);
  }
  void MoveDirectory() {
    const std::string from = kDirectories[Pick(3)], to = kDirectories[Pick(3)];
    Move(to, StrCat("/.out/old", ++names_));
    if (!to.starts_with(from)) Move(from, to);
  }
  void PointSymlink(const std::string& directory) {
    if (!linked_.empty()) Disturb("/" + linked_);
    v1::MetaOp op = ns_.MakeOp(kRoot, ".link", v1::SYMLINK);
    op.mutable_make_node()->set_symlink_target(directory);
    EXPECT_TRUE(Run(op));
    Rename("/.link", "/link");
    Note("link -> ", linked_ = directory);
  }

  std::mt19937_64 random_;
  const Choice choice_;
  const bool is_calm_ = Pick(4) == 0;  // only rotations change the names
  TinyNamespace ns_;
  ModelClient client_{ns_};
  std::vector<Write> writes_;
  std::map<InodeId, Log> logs_;
  std::vector<uint64_t> orphans_;
  std::string linked_;  // the target of /link
  int names_ = 0;
  std::string trace_;
};

// Returns true if the gap tells a reader that the write is missing.
inline bool Covers(const LogGap& gap, const ModelLogs::Write& write) {
  return (gap.log == write.log || gap.log == write.file) && gap.begin <= write.begin &&
         (gap.may_be_longer || write.end <= gap.end);
}

}  // namespace appendfs
