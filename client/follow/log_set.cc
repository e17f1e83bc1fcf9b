#include "client/follow/log_set.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "client/follow/former_gaps.h"
#include "client/meta/path.h"
#include "common/log_chain.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/unfinished_copy.h"

namespace appendfs {
namespace {

using PathRole = PathFollower::Role;

// A listing is cheaper than asking for more files than this one by one.
constexpr size_t kMaxSingleStats = 16;

void NoteDirectory(FollowedLog& log, InodeId directory) {
  log.whereabouts().directories.insert(directory);
  log.whereabouts().last_directory = directory;
}

}  // namespace

LogSet::LogSet(FollowContext& context, std::vector<FollowTarget> targets)
    : context_(context),
      targets_(std::move(targets)),
      feed_(context.names),
      finder_(context, feed_) {}

bool LogSet::may_get_paths() const {
  return context_.options.follows_names && std::ranges::any_of(targets_, [](const auto& target) {
           return target.kind != FollowTarget::Kind::kPath;
         });
}

// --- cursors -------------------------------------------------------------------

absl::Status LogSet::Resume(std::string_view text) {
  APPENDFS_ASSIGN_OR_RETURN(FollowCursor cursor, FollowCursor::Parse(text));
  if (cursor.cluster_uuid != context_.client.cluster_uuid())
    return MakeError(v1::WRONG_CLUSTER, "the cursor was saved for another cluster");
  is_starting_ = false;
  has_old_cursor_ = cursor.lost_names.empty();
  feed_.Resume(cursor);
  bool is_used = false;
  for (const FollowCursor::Target& saved : cursor.targets) {
    const auto target = std::ranges::find(targets_, saved.path, &FollowTarget::path);
    is_used |= target != targets_.end();
    for (const FollowCursor::Log& log : saved.logs) {
      if (target == targets_.end()) {
        // The user has changed this pattern, and the new one may select the same logs.
        cursor.ended.insert(cursor.ended.end(), log.files.begin(), log.files.end());
        continue;
      }
      newest_ = std::max(newest_, log.newest);
      PathFollower& path = AddPath(static_cast<size_t>(target - targets_.begin()), log.path);
      path.naming().tracker.Resume(log.newest);
      const auto key_of = [&](const FollowCursor::Position& file) {
        // Release 0.3.0 read a rotated file that a pattern had matched apart from its log.
        const bool is_single = !file.log || (has_old_cursor_ && HasRotationStamp(log.path));
        return ReaderKey{is_single ? file.inode : file.log, is_single};
      };
      std::map<ReaderKey, std::vector<FollowCursor::Position>> by_log;
      for (const FollowCursor::Position& file : log.files) by_log[key_of(file)].push_back(file);
      for (const FollowCursor::Position& file : log.files)
        if (auto its = by_log.extract(key_of(file)))
          finder_.FindOrAdd(its.key(), path, /*is_old=*/false, std::move(its.mapped()))
              .whereabouts()
              .last_directory = log.directory;
    }
  }
  if (!is_used)
    return MakeError(v1::INVALID, StrCat("the cursor was saved for other paths, such as '",
                                         cursor.targets.empty() ? "" : cursor.targets.front().path,
                                         "': give the same paths, or use another cursor"));
  finder_.Resume(cursor);
  for (const FollowTarget& target : targets_)
    if (std::ranges::count(cursor.targets, target.path, &FollowCursor::Target::path) == 0)
      context_.Notify(target.path, FollowEvent::kNewTarget);
  return absl::OkStatus();
}

absl::StatusOr<std::string> LogSet::Cursor() {
  FollowCursor cursor{.cluster_uuid = context_.client.cluster_uuid()};
  for (const FollowTarget& target : targets_) cursor.targets.push_back({target.path, {}});
  for (PathFollower* const path : order_)
    APPENDFS_RETURN_IF_ERROR(path->Save(cursor.targets[path->naming().target].logs));
  feed_.Save(cursor);
  finder_.Save(cursor);
  return cursor.ToText();
}

// --- paths ---------------------------------------------------------------------

PathFollower& LogSet::AddPath(size_t target, const std::string& path) {
  std::unique_ptr<PathFollower>& follower = paths_[path];
  if (follower) return *follower;
  const bool is_literal = targets_[target].kind == FollowTarget::Kind::kPath;
  RotationTracker tracker(context_.names, path, /*requires_file=*/is_literal && is_starting_);
  // The path has appeared after the start, so a file that was rotated away from it before this
  // round is unread too.
  if (!is_starting_) tracker.Resume(newest_);
  follower = std::make_unique<PathFollower>(
      context_, path,
      PathFollower::Naming{.tracker = tracker, .target = target, .is_starting = is_starting_});
  order_.push_back(follower.get());
  return *follower;
}

PathFollower* LogSet::FindBase(const std::string& path) const {
  const std::string_view name = LastComponent(path);
  for (const std::string& base : LogNamesOf(name)) {
    const auto found = paths_.find(path.substr(0, path.size() - name.size()) + base);
    if (found != paths_.end()) return found->second.get();
  }
  return nullptr;
}

PathRole LogSet::RoleOf(const std::string& path) const {
  if (!context_.options.follows_names) return PathRole::kOwn;
  const PathFollower* const base = FindBase(path);
  if (base == nullptr) return HasRotationStamp(path) ? PathRole::kNumbered : PathRole::kOwn;
  if (IsCompressedName(path)) return PathRole::kCompressed;
  return path.starts_with(base->path()) ? PathRole::kRotated : PathRole::kNumbered;
}

bool LogSet::IsIncluded(const std::string& path) const {
  // A copy gets the times of its lines only with its final name.
  return !IsUnfinishedCopyName(path) &&
         (!context_.options.includes || context_.options.includes(path));
}

absl::StatusOr<std::vector<PathMatch>> LogSet::FindMatches(size_t target, Round& round) {
  std::vector<NameScope> scopes;
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PathMatch> matches,
                            ExpandTarget(context_.names, targets_[target], scopes));
  for (const NameScope& scope : scopes) round.scopes.emplace(scope.directory, Scope{scope, target});
  std::erase_if(matches, [this](const PathMatch& match) {
    const v1::FileType type = match.entry.type;
    return (match.entry.inode && type != v1::REGULAR && type != v1::SYMLINK) ||
           !IsIncluded(match.path);
  });
  return matches;
}

absl::Status LogSet::Expand(size_t target, Round& round) {
  const auto& [pattern, kind] = targets_[target];
  const bool follows_names = context_.options.follows_names;
  std::vector<PathMatch> matches;
  if (kind != FollowTarget::Kind::kPath && (is_starting_ || follows_names)) {
    APPENDFS_ASSIGN_OR_RETURN(matches, FindMatches(target, round));
  }
  // Without `follows_names`, a pattern that matches nothing at the start never will, so it fails
  // like a missing file.
  if (kind == FollowTarget::Kind::kPath || (is_starting_ && matches.empty() && !follows_names)) {
    matches.push_back({pattern});
  } else if (is_starting_ && matches.empty()) {
    const auto found = context_.names.Resolve(pattern, /*follow_last=*/true);
    if (!found.ok() || !found->entry) context_.Notify(pattern, FollowEvent::kMissing);
  }
  for (PathMatch& match : matches) {
    // The cluster has rotated a log, and "*.log*" now matches its old file too. That file waits
    // until the current files have shown which logs have a reader. If logrotate compresses a file
    // after the start, its lines have been read, so the copy is left out.
    if (follows_names && match.entry.type == v1::REGULAR && HasRotationStamp(match.entry.name) &&
        !paths_.contains(match.path))
      round.stamped.push_back({std::move(match), target});
    else if (is_starting_ || !IsCompressedName(match.path) || FindBase(match.path) == nullptr)
      round.matched.insert(&AddPath(target, match.path));
  }
  return absl::OkStatus();
}

absl::Status LogSet::Locate(PathFollower& path) {
  PathFollower::Naming& naming = path.naming();
  naming.role = RoleOf(path.path());
  const absl::StatusOr<RotationTracker::Location> location = naming.tracker.Locate();
  if (location.ok()) naming.location = *location;
  // An open file is still read after its path has become invalid.
  if (!context_.options.follows_names)
    return path.current() != nullptr ? absl::OkStatus() : location.status();
  // If a directory on the path has become private, the path stays: the mode may change again.
  naming.is_denied = HasReason(location.status(), v1::ACCESS_DENIED);
  if (!naming.is_denied) return location.status();
  path.OnUnreadable(InodeId());
  return absl::OkStatus();
}

void LogSet::OrderByAge() {
  std::map<const PathFollower*, size_t> places;
  std::multimap<std::tuple<size_t, bool, InodeId>, PathFollower*> ordered;
  for (PathFollower* const path : std::exchange(order_, {})) {
    const bool is_match = targets_[path->naming().target].kind != FollowTarget::Kind::kPath;
    const PathFollower* const base = is_match ? FindBase(path->path()) : nullptr;
    const size_t place = places.try_emplace(base ? base : path, places.size()).first->second;
    ordered.emplace(std::tuple(place, base == nullptr, path->naming().location.file), path);
  }
  for (const auto& [key, path] : ordered) order_.push_back(path);
}

// --- logs that have had a path -------------------------------------------------

PathFollower* LogSet::SelectName(const Round& round, InodeId directory, const std::string& name) {
  if (IsCompressedName(name)) return nullptr;
  for (auto [at, end] = round.scopes.equal_range(directory); at != end; ++at) {
    const auto& [names, target] = at->second;
    if (names.Selects(name) && IsIncluded(names.path + name))
      return &AddPath(target, names.path + name);
  }
  const auto named = round.named.find({directory, name});
  return named == round.named.end() ? nullptr : named->second;
}

absl::Status LogSet::AddVacantPaths(const Round& round) {
  absl::Status listed;
  for (const SelectedFile& name :
       FindVacantNames(context_.names, round.Scopes(), HistoryOptionsOf(context_.options, listed)))
    SelectName(round, name.directory, std::string(LastComponent(name.path)));
  return listed;
}

absl::Status LogSet::AddRenamed(const std::string& path, InodeId directory,
                                const FileStatus& file) {
  const ReaderKey key = finder_.KeyOf(file);
  // If the renamed file is also selected under its new name, it has a reader already.
  if (finder_.Find(key) != nullptr) return absl::OkStatus();
  PathFollower& owner = AddPath(/*target=*/0, path);
  FollowedLog& log = finder_.FindOrAdd(key, owner);
  owner.Adopt(log, owner.current());
  NoteDirectory(log, directory);
  context_.names_are_due = true;
  return finder_.AddFile(log, file, FollowedLog::Start::kInitial).status();
}

void LogSet::CollectDirectories(Round& round) const {
  for (const auto& [directory, scope] : round.scopes) round.directories.insert(directory);
  for (PathFollower* const path : order_) {
    const RotationTracker::Location& location = path->naming().location;
    if (!location.directory || path->naming().is_denied) continue;
    round.directories.insert(location.directory);
    round.named.try_emplace({location.directory, location.name}, path);
  }
}

absl::Status LogSet::AddFormerScopes(Round& round) {
  for (size_t target = 0; target < targets_.size(); ++target) {
    APPENDFS_ASSIGN_OR_RETURN(FormerScopes former,
                              FindFormerScopes(context_.names, feed_, targets_[target]));
    round.visited.merge(former.visited);
    for (const FormerScope& scope : former.scopes) {
      // The target has led to a directory that was moved or made private before this round could
      // list it.
      if (!scope.denied_path.empty()) {
        context_.ReportGap(scope.denied_path, {.cause = LogGap::Cause::kDeniedTarget});
        continue;
      }
      const InodeId directory = scope.names.directory;
      // A directory that was moved away and back is in the round already, and may be read.
      if (round.directories.insert(directory).second && scope.has_departed)
        round.departed.insert(directory);
      // A symlink that was removed or redirected since the last round has selected only one name.
      if (scope.symlink_path.empty())
        round.scopes.emplace(directory, Scope{scope.names, target});
      else if (IsIncluded(scope.symlink_path))
        round.named.try_emplace({directory, scope.names.name},
                                &AddPath(target, scope.symlink_path));
      round.former.emplace_back(target, scope);
    }
  }
  return absl::OkStatus();
}

void LogSet::AddFormerFile(size_t target, const FormerScope& scope, const DirectoryEntry& entry) {
  const std::string path = scope.PathOf(entry.name);
  const FileStatus& file = *entry.status;
  // A file that had a reader before its path was lost keeps it, and the finder adds rotated files.
  if (!IsIncluded(path) || context_.watched.contains(entry.inode) ||
      (file.rotated && HasRotationStamp(entry.name)))
    return;
  const ReaderKey key = finder_.KeyOf(file);
  FollowedLog& log = finder_.FindOrAdd(key, AddPath(target, path), /*is_old=*/key.id <= newest_);
  const FollowCursor::Position at = log.position();
  // The log was read to its end, returned, grew, and lost its path again between two rounds.
  if (log.is_finished() && file.log_offset + file.size > at.log_offset + at.offset)
    log.OnReturned();
  // Only a symlink was lost, so the file is still in a directory that the user may read.
  if (!scope.has_departed) {
    log.whereabouts().lost_name.reset();
    return NoteDirectory(log, scope.names.directory);
  }
  // A rotated file must not replace the end that a later file of the log has given.
  if (file.rotated && log.whereabouts().lost_name) return;
  // Unless another path leads to the log, the finder reports its unread bytes as a gap.
  v1::LostName& lost = log.whereabouts().lost_name.emplace();
  lost.set_kind(v1::LostName::MOVED);
  lost.set_inode(file.inode.value());
  lost.set_log_end(file.log_offset + file.size);
  lost.set_may_be_longer(file.rotated);
}

absl::Status LogSet::ReportFormerGaps(const Round& round) {
  std::vector<NameScope> current = round.Scopes();
  for (const auto& [name, path] : round.named) current.push_back({name.first, "", name.second});
  const auto includes = [this](const std::string& path) { return IsIncluded(path); };
  APPENDFS_ASSIGN_OR_RETURN(auto gaps, FindFormerGaps(context_.names, targets_, current,
                                                      *context_.options.history, includes));
  for (auto& [path, gap] : gaps) {
    // A log that has left one selected path for another has a reader, and so no gap.
    gap.precedes_reader = true;
    if (finder_.Find({gap.log, /*is_single_file=*/!context_.options.follows_names}) == nullptr)
      context_.ReportGap(path, gap);
  }
  return absl::OkStatus();
}

absl::Status LogSet::ReadLostNames(const Round& round) {
  for (const InodeId directory : round.directories) {
    const bool has_departed = round.departed.contains(directory);
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::LostName> names, feed_.Poll(directory));
    for (const v1::LostName& lost : names) {
      const ReaderKey key =
          finder_.KeyOf({.inode = InodeId(lost.inode()), .log = InodeId(lost.log_id())});
      FollowedLog* log = finder_.Find(key);
      const FollowCursor::Position* const retired = finder_.FindRetired(key);
      const bool is_closed = lost.kind() == v1::LostName::CLOSED;
      // A log that was moved away and back may have grown, by an unknown length.
      const bool was_away = log != nullptr ? log->position().may_vanish : retired != nullptr;
      const bool has_returned = was_away && lost.may_be_longer() && !is_closed;
      // The log was created and lost its name between two rounds, or it has grown after its reader
      // was retired. A CLOSED entry of an unknown log belongs to a removal from before the start.
      if (log == nullptr) {
        const bool has_unread =
            retired != nullptr
                ? has_returned || lost.log_end() > retired->log_offset + retired->offset
                : !is_closed;
        PathFollower* const path = has_unread && !PLANTED(kMissShortLivedLogs)
                                       ? SelectName(round, directory, lost.name())
                                       : nullptr;
        if (path == nullptr) continue;
        log = &finder_.FindOrAdd(key, *path, /*is_old=*/key.id <= newest_);
      }
      if (!has_departed) log->whereabouts().directories.insert(directory);
      std::optional<v1::LostName>& latest = log->whereabouts().lost_name;
      // The log has moved between two directories, and the later one was polled first.
      if (latest && latest->sequence() > lost.sequence()) continue;
      // The next round may get the same entry again, which must not undo the end once more.
      if (has_returned && (!latest || latest->sequence() < lost.sequence())) log->OnReturned();
      latest = lost;
      // The finder would read a renamed file, which has left together with its directory.
      if (has_departed && lost.kind() == v1::LostName::RENAMED) {
        latest->set_kind(v1::LostName::MOVED);
        latest->set_may_be_longer(true);
      }
      log->whereabouts().last_directory = directory;
      log->OnLostName(lost);
    }
  }
  return absl::OkStatus();
}

absl::Status LogSet::GuessFormerLogs(PathFollower& path, const FollowedLog* current) {
  PathFollower::Naming& naming = path.naming();
  const RotationTracker::Location& location = naming.location;
  // A guess is needed only if the master has forgotten renames since the last round, or if a
  // symlink has moved past dated files, which lose no name.
  if (!context_.options.follows_names || naming.role >= PathRole::kRotated ||
      (feed_.IsComplete(location.directory) && !location.is_rotated_by_symlink)) {
    naming.tracker.Advance(location);
    return absl::OkStatus();
  }
  RotationTracker advanced = naming.tracker;
  APPENDFS_ASSIGN_OR_RETURN(std::vector<InodeId> missed, advanced.FindMissed(location));
  // If the path still has the same log, new files with similar names count as other writers' logs.
  if (!path.logs().empty() && path.logs().back() == current) missed.clear();
  for (const InodeId inode : missed) {
    const absl::StatusOr<FileStatus> file = context_.watcher.Watch(inode);
    if (HasReason(file.status(), v1::NO_ENTRY)) continue;
    APPENDFS_RETURN_IF_ERROR(file.status());
    // A log that was running before is that of another writer, such as "worker.1.log".
    if (!file->rotated && LogOf(*file) > naming.tracker.newest())
      NoteDirectory(finder_.FindOrAdd(finder_.KeyOf(*file), path), location.directory);
  }
  naming.tracker = advanced;
  return absl::OkStatus();
}

// --- files that have a path now ------------------------------------------------

absl::Status LogSet::ClaimAll(bool has_own_role) {
  for (size_t i = 0; i < order_.size(); ++i) {  // NOLINT(modernize-loop-convert): it may grow
    PathFollower& path = *order_[i];
    PathFollower::Naming& naming = path.naming();
    // After "app.log" was renamed to "app.log.1", both may match. The former is claimed first, so
    // that the renamed log stays with it. A later compressed copy would repeat old lines.
    if (path.has_failed() || naming.is_denied || (naming.role == PathRole::kOwn) != has_own_role ||
        (naming.role == PathRole::kCompressed && !naming.is_starting))
      continue;
    APPENDFS_RETURN_IF_ERROR(path.Fail(Claim(path)));
    naming.is_starting = false;
  }
  return absl::OkStatus();
}

absl::Status LogSet::Claim(PathFollower& path) {
  const InodeId inode = path.naming().location.file;
  const bool follows_names = context_.options.follows_names;
  // Like `tail -f`, the reader stays with its file after a rename or removal.
  if (!follows_names && !path.naming().is_starting) {
    if (path.current() != nullptr && inode != path.current_file())
      path.OnMissing(FollowEvent::kRenamed);
    return absl::OkStatus();
  }
  // The file was renamed or removed, and its successor does not exist yet. Others may have come and
  // gone since the last round.
  if (!inode) {
    if (!follows_names && path.naming().is_matched)
      return MakeError(v1::NO_ENTRY, "no such file or directory");
    if (path.naming().is_starting && context_.options.history) path.naming().history_of.emplace();
    path.OnMissing(FollowEvent::kMissing);
    return GuessFormerLogs(path, nullptr);
  }
  // A rotated file that its log's reader has was renamed to this path, or a symlink now leads to
  // it.
  if (KeepRotated(inode)) {
    path.OnOtherFile();
    return absl::OkStatus();
  }
  const auto watched = context_.watched.find(inode);
  FollowedLog* log = watched != context_.watched.end() ? watched->second : nullptr;
  // A single file that is read to its end may have lost its watch, but keeps its reader.
  if (log == nullptr && inode == path.current_file() && path.current()->key().is_single_file)
    log = path.current();
  // The file has a reader: nothing has changed, or it was renamed from another selected path.
  if (log != nullptr) {
    APPENDFS_RETURN_IF_ERROR(GuessFormerLogs(path, log));
    TakeOver(path, *log);
    return absl::OkStatus();
  }

  const absl::StatusOr<FileStatus> file = context_.watcher.Follow(inode);
  absl::Status claimed = file.ok() ? ClaimFile(path, *file) : file.status();
  if (!context_.watched.contains(inode)) context_.watcher.Forget(inode);
  const bool is_denied = HasReason(claimed, v1::ACCESS_DENIED);
  // It is no error if the file was removed or made private after its name was read. The next round
  // has its lost name, or is woken by a change of its mode.
  if (!follows_names || (!is_denied && !HasReason(claimed, v1::NO_ENTRY))) return claimed;
  path.OnOtherFile();
  if (!is_denied && path.naming().is_starting && context_.options.history)
    path.naming().history_of.emplace();
  return is_denied ? finder_.Refuse(path, inode) : absl::OkStatus();
}

absl::Status LogSet::ClaimFile(PathFollower& path, const FileStatus& file) {
  PathFollower::Naming& naming = path.naming();
  ReaderKey key = finder_.KeyOf(file);
  if (file.rotated && !key.is_single_file) {
    // Either the user has named a rotated file, or the log was rotated since its name was read.
    const auto now = HasRotationStamp(naming.location.name)
                         ? absl::StatusOr<FileStatus>(file)
                         : context_.client.Lookup(naming.location.directory, naming.location.name);
    if (!HasReason(now.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(now.status());
    // The name still leads to the rotated file. It is read alone unless its log has a reader.
    if (now.ok() && now->inode == file.inode) {
      path.OnOtherFile();
      APPENDFS_ASSIGN_OR_RETURN(const bool is_added, AddRotated(naming.target, path.path(), file));
      if (is_added) return absl::OkStatus();
      key = {file.inode, /*is_single_file=*/true};
    }
  }
  // The last files of the path's former log must be known first, to keep each writer's order.
  if (path.current() != nullptr) APPENDFS_RETURN_IF_ERROR(path.current()->RefreshLastFile());
  APPENDFS_RETURN_IF_ERROR(GuessFormerLogs(path, finder_.Find(key)));
  FollowedLog& log = finder_.FindOrAdd(key, path, /*is_old=*/key.id <= newest_);
  NoteDirectory(log, naming.location.directory);
  // Only a file that existed at the first start begins where the options say. A later one continues
  // its log, or is read from its beginning.
  const bool is_initial = naming.is_starting && log.last_file() == nullptr;
  const bool needs_history =
      is_initial && context_.options.history && !(key.is_single_file && file.rotated);
  if (needs_history) naming.history_of = file;
  APPENDFS_RETURN_IF_ERROR(log.Add(file, needs_history ? FollowedLog::Start::kWhole
                                         : is_initial  ? FollowedLog::Start::kInitial
                                                       : FollowedLog::Start::kContinues));
  TakeOver(path, log);
  return absl::OkStatus();
}

void LogSet::TakeOver(PathFollower& path, FollowedLog& log) {
  const RotationTracker::Location& location = path.naming().location;
  FollowedLog::Whereabouts& where = log.whereabouts();
  matched_.insert(&log);
  where.is_missing = false;
  where.lost_name.reset();
  NoteDirectory(log, location.directory);
  if (where.path != &path) {
    // A log that logrotate has renamed stays with its successor, which keeps their lines in order.
    if (where.path->naming().location.file == location.file ||
        path.naming().role >= PathRole::kRotated || FindBase(path.path()) == where.path)
      return path.OnOtherFile();
    path.Adopt(log);
  }
  path.OnFile(log, location.file);
}

bool LogSet::KeepRotated(InodeId file) {
  const auto known = rotated_.find(file);
  FollowedLog* const log = known == rotated_.end() ? nullptr : finder_.Find(known->second.log);
  if (log == nullptr) return false;
  known->second.is_matched = true;
  matched_.insert(log);
  return true;
}

absl::StatusOr<bool> LogSet::AddRotated(size_t target, const std::string& path,
                                        const FileStatus& file) {
  ReaderKey key = finder_.KeyOf(file);
  FollowedLog* log = finder_.Find(key);
  const bool is_covered = covered_.contains(file.inode);
  FollowedLog::Start start =
      is_starting_ && !is_covered ? FollowedLog::Start::kInitial : FollowedLog::Start::kContinues;
  // The pattern matches a rotated file, but not the current one of its log. The file joins a log
  // whose reader was retired earlier, and is skipped if a history or a cursor has covered it.
  if (log == nullptr) {
    // Cursors of release 0.3.0 leave out the rotated files that were read to their end.
    const bool is_passed =
        is_covered || (has_old_cursor_ && file.inode <= newest_ && FindBase(path) != nullptr);
    if (finder_.FindRetired(key) == nullptr) {
      if (!is_passed) return false;
      key = {file.inode, /*is_single_file=*/true};
      start = FollowedLog::Start::kAtEnd;
    }
    log = &finder_.FindOrAdd(key, AddPath(target, std::string(WithoutRotationStamp(path))));
  }
  APPENDFS_RETURN_IF_ERROR(finder_.AddFile(*log, file, start, is_starting_ ? path : "").status());
  rotated_[file.inode] = {key};
  return KeepRotated(file.inode);
}

absl::Status LogSet::ClaimStamped(const Round& round) {
  std::map<InodeId, std::vector<const StampedMatch*>> unknown;  // by directory
  for (const StampedMatch& one : round.stamped)
    if (!KeepRotated(one.match.entry.inode)) unknown[one.match.directory].push_back(&one);
  for (const auto& [directory, matches] : unknown) {
    absl::flat_hash_map<InodeId, FileStatus> listed;
    for (const StampedMatch* const one : matches)
      if (const auto& file = one->match.entry.status; file && file->rotated)
        listed[file->inode] = *file;
    // Many files were rotated since the last round, or existed at the start.
    if (matches.size() > listed.size() + kMaxSingleStats) {
      const auto entries = context_.names.ListAfresh(directory);
      if (HasReason(entries.status(), v1::NO_ENTRY)) continue;
      APPENDFS_RETURN_IF_ERROR(entries.status());
      for (const DirectoryEntry& entry : *entries)
        if (entry.status) listed[entry.inode] = *entry.status;
    }
    for (const StampedMatch* const one : matches) {
      const InodeId inode = one->match.entry.inode;
      const absl::StatusOr<FileStatus> file =
          listed.contains(inode) ? listed.at(inode) : context_.watcher.Watch(inode);
      // The file has expired since the listing. The reader of its log reports any gap.
      if (HasReason(file.status(), v1::NO_ENTRY)) continue;
      APPENDFS_RETURN_IF_ERROR(file.status());
      APPENDFS_ASSIGN_OR_RETURN(
          const bool is_added,
          file->rotated ? AddRotated(one->target, one->match.path, *file) : false);
      if (is_added) continue;
      // No reader has the log, so files that expired between two matches would go unnoticed. A file
      // that is not rotated only has such a name, as after an import.
      if (file->rotated)
        APPENDFS_RETURN_IF_ERROR(finder_.CheckPredecessors(one->match, *file, is_starting_));
      PathFollower& path = AddPath(one->target, one->match.path);
      path.naming().is_matched = true;
      APPENDFS_RETURN_IF_ERROR(path.Fail(Locate(path)));
      if (!path.has_failed()) APPENDFS_RETURN_IF_ERROR(path.Fail(Claim(path)));
      path.naming().is_starting = false;
    }
  }
  return finder_.AddHistories(order_, covered_);
}

// --- one round -----------------------------------------------------------------

absl::StatusOr<bool> LogSet::Update(std::optional<Duration> lag) {
  const bool follows_names = context_.options.follows_names;
  if (follows_names) {
    APPENDFS_RETURN_IF_ERROR(feed_.BeginRound());
    // The next round relies on this one to have seen each directory that existed at its beginning.
    APPENDFS_RETURN_IF_ERROR(context_.watcher.CatchUp());
    context_.AwaitChanges(Duration::zero());
  }
  context_.closes_idle_files = feed_.is_supported();
  Round round;
  matched_.clear();
  for (auto& [inode, file] : rotated_) file.is_matched = false;
  for (size_t target = 0; target < targets_.size(); ++target)
    APPENDFS_RETURN_IF_ERROR(Expand(target, round));
  if (is_starting_ && context_.options.history) APPENDFS_RETURN_IF_ERROR(AddVacantPaths(round));
  for (PathFollower* const path : order_) {
    path->naming().is_matched = round.matched.contains(path);
    if (!path->has_failed()) APPENDFS_RETURN_IF_ERROR(path->Fail(Locate(*path)));
  }
  // The lost names are read after the names, so that a log is in at least one of them.
  if (follows_names) {
    CollectDirectories(round);
    if (!is_starting_ && feed_.is_supported() && !PLANTED(kMissFormerPaths))
      APPENDFS_RETURN_IF_ERROR(AddFormerScopes(round));
    APPENDFS_RETURN_IF_ERROR(ReadLostNames(round));
    for (const auto& [target, scope] : round.former)
      for (const DirectoryEntry& entry : scope.files) AddFormerFile(target, scope, entry);
    round.visited.merge(round.directories);
  }
  APPENDFS_RETURN_IF_ERROR(ClaimAll(/*has_own_role=*/true));
  APPENDFS_RETURN_IF_ERROR(ClaimAll(/*has_own_role=*/false));
  APPENDFS_RETURN_IF_ERROR(finder_.AddHistories(order_, covered_));
  APPENDFS_RETURN_IF_ERROR(ClaimStamped(round));
  APPENDFS_ASSIGN_OR_RETURN(const bool needs_names,
                            follows_names ? finder_.FindMissingFiles() : false);
  if (is_starting_ && context_.options.history) APPENDFS_RETURN_IF_ERROR(ReportFormerGaps(round));
  if (feed_.IsOutdated(lag)) context_.Notify(targets_.front().path, FollowEvent::kOutdated);
  EndRound(round);
  return needs_names;
}

void LogSet::EndRound(const Round& round) {
  if (is_starting_ && context_.options.follows_names) OrderByAge();
  is_starting_ = has_old_cursor_ = false;
  covered_.clear();
  feed_.EndRound(round.visited);
  absl::erase_if(rotated_, [](const auto& file) { return !file.second.is_matched; });
  std::erase_if(order_, [this](PathFollower* path) {
    newest_ = std::max(newest_, path->naming().tracker.newest());
    for (FollowedLog* const log : path->logs())
      log->whereabouts().is_matched = matched_.contains(log);
    // A path that no longer matches stays until its logs are read to their end.
    if (path->naming().is_matched || path->schedule().is_ready || !path->logs().empty())
      return false;
    paths_.erase(paths_.find(path->path()));
    return true;
  });
}

}  // namespace appendfs
