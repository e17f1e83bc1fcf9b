#include "client/offline/offline_format.h"

#include <charconv>
#include <sstream>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs::offline_format {
namespace {

constexpr int kVersion = 1;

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

std::string EncodeNode(const KnownNode& node) {
  return StrCat(node.inode, " ", static_cast<int>(node.type), " ", node.mode, " ", node.uid, " ",
                node.gid, " ", node.size, " ", node.mtime_ns, " ", Quote(node.symlink_target));
}

std::string Header(std::string_view kind) { return StrCat("appendfs ", kind, " ", kVersion, "\n"); }
std::string Trailer(std::string_view body) { return StrCat("end ", Crc32c(body), "\n"); }

// Reads the fields of a file. After the first invalid one, all further results are meaningless.
class FieldReader {
 public:
  FieldReader(std::string_view text, std::string_view kind) {
    const std::string_view body = text.substr(0, text.rfind("\nend ") + 1);
    in_.str(std::string(body));
    std::string product, found_kind;
    in_ >> product >> found_kind >> version_;
    Require(product == "appendfs" && found_kind == kind && version_ == kVersion &&
            text.substr(body.size()) == Trailer(body));
  }

  absl::Status status() const {
    if (version_ > kVersion)
      return MakeError(v1::VERSION_MISMATCH,
                       StrCat("it has format ", version_, ", which this release does not support"));
    return ok() ? absl::OkStatus() : MakeError(v1::CHECKSUM_MISMATCH, "it is damaged");
  }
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
    return {Inode(), Type(), Small(), Small(), Small(), Number(), Number(), String()};
  }

 private:
  std::istringstream in_;
  int version_ = 0;
};

}  // namespace

std::string Encode(const Names& names) {
  const ClusterFacts& facts = names.facts;
  std::string text =
      StrCat(Header(kNamesFile), Quote(facts.uuid), " ", facts.chunk_bytes, " ", facts.root, " ",
             facts.read_only ? 1 : 0, " ", Quote(names.base), " ", EncodeNode(names.root), "\n");
  for (const KnownName& entry : names.used)
    text += StrCat(entry.parent, " ", Quote(entry.name), " ", EncodeNode(entry.node), "\n");
  return text + Trailer(text);
}

absl::StatusOr<Names> DecodeNames(std::string_view text) {
  FieldReader in(text, kNamesFile);
  Names names{{in.String(), in.Number(), in.Inode(), in.Number() != 0}, in.String(), in.Node(), {}};
  in.Require(!names.facts.uuid.empty() && names.facts.root && names.root.inode);
  while (in.HasMore()) names.used.push_back({in.Inode(), in.Name(), in.Node()});
  APPENDFS_RETURN_IF_ERROR(in.status());
  return names;
}

std::string Encode(const std::vector<PendingPath>& entries) {
  std::string text = Header(kPendingFile);
  for (const PendingPath& entry : entries) {
    text += StrCat(entry.number, " ", entry.id, " ", entry.node, " ", entry.resolved, " ",
                   static_cast<int>(entry.type), " ", entry.created_ns, " ", entry.user.uid, " ",
                   entry.user.gid, " ", entry.user.groups.size());
    for (const uint32_t group : entry.user.groups) text += StrCat(" ", group);
    text += StrCat(" ", Quote(entry.path.base), " ", entry.path.steps.size());
    for (const OfflinePath::Step& step : entry.path.steps)
      text += StrCat(" ", Quote(step.name), " ", step.mode, " ", step.uid, " ", step.gid);
    text += '\n';
  }
  return text + Trailer(text);
}

absl::StatusOr<std::vector<PendingPath>> DecodePending(std::string_view text) {
  FieldReader in(text, kPendingFile);
  std::vector<PendingPath> entries;
  while (in.HasMore()) {
    PendingPath& entry = entries.emplace_back();
    entry.number = in.Inode();
    entry.id = in.Number();
    entry.node = in.Inode();
    entry.resolved = in.Inode();
    entry.type = in.Type();
    entry.created_ns = in.Number();
    entry.user = {in.Small(), in.Small(), {}};
    for (uint64_t left = in.Number(); left > 0 && in.ok(); --left)
      entry.user.groups.push_back(in.Small());
    entry.path.base = in.String();
    for (uint64_t left = in.Number(); left > 0 && in.ok(); --left)
      entry.path.steps.push_back({in.Name(), in.Small(), in.Small(), in.Small()});
    in.Require(IsProvisional(entry.number) && entry.node && !IsProvisional(entry.resolved) &&
               (entry.type == v1::REGULAR || entry.type == v1::DIRECTORY) &&
               entry.path.base.starts_with('/') && !entry.path.steps.empty());
  }
  APPENDFS_RETURN_IF_ERROR(in.status());
  return entries;
}

}  // namespace appendfs::offline_format
