#include "client/offline/offline_format.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs::offline_format {
namespace {

constexpr int kNamesVersion = 1, kPendingVersion = 2;
constexpr int kChangedShift = 16;

std::string Quote(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string quoted = "=";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte <= ' ' || byte >= 0x7f || c == '%')
      quoted += {'%', kHex[byte >> 4], kHex[byte & 15]};
    else
      quoted += c;
  }
  return quoted;
}

// The last field is a symlink's target, or the log id of a file.
std::string EncodeNode(const KnownNode& node) {
  return StrCat(node.inode, " ", static_cast<int>(node.type), " ", node.mode, " ", node.uid, " ",
                node.gid, " ", node.size, " ", node.mtime_ns, " ",
                Quote(node.log ? StrCat(node.log) : node.symlink_target));
}

std::string Header(std::string_view kind, int version) {
  return StrCat("appendfs ", kind, " ", version, "\n");
}
std::string Trailer(std::string_view body) { return StrCat("end ", Crc32c(body), "\n"); }

// Removes the lines up to the next trailer from `text`. Returns them if their checksum is right.
std::optional<std::string_view> TakeBlock(std::string_view& text) {
  const size_t last = text.find("\nend ");
  const size_t end = last == std::string_view::npos ? last : text.find('\n', last + 1);
  const std::string_view block = text.substr(0, end == std::string_view::npos ? end : end + 1);
  text.remove_prefix(block.size());
  const std::string_view body = block.substr(0, last + 1);
  if (block.substr(body.size()) != Trailer(body)) return std::nullopt;
  return body;
}

// Reads the fields of a file. After the first invalid one, all further results are meaningless.
class FieldReader {
 public:
  FieldReader(std::string_view text, std::string_view kind, int max_version)
      : max_version_(max_version) {
    std::string product, found_kind;
    std::istringstream(std::string(text.substr(0, 64))) >> product >> found_kind >> version_;
    const std::optional<std::string_view> first = TakeBlock(text);
    std::string lines(first.value_or(""));
    bool is_intact = first.has_value() && (text.empty() || version_ > 1);
    for (bool is_torn = false; !text.empty();) {
      const std::optional<std::string_view> update = TakeBlock(text);
      is_intact &= !update || !is_torn;
      is_torn |= !update;
      lines += update.value_or("");
    }
    in_.str(lines);
    in_ >> product >> found_kind;
    Number<int>();
    Require(is_intact && product == "appendfs" && found_kind == kind && version_ > 0 &&
            version_ <= max_version);
  }

  absl::Status status() const {
    if (version_ > max_version_)
      return MakeError(v1::VERSION_MISMATCH,
                       StrCat("it has format ", version_, ", which this release does not support"));
    return ok() ? absl::OkStatus() : MakeError(v1::CHECKSUM_MISMATCH, "it is damaged");
  }
  int version() const { return version_; }
  bool ok() const { return !in_.fail(); }
  bool HasMore() { return ok() && !in_.eof() && !(in_ >> std::ws).eof(); }
  void Require(bool condition) {
    if (!condition) in_.setstate(std::ios::failbit);
  }

  template <class T = uint64_t>
  T Number() {
    T number = 0;
    in_ >> number;
    return number;
  }
  uint32_t Small() { return Number<uint32_t>(); }
  InodeId Inode() { return InodeId(Number()); }
  v1::FileType Type() {
    const int type = Number<int>();
    Require(v1::FileType_IsValid(type));
    return ok() ? static_cast<v1::FileType>(type) : v1::REGULAR;
  }
  std::string String() {
    std::string quoted, text;
    in_ >> quoted;
    Require(quoted.starts_with('='));
    for (size_t i = 1; i < quoted.size(); ++i) {
      unsigned char byte = quoted[i];
      if (byte == '%' && i + 2 < quoted.size()) {
        std::from_chars(&quoted[i + 1], &quoted[i + 3], byte, 16);
        i += 2;
      }
      text += static_cast<char>(byte);
    }
    return text;
  }
  std::string Name() {
    std::string name = String();
    Require(!name.empty() && name != "." && name != ".." && name.find('/') == std::string::npos);
    return name;
  }
  // The arguments of a braced initializer are evaluated in order.
  KnownNode Node() {
    KnownNode node{Inode(), Type(), Small(), Small(), Small(), Number(), Number(), String()};
    if (node.type != v1::REGULAR) return node;
    const std::string text = std::exchange(node.symlink_target, "");
    uint64_t log = 0;
    std::from_chars(text.data(), text.data() + text.size(), log);
    node.log = InodeId(log);
    return node;
  }

 private:
  const int max_version_;
  std::istringstream in_;
  int version_ = 0;
};

std::string EncodeEntries(const std::vector<PendingPath>& entries) {
  std::string text;
  for (const PendingPath& entry : entries) {
    text += StrCat(entry.number, " ", entry.id, " ", entry.node);
    if (entry.node) {
      const UserCredentials& user = entry.user;
      text += StrCat(" ", entry.resolved, " ", static_cast<int>(entry.type), " ", entry.created_ns,
                     " ", user.uid, " ", user.gid, " ", user.capabilities, " ", user.groups.size());
      for (const uint32_t group : user.groups) text += StrCat(" ", group);
      text += StrCat(" ", Quote(entry.path.base), " ", entry.path.steps.size());
      for (const OfflinePath::Step& step : entry.path.steps)
        text += StrCat(" ", Quote(step.name), " ", step.mode | step.changed << kChangedShift, " ",
                       step.uid, " ", step.gid, " ", step.inode);
    }
    text += '\n';
  }
  return text;
}

}  // namespace

std::string Encode(const Names& names) {
  const ClusterFacts& facts = names.facts;
  KnownNode root = names.root;
  root.symlink_target = facts.owner ? StrCat(facts.owner->uid, " ", facts.owner->gid) : "";
  root.symlink_target += facts.root_path;
  std::string text = StrCat(Header(kNamesFile, kNamesVersion), Quote(facts.uuid), " ",
                            facts.chunk_bytes, " ", facts.root, " ", facts.read_only ? 1 : 0, " ",
                            Quote(names.base), " ", EncodeNode(root), "\n");
  for (const KnownName& entry : names.used)
    text += StrCat(entry.parent, " ", Quote(entry.name), " ", EncodeNode(entry.node), "\n");
  return text + Trailer(text);
}

absl::StatusOr<Names> DecodeNames(std::string_view text) {
  FieldReader in(text, kNamesFile, kNamesVersion);
  Names names{{in.String(), in.Number(), in.Inode(), in.Number() != 0}, in.String(), in.Node(), {}};
  in.Require(!names.facts.uuid.empty() && names.facts.root && names.root.inode);
  const std::string terms = std::exchange(names.root.symlink_target, {});
  names.facts.root_path = terms.substr(std::min(terms.find('/'), terms.size()));
  std::istringstream owner_field(terms);
  if (GuestOwner owner; owner_field >> owner.uid >> owner.gid) names.facts.owner = owner;
  while (in.HasMore()) names.used.push_back({in.Inode(), in.Name(), in.Node()});
  APPENDFS_RETURN_IF_ERROR(in.status());
  return names;
}

std::string Encode(const std::vector<PendingPath>& entries) {
  const std::string text = Header(kPendingFile, kPendingVersion) + EncodeEntries(entries);
  return text + Trailer(text);
}

std::string EncodeUpdate(const std::vector<PendingPath>& changed) {
  const std::string text = EncodeEntries(changed);
  return text + Trailer(text);
}

absl::StatusOr<std::vector<PendingPath>> DecodePending(std::string_view text) {
  FieldReader in(text, kPendingFile, kPendingVersion);
  const bool is_first_format = in.version() == 1;
  std::map<InodeId, PendingPath> latest;
  while (in.HasMore()) {
    PendingPath entry;
    entry.number = in.Inode();
    entry.id = in.Number();
    entry.node = in.Inode();
    if (!entry.node && !is_first_format) {
      latest.erase(entry.number);
      continue;
    }
    entry.resolved = in.Inode();
    entry.type = in.Type();
    entry.created_ns = in.Number();
    entry.user = {in.Small(), in.Small(), {}};
    if (!is_first_format) entry.user.capabilities = in.Small();
    for (uint64_t left = in.Number(); left > 0 && in.ok(); --left)
      entry.user.groups.push_back(in.Small());
    entry.path.base = in.String();
    for (uint64_t left = in.Number(); left > 0 && in.ok(); --left) {
      OfflinePath::Step step{in.Name(), in.Small(), in.Small(), in.Small(),
                             is_first_format ? InodeId() : in.Inode()};
      step.changed = step.mode >> kChangedShift;
      step.mode -= step.changed << kChangedShift;
      entry.path.steps.push_back(std::move(step));
    }
    in.Require(IsProvisional(entry.number) && entry.node && !IsProvisional(entry.resolved) &&
               (entry.type == v1::REGULAR || entry.type == v1::DIRECTORY) &&
               entry.path.base.starts_with('/') && !entry.path.steps.empty());
    latest[entry.number] = entry;
  }
  APPENDFS_RETURN_IF_ERROR(in.status());
  std::vector<PendingPath> entries;
  entries.reserve(latest.size());
  for (auto& [number, entry] : latest) entries.push_back(std::move(entry));
  return entries;
}

}  // namespace appendfs::offline_format
