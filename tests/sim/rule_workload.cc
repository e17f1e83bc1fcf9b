#include "tests/sim/rule_workload.h"

#include <vector>

#include "master/state/directory_policy.h"
#include "master/state/paths.h"
#include "master/state/quotas.h"
#include "master/state/reads.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/sim/master_node.h"

namespace appendfs::sim {
namespace {

constexpr uint64_t kAgeLimitSeconds = 2, kSizeLimitBytes = 20'000;

uint64_t RuleDirectory(const KeyValueReader& tables, std::string_view path) {
  return DirectoryAt(tables, path).value_or(InodeId()).value();
}

std::vector<v1::InodeRecord> FilesIn(const KeyValueReader& tables, std::string_view path) {
  v1::ReadDirectoryRequest request;
  request.set_inode(RuleDirectory(tables, path));
  request.set_limit(1000);
  std::vector<v1::InodeRecord> files;
  if (const auto page = ReadDirectoryPage(tables, request); page.ok())
    for (const v1::DirectoryEntry& entry : page->entries())
      if (entry.type() == v1::REGULAR) files.push_back(*GetInode(tables, InodeId(entry.inode())));
  return files;
}

uint64_t BytesUnderSizeLimit(const KeyValueReader& tables) {
  uint64_t bytes = 0;
  for (const v1::InodeRecord& file : FilesIn(tables, "/sized")) bytes += BytesCharged(file);
  return bytes;
}

bool HasSizeLimit(const KeyValueReader& tables) {
  return AllRules<v1::ExpiryRule>(tables)->size() == 3;  // it is set last
}

void SetRules(World& world, uint64_t aged, uint64_t exempt, uint64_t sized) {
  SimLeader* leader = world.Leader().leader_state();
  if (!leader || !leader->chunks().CheckMetadataIsCurrent().ok()) return;
  v1::MetaOp op;
  op.mutable_set_rotation()->set_inode(kRootInode.value());
  v1::RotationRule& rotation = *op.mutable_set_rotation()->mutable_rule();
  rotation.set_every_seconds(1);
  rotation.set_above_bytes(2 * world.chunk_bytes);
  rotation.add_match("file?");
  leader->Propose(op);
  op.mutable_set_retention()->set_inode(exempt);
  op.mutable_set_retention()->set_seal_after_seconds(60);
  leader->Propose(op);
  for (const uint64_t directory : {exempt, aged, sized}) {
    op.mutable_set_expiry()->set_inode(directory);
    v1::ExpiryRule& rule = *op.mutable_set_expiry()->mutable_rule();
    rule.set_after_seconds(directory == aged ? kAgeLimitSeconds : 0);
    rule.set_above_bytes(directory == sized ? kSizeLimitBytes : 0);
    leader->Propose(op);
  }
}

}  // namespace

void RunRuleWorkload(World& world, MasterClient& master, Session& session, const Clock& clock,
                     const bool& is_writing) {
  Kernel& kernel = world.kernel;
  // Errors do not matter, because the checks go by the tables.
  const auto send = [&](auto request, uint64_t parent, const std::string& name) {
    request.set_parent(parent);
    request.set_name(name);
    *request.mutable_mutation() = session.mutations().Begin();
    (void)master.Call(request, clock.Monotonic() + seconds(1));
    session.mutations().End(request.mutation());
  };
  const auto node = [](v1::FileType type) {
    v1::MakeNodeRequest request;
    request.set_type(type);
    request.set_mode(0755);
    request.set_exclusive(true);
    return request;
  };
  const auto any_name = [&kernel] { return StrCat("n", kernel.Random(12)); };
  while (is_writing) {
    kernel.Sleep(kernel.Between(milliseconds(20), milliseconds(400)));
    const uint64_t aged = RuleDirectory(world.Tables(), "/aged"),
                   exempt = RuleDirectory(world.Tables(), "/aged/exempt"),
                   sized = RuleDirectory(world.Tables(), "/sized");
    if (aged == 0 || sized == 0) {
      send(node(v1::DIRECTORY), kRootInode.value(), aged == 0 ? "aged" : "sized");
    } else if (exempt == 0) {
      send(node(v1::DIRECTORY), aged, "exempt");
    } else if (!HasSizeLimit(world.Tables()) || kernel.Chance(0.02)) {
      SetRules(world, aged, exempt, sized);
    } else if (kernel.Chance(0.3)) {
      send(node(v1::REGULAR), aged, any_name());
    } else if (kernel.Chance(0.5)) {
      const bool is_spared = kernel.Chance(0.5);
      v1::RenameRequest rename;
      rename.set_new_parent(is_spared ? exempt : aged);
      rename.set_new_name(any_name());
      send(rename, is_spared ? aged : exempt, any_name());
    } else if (const auto files = FilesIn(world.Tables(), "/"); !files.empty()) {
      const v1::Attributes& file = files[kernel.Random(files.size())].attributes();
      v1::LinkRequest link;
      link.set_inode(file.inode());
      if (file.rotated()) send(link, sized, StrCat(file.inode()));
    }
  }
}

std::string FindUnfinishedJob(const World& world) {
  const KeyValueReader& tables = world.Tables();
  if (*IsCountingAny(tables)) return "a quota is not counted";
  if (!FilesIn(tables, "/aged").empty()) return "an old file has not expired";
  if (BytesUnderSizeLimit(tables) > kSizeLimitBytes) return "a size limit is exceeded";
  return "";
}

absl::StatusOr<v1::MetaResult> JobChecker::Apply(const v1::MetaOp& op,
                                                 KeyValueTransaction& tables) {
  if (world_.steps_clocks) CheckTime(op);
  retained_until_ += milliseconds(op.pass_time().passed_ms());
  Require(retained_until_ <= clock_.Monotonic(), "the retention clock runs too fast");
  if (op.has_expire() || op.rotate().rule_id() != 0) {
    Require(!is_old_copy_, "a rule acts on rolled-back tables");
    Require(open_inodes_.IsComplete(), "a rule acts before the open files are known");
    if (op.has_rotate()) world_.kernel.counts["rotations by a rule"]++;
  }
  if (!op.has_expire()) return machine_.Apply(op, tables);
  Overlay changes(&tables);
  APPENDFS_ASSIGN_OR_RETURN(v1::MetaResult result, machine_.Apply(op, changes));
  CheckRemovals(op, result.expired(), tables);
  changes.MoveInto(tables);
  return result;
}

// A process may be paused between its stamp and the commit, and monotonic clocks drift.
void JobChecker::CheckTime(const v1::MetaOp& op) {
  const uint64_t true_ns = SimClock(world_.kernel, {}).WallNanos();
  for (const uint64_t time_ns : {op.now_ns(), op.seal_chunk().mtime_ns()})
    Require(time_ns == 0 || abs(Duration(time_ns - true_ns)) < std::chrono::minutes(10),
            "the metadata gets the time of a wrong clock");
}

void JobChecker::CheckRemovals(const v1::MetaOp& op, const v1::ExpiredFiles& expired,
                               const KeyValueReader& before) {
  uint64_t bytes = BytesUnderSizeLimit(before);
  for (const uint32_t index : expired.removed()) {
    const v1::ExpireOp::File& entry = op.expire().files(static_cast<int>(index));
    const v1::InodeRecord file = *GetInode(before, InodeId(entry.inode()));
    world_.kernel.counts[entry.by_size() ? "files expired by size" : "files expired by age"]++;
    Require(entry.parent() == RuleDirectory(before, entry.by_size() ? "/sized" : "/aged"),
            "a file expires without such a limit");
    if (entry.by_size()) {
      Require(bytes > kSizeLimitBytes, "a file expires although the size limit is met");
      bytes -= BytesCharged(file);
    } else {
      Require(file.attributes().ctime_ns() + kAgeLimitSeconds * 1'000'000'000 <= op.now_ns(),
              "a file expires before its age limit");
    }
  }
}

}  // namespace appendfs::sim
