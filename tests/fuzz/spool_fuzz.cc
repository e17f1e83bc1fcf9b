// The files that a mount finds in its spool directory.

#include <glog/logging.h>

#include <algorithm>

#include "client/offline/offline_format.h"
#include "client/offline/pending_paths.h"
#include "client/spool/journal.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool_core.h"
#include "client/spool/spool_identity.h"
#include "client/spool/spooled_paths.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "tests/common/fake_time.h"
#include "tests/fuzz/fake_file_system.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

constexpr char kSpoolDirectory[] = "/spool";
constexpr char kSpoolCluster[] = "2b1e";
constexpr std::string_view kSpoolMagic = "AFSSPOOL";

std::string SpoolFile(std::string_view name) { return StrCat(kSpoolDirectory, "/", name); }

// The input is the segments, one after the other.
void PutSpoolSegments(FakeFileSystem& fs, std::string_view bytes) {
  for (uint64_t number = 1; !bytes.empty(); ++number) {
    const std::string_view segment = bytes.substr(0, bytes.find(kSpoolMagic, 1));
    fs.Put(SpoolFile(spool_format::SegmentName(number)), segment);
    bytes.remove_prefix(segment.size());
  }
}

// The offsets are those of client/spool/journal_format.h.
void RepairSpoolSegments(std::string& bytes) {
  using spool_format::kRecordHeaderBytes;
  for (size_t begin = 0, end; begin < bytes.size(); begin = end) {
    end = std::min(bytes.find(kSpoolMagic, begin + 1), bytes.size());
    StoreU32(bytes, begin + 12, Crc32cOfRange(bytes, begin, 12));
    for (size_t at = begin + spool_format::kSegmentHeaderBytes; at + kRecordHeaderBytes <= end;) {
      const uint32_t length = LoadU32(bytes, at + 8);
      StoreU32(bytes, at + 12, Crc32cOfRange(bytes, at + kRecordHeaderBytes, length));
      StoreU32(bytes, at, Crc32cOfRange(bytes, at + 4, kRecordHeaderBytes - 4));
      at += kRecordHeaderBytes + length;
    }
  }
}

SpoolJournal::Entry SpoolEntry(uint64_t inode, uint64_t sequence, const std::string& bytes) {
  return {{.inode = InodeId(inode),
           .sequence = Sequence(sequence),
           .mark = bytes.empty(),
           .bytes = static_cast<uint32_t>(bytes.size()),
           .crc32c = Crc32c(bytes),
           .records = 1},
          Buffer::From(bytes)};
}

// Whatever the damage, the journal takes a new batch, and the next mount finds that batch and all
// that this mount found.
bool FuzzSpoolJournal(std::string_view bytes) {
  FakeFileSystem fs;
  PutSpoolSegments(fs, bytes);
  std::vector<SpoolJournal::Found> found, found_again;
  const auto journal = SpoolJournal::Open(fs, kSpoolDirectory, {}, found);
  if (!journal.ok()) {
    CHECK(HasReason(journal.status(), v1::VERSION_MISMATCH)) << journal.status();
    return false;
  }
  bool intact = !found.empty() && (*journal)->bytes() == bytes.size();
  for (const SpoolJournal::Found& one : found) {
    (*journal)->Hold(one.location);
    const absl::StatusOr<SpoolJournal::Entry> entry = (*journal)->Read(one.location);
    CHECK(entry.ok() || HasReason(entry.status(), v1::CHECKSUM_MISMATCH)) << entry.status();
    if (entry.ok()) CHECK_EQ(Crc32c(entry->bytes.view()), one.record.crc32c);
    intact = intact && entry.ok();
  }
  const SpoolJournal::Entry added = SpoolEntry(9, 1, "new\n");
  const SpoolJournal::Location place = (*journal)->Append({&added, 1}).value().front();

  const auto reopened = SpoolJournal::Open(fs, kSpoolDirectory, {}, found_again).value();
  CHECK_GT(found_again.size(), found.size());
  for (size_t i = 0; i < found.size(); ++i) CHECK(found_again[i].location == found[i].location);
  CHECK(found_again.back().location == place);
  CHECK(reopened->Read(place).value().bytes.view() == added.bytes.view());
  return intact;
}

// Whatever the damage, the spool hands out each file's batches once and in order, and drains.
bool FuzzSpoolDelivery(std::string_view bytes) {
  FakeFileSystem fs;
  PutSpoolSegments(fs, bytes);
  const auto core = SpoolCore::Open(fs, kSpoolDirectory, {.window_batches = 3});
  if (!core.ok()) return false;
  const uint64_t batches = (*core)->GetContents().batches;
  for (const RecoveredSpoolFile& file : (*core)->GetRecovered())
    if (IsProvisional(file.inode)) (*core)->RefuseAll(file.inode, MakeError(v1::NO_ENTRY, "gone"));
  std::map<InodeId, Sequence> delivered;
  uint64_t settled = 0;
  for (uint64_t round = 1; (*core)->GetContents().batches > 0; ++round) {
    CHECK_LE(round, 2 * batches + 2) << "the spool does not drain";
    const SpoolCore::Output output = (*core)->Work(std::chrono::seconds(round));
    settled += output.lost.size();
    for (const SpoolCore::Load& load : output.load)
      for (const SpooledBatch& batch : load.batches) {
        CHECK(!delivered.contains(load.inode) || delivered[load.inode] < batch.sequence);
        CHECK_EQ(Crc32c(batch.bytes.view()), batch.crc32c);
        delivered[load.inode] = batch.sequence;
        (*core)->Done(load.inode, batch.sequence);
        ++settled;
      }
  }
  CHECK_LE(settled, batches);
  return !delivered.empty() && settled == batches;
}

std::vector<std::string> SpoolSegmentSeeds() {
  std::vector<std::string> seeds;
  for (const uint64_t segment_bytes : {100, 10'000}) {
    FakeFileSystem fs;
    std::vector<SpoolJournal::Found> found;
    const auto journal = SpoolJournal::Open(fs, kSpoolDirectory, {segment_bytes}, found).value();
    const InodeId provisional = FirstProvisionalInode(1);
    const SpoolJournal::Entry move{
        {.inode = provisional, .sequence = Sequence(7), .moved_to = InodeId(6)}, Buffer()};
    for (const std::vector<SpoolJournal::Entry>& write :
         {std::vector{SpoolEntry(5, 1, "one\n"), SpoolEntry(6, 1, "other file\n")},
          std::vector{SpoolEntry(5, 1, ""), SpoolEntry(5, 2, "two\n")},
          std::vector{SpoolEntry(provisional.value(), 1, "by path\n"), move}})
      journal->Hold(journal->Append(write).value().front());
    std::string& seed = seeds.emplace_back();
    const std::vector<std::string> names = fs.List(kSpoolDirectory).value();
    for (const std::string& name : names)
      if (spool_format::SegmentNumber(name)) seed += ReadWholeFile(fs, SpoolFile(name)).value();
  }
  return seeds;
}

absl::StatusOr<std::unique_ptr<SpoolIdentity>> TakeSpoolIdentity(FakeFileSystem& fs) {
  return SpoolIdentity::Take(fs, kSpoolDirectory, kSpoolCluster, FakeClock());
}

// The next mount reads what this one saved, and numbers its batches higher: the cluster would drop
// a batch with a lower number as a duplicate.
bool FuzzSpoolIdentity(std::string_view bytes) {
  FakeFileSystem fs;
  fs.Put(SpoolFile("spool"), bytes);
  const auto first = TakeSpoolIdentity(fs);
  if (!first.ok()) return false;
  const auto second = TakeSpoolIdentity(fs);
  if (!second.ok()) {
    CHECK_EQ(SpoolIdentity::LastOf((*first)->generation()).Next(), Sequence()) << second.status();
    return false;  // the first mount has used the last generation
  }
  CHECK_GT((*second)->first_sequence(), (*first)->first_sequence());
  const SpoolIdentity::Sessions &before = (*first)->sessions(), &after = (*second)->sessions();
  CHECK(after.client == before.client && after.owner == before.owner);
  CHECK(after.location == before.location && after.earlier.size() == before.earlier.size());
  return true;
}

std::vector<std::string> SpoolIdentitySeeds() {
  FakeFileSystem fs;
  const auto identity = TakeSpoolIdentity(fs).value();
  std::vector<std::string> seeds = {ReadWholeFile(fs, SpoolFile("spool")).value()};
  CHECK(identity->SetSessions({ClientId(17), 16, "host:1", {{4, ClientId(12), true}}}).ok());
  seeds.push_back(ReadWholeFile(fs, SpoolFile("spool")).value());
  // Strip the padding, because mutating it reaches no new code.
  for (std::string& seed : seeds) seed.resize(seed.find_last_not_of(" \n") + 2);
  return seeds;
}

// The names become file names in refused/, and must not escape that directory.
bool FuzzSpooledPaths(std::string_view bytes) {
  FakeFileSystem fs;
  fs.Put(SpoolFile("paths"), bytes);
  const std::string name = SpooledPaths(fs, kSpoolDirectory).NameOf(InodeId(5));
  CHECK(name.find_first_of(std::string_view("/\0", 2)) == std::string::npos);
  CHECK_LE(name.size(), 220u);
  return !name.empty();
}

std::vector<std::string> SpooledPathsSeeds() {
  FakeFileSystem fs;
  SpooledPaths paths(fs, kSpoolDirectory);
  paths.Set(InodeId(5), "/web/app 1.log");
  paths.Set(InodeId(6), "/.hidden");
  paths.Save([](InodeId) { return true; });
  return {ReadWholeFile(fs, SpoolFile("paths")).value()};
}

void RepairOfflineFile(std::string& bytes) {
  bytes.resize(bytes.rfind("\nend ") + 1);
  bytes += StrCat("end ", Crc32c(bytes), "\n");
}

// Whatever a decoder accepts is saved and loaded again unchanged.
bool FuzzOfflineNames(std::string_view bytes) {
  const auto names = offline_format::DecodeNames(bytes);
  if (!names.ok()) return false;
  const std::string saved = offline_format::Encode(*names);
  CHECK_EQ(offline_format::Encode(offline_format::DecodeNames(saved).value()), saved);
  return true;
}

std::vector<std::string> OfflineNamesSeeds() {
  const KnownNode link{InodeId(5), v1::SYMLINK, 0777, 1, 2, 3, 4, "a b"};
  return {offline_format::Encode(offline_format::Names{{kSpoolCluster, 1 << 20, kRootInode},
                                                       "/",
                                                       {kRootInode, v1::DIRECTORY},
                                                       {{kRootInode, "current", link}}})};
}

bool FuzzPendingPaths(std::string_view bytes) {
  const auto entries = offline_format::DecodePending(bytes);
  if (!entries.ok()) return false;
  const std::string saved = offline_format::Encode(*entries);
  CHECK_EQ(offline_format::Encode(offline_format::DecodePending(saved).value()), saved);
  PendingPaths pending(FirstProvisionalInode(2), *entries);
  for (const InodeId number : pending.PendingNumbers()) {
    CHECK(!pending.MustWait(*pending.Find(number))) << "the oldest entry never waits";
    pending.OnResolved(number, InodeId(5));
  }
  CHECK(!pending.has_pending());
  return true;
}

std::vector<std::string> PendingPathsSeeds() {
  const InodeId number = FirstProvisionalInode(1);
  const OfflinePath path{"/web", {{"day 1", 0755, 1, 2}, {"app.log", 0644, 1, 2}}};
  return {offline_format::Encode(
      std::vector<PendingPath>{{number, number, v1::REGULAR, path, {1, 2, {3, 4}}, 9, InodeId()}})};
}

}  // namespace

FuzzTarget SpoolTarget() {
  return {"spool",
          {{"journal", SpoolSegmentSeeds, FuzzSpoolJournal, RepairSpoolSegments},
           {"delivery", SpoolSegmentSeeds, FuzzSpoolDelivery, RepairSpoolSegments},
           {"identity", SpoolIdentitySeeds, FuzzSpoolIdentity},
           {"paths", SpooledPathsSeeds, FuzzSpooledPaths},
           {"names", OfflineNamesSeeds, FuzzOfflineNames, RepairOfflineFile},
           {"pending", PendingPathsSeeds, FuzzPendingPaths, RepairOfflineFile}}};
}

}  // namespace appendfs
