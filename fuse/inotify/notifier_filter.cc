#include "fuse/inotify/notifier_filter.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/uio.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "common/os/mount_table.h"
#include "fuse/inotify/notifier.h"
#include "fuse/kernel/attributes.h"

namespace appendfs::fuse {
namespace {

// Writes need no check, because they need a descriptor that is open for writing.
bool IsMutation(std::string_view request) {
  fuse_in_header header;
  std::memcpy(&header, request.data(), sizeof header);
  switch (header.opcode) {
    case FUSE_SETATTR:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_CREATE:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR: return true;
    case FUSE_OPEN: {
      fuse_open_in open = {};
      request.copy(reinterpret_cast<char*>(&open), sizeof open, sizeof header);
      return (open.flags & O_ACCMODE) != O_RDONLY || (open.flags & O_TRUNC) != 0;
    }
    default: return false;
  }
}

// Returns a number that is neither the file count of a real file system nor another mount's token.
uint64_t MakeToken() {
  std::random_device random;
  return uint64_t{1} << 62 | uint64_t{random()} << 30 | random();
}

// Returns true for the requests of a notifier that the callbacks may serve.
bool OnlyReads(uint32_t opcode) {
  return opcode == FUSE_LOOKUP || opcode == FUSE_GETATTR || opcode == FUSE_GETXATTR ||
         opcode == FUSE_ACCESS || opcode == FUSE_STATFS || opcode == FUSE_INTERRUPT ||
         opcode == FUSE_FORGET || opcode == FUSE_BATCH_FORGET;
}

template <class Struct>
std::string BytesOf(const Struct& value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof value);
}

fuse_attr ToFuseAttr(const FileStatus& status) {
  const struct stat from = ToStat(status);
  fuse_attr to = {};
  to.ino = from.st_ino;
  to.size = from.st_size;
  to.blocks = from.st_blocks;
  to.atime = from.st_atim.tv_sec;
  to.mtime = from.st_mtim.tv_sec;
  to.ctime = from.st_ctim.tv_sec;
  to.atimensec = from.st_atim.tv_nsec;
  to.mtimensec = from.st_mtim.tv_nsec;
  to.ctimensec = from.st_ctim.tv_nsec;
  to.mode = from.st_mode;
  to.nlink = from.st_nlink;
  to.uid = from.st_uid;
  to.gid = from.st_gid;
  to.blksize = from.st_blksize;
  return to;
}

}  // namespace

bool ReadOnlyGuard::Refuses(std::string_view request) {
  if (!is_active_ || !IsMutation(request)) return false;
  const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable();
  if (!table.ok()) return true;
  const std::optional<MountEntry> mount = FindMount(*table, options_.mountpoint);
  if (!mount || mount->source != options_.source || !mount->options.starts_with("rw")) return true;
  is_active_ = false;
  return false;
}

NotifierFilter::NotifierFilter(MountState& state, std::function<void(pid_t)> on_reader)
    : state_(state),
      on_reader_(std::move(on_reader)),
      token_(MakeToken()),
      read_only_(state.options) {}

void NotifierFilter::Begin(pid_t notifier, const Event& event, bool yield_to_lookups) {
  absl::MutexLock lock(&mutex_);
  scripts_[notifier] = {event, yield_to_lookups};
}

NotifierFilter::Conflict NotifierFilter::End(pid_t notifier) {
  absl::MutexLock lock(&mutex_);
  const auto script = scripts_.extract(notifier);
  return script ? script.mapped().conflict : Conflict::kNone;
}

bool NotifierFilter::Intercept(std::string_view request, int device) {
  fuse_in_header header;
  std::memcpy(&header, request.data(), sizeof header);
  const auto caller = static_cast<pid_t>(header.pid);
  std::optional<Reply> reply;
  if (header.uid == 0 && header.gid == kNotifierGroup) {
    absl::MutexLock lock(&mutex_);
    if (const auto script = scripts_.find(caller); script != scripts_.end())
      reply = Answer(script->second, header, request.substr(sizeof header));
    if (!reply && !OnlyReads(header.opcode)) reply = Reply{EPERM};
  } else if (read_only_.Refuses(request)) {
    reply = Reply{EROFS};
  } else if (header.opcode == FUSE_LOOKUP || header.opcode == FUSE_GETATTR ||
             header.opcode == FUSE_OPEN || header.opcode == FUSE_OPENDIR ||
             header.opcode == FUSE_SETATTR || header.opcode == FUSE_READDIRPLUS) {
    on_reader_(caller);
  }
  if (reply) Send(device, header.unique, *reply);
  return reply.has_value();
}

std::optional<NotifierFilter::Reply> NotifierFilter::Answer(Script& script,
                                                            const fuse_in_header& header,
                                                            std::string_view body) {
  const Event& event = script.event;
  if (event.kind == Event::Kind::kEvict && header.opcode != FUSE_STATFS) return std::nullopt;
  const InodeId inode = state_.inodes.ToId(header.nodeid);
  const auto is_expected = [&](Event::Kind kind) {
    return event.kind == kind && inode == event.name.directory;
  };
  switch (header.opcode) {
    case FUSE_STATFS: {
      fuse_statfs_out out = {};
      out.st.files = token_;
      return Reply{.body = BytesOf(out)};
    }
    case FUSE_LOOKUP:
      return AnswerLookup(script, {inode, std::string(body.substr(0, body.find('\0')))});
    case FUSE_GETATTR:
    case FUSE_SETATTR:
      if (inode != event.status.inode) break;
      return AttributesReply(event.status);
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
      if (!is_expected(Event::Kind::kCreate)) break;
      return EntryReply(event.name, event.status);
    // Without a lookup, the kernel is using a cached entry, which may be that of a newer file.
    // ESTALE makes it repeat the call and look up every name.
    case FUSE_UNLINK:
      if (!is_expected(Event::Kind::kRemove)) break;
      if (!script.name_looked_up) return Reply{ESTALE};
      state_.kernel_names->Erase(event.name);
      return Reply{};
    case FUSE_RENAME:
      if (!is_expected(Event::Kind::kRename)) break;
      if (!script.name_looked_up || !script.new_name_looked_up) return Reply{ESTALE};
      state_.kernel_names->Move(event.name, event.new_name);
      state_.inodes.SetHasName(event.status.inode, true);
      return Reply{};
    default: break;
  }
  return std::nullopt;
}

std::optional<NotifierFilter::Reply> NotifierFilter::AnswerLookup(Script& script,
                                                                  const EntryName& name) {
  const Event& event = script.event;
  const bool is_new_name = name == event.new_name;
  if (!is_new_name && name != event.name) return std::nullopt;
  const std::optional<KernelNames::Known> old = state_.kernel_names->Find(name);
  const bool is_same = old && old->inode == InodeOfNode(event.status.inode);
  if (event.kind == Event::Kind::kCreate && event.status.type == v1::DIRECTORY &&
      (event.new_name.directory || (is_same && state_.inodes.Knows(event.status.inode))))
    return AnswerDirectoryLookup(script, name);
  const bool exists = !is_new_name && event.kind != Event::Kind::kCreate;

  KernelNames::Use use =
      state_.kernel_names->UseOf(name, exists ? InodeOfNode(event.status.inode) : InodeId());
  // Inode numbers grow, so the kernel's entry is outdated, and any lookup would drop it.
  if (old && event.kind == Event::Kind::kCreate && old->inode < InodeOfNode(event.status.inode))
    use = KernelNames::Use::kNone;
  // A program has opened the file before its event. Without the event a shipper would lose the
  // whole file, whereas the program loses only the name in /proc/self/fd (see CreationGate).
  if (is_same && use == KernelNames::Use::kInUse) use = KernelNames::Use::kNone;
  // A directory has only one entry, so mkdir would move it here from wherever the kernel has it.
  if (event.status.type == v1::DIRECTORY && state_.inodes.Knows(event.status.inode))
    use = KernelNames::Use::kInUse;
  if (use == KernelNames::Use::kInUse)
    script.conflict = is_new_name ? Conflict::kNewNameInUse : Conflict::kNameInUse;
  else if (use == KernelNames::Use::kJustLookedUp && script.yield_to_lookups)
    script.conflict = Conflict::kJustLookedUp;
  // After almost any other error, the kernel would drop the entry (fuse_dentry_revalidate).
  if (script.conflict != Conflict::kNone) return Reply{ENOMEM};

  (is_new_name ? script.new_name_looked_up : script.name_looked_up) = true;
  if (exists) return EntryReply(name, event.status);
  state_.kernel_names->Erase(name);
  return Reply{ENOENT};
}

// Dropping the entry of a new directory would detach the mounts below it. But the kernel moves a
// directory's entry to wherever a reply names its inode, with the mounts and without an event
// (d_splice_alias). So a lookup moves it to a placeholder name, and the mkdir moves it back.
NotifierFilter::Reply NotifierFilter::AnswerDirectoryLookup(Script& script, const EntryName& name) {
  const Event& event = script.event;
  KernelNames& names = *state_.kernel_names;
  if (name == event.new_name) {
    const std::optional<KernelNames::Known> old = names.Find(event.name);
    if (old && old->inode == event.status.inode) {
      names.Erase(event.name);
      return EntryReply(name, event.status);
    }
    script.conflict = Conflict::kNameInUse;
  } else if (names.Find(name)) {
    // The entry has not been moved yet, or a program's lookup has moved it back.
    script.conflict = Conflict::kDirectoryInPlace;
  }
  return Reply{script.conflict == Conflict::kNone ? ENOENT : ENOMEM};
}

NotifierFilter::Reply NotifierFilter::EntryReply(const EntryName& name, const FileStatus& status) {
  state_.kernel_names->Set(name, status);
  state_.inodes.AddLookups(status.inode);
  fuse_entry_out out = {};
  out.nodeid = state_.inodes.ToNode(status.inode);
  out.attr = ToFuseAttr(state_.ObserveKnown(status));
  return {.body = BytesOf(out), .looked_up = status.inode};
}

NotifierFilter::Reply NotifierFilter::AttributesReply(const FileStatus& status) {
  fuse_attr_out out = {};
  out.attr = ToFuseAttr(state_.ObserveKnown(status));
  return {.body = BytesOf(out)};
}

void NotifierFilter::Send(int device, uint64_t unique, const Reply& reply) {
  fuse_out_header header = {};
  header.len = sizeof header + reply.body.size();
  header.error = -reply.error;
  header.unique = unique;
  const iovec parts[] = {{&header, sizeof header},
                         {const_cast<char*>(reply.body.data()), reply.body.size()}};
  if (writev(device, parts, 2) < 0 && reply.looked_up) state_.inodes.Forget(reply.looked_up, 1);
}

}  // namespace appendfs::fuse
