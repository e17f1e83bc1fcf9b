// Counts the requests to the master and to chunkservers for common sequences of kernel calls on a
// mount.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/impl/client_impl.h"
#include "common/link/server_stream.h"
#include "common/util/crc32c.h"
#include "tests/client/fake_master_client.h"
#include "tests/common/link/link_server.h"

namespace appendfs {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

// The names of the requests. One to the master costs one round trip. A length request costs two,
// because the primary has another server confirm it.
using Calls = std::vector<std::string>;

class RequestLog {
 public:
  void Add(std::string call) {
    absl::MutexLock lock(&mutex_);
    calls_.push_back(std::move(call));
  }
  Calls Take() {
    absl::MutexLock lock(&mutex_);
    return std::exchange(calls_, {});
  }

 private:
  absl::Mutex mutex_;
  Calls calls_ ABSL_GUARDED_BY(mutex_);
};

// The chunks of a fake server, which is primary for all of them and grants leases that never expire
// in a test.
struct Chunks {
  RequestLog& log;
  absl::Mutex mutex;
  std::map<uint64_t, std::string> content;
  std::set<std::pair<uint64_t, uint64_t>> reads;  // handle and offset
  std::weak_ptr<FrameLink::Owner> watcher;
};

class ChunkStream final : public ServerStream<v1::DataAnswer> {
 public:
  ChunkStream(std::shared_ptr<FrameLink> link, Chunks& chunks)
      : ServerStream(std::move(link)), chunks_(chunks) {}
  // Notifies the client that a chunk has grown.
  void NotifyGrowth(uint64_t handle) {
    replies().AddSeparate([&](auto& parcel) {
      v1::LengthsChanged& changed = *parcel.header.mutable_changed();
      changed.set_number(++notifications_);
      changed.add_handles(handle);
      v1::LengthsChanged::Item& item = *changed.add_items();
      item.set_handle(handle);
      item.set_epoch(1);
      absl::MutexLock lock(&chunks_.mutex);
      item.set_file_bytes(chunks_.content[handle].size());
    });
    Pump();
  }

 private:
  absl::Status OnHello(const FrameParser::Frame&) override { return absl::OkStatus(); }
  void OnEnded() override {}
  absl::Status OnMessage(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::DataCall>(frame));
    if (call.call_case() == v1::DataCall::kHeard) {
      chunks_.log.Add("heard");
      return absl::OkStatus();
    }
    v1::DataAnswer answer;
    answer.set_id(call.id());
    Buffer payload;
    {
      absl::MutexLock lock(&chunks_.mutex);
      if (call.has_tail_lengths()) {
        chunks_.log.Add("length");
        if (call.tail_lengths().watch()) {
          chunks_.watcher = weak_from_this();
          answer.mutable_tail_lengths()->set_watched_ms(600'000);
        }
        for (const auto& asked : call.tail_lengths().items())
          answer.mutable_tail_lengths()->add_items()->set_length(
              chunks_.content[asked.handle()].size());
      } else {
        const std::string& all = chunks_.content[call.read().handle()];
        // Count each read once, because on a busy machine it may be hedged to another replica.
        if (chunks_.reads.insert({call.read().handle(), call.read().offset()}).second)
          chunks_.log.Add(call.read().fresh() ? "fresh read" : "read");
        std::string bytes;
        if (call.read().offset() < all.size())
          bytes = all.substr(call.read().offset(), call.read().length());
        answer.mutable_read()->set_committed_length(all.size());
        answer.mutable_read()->set_crc32c(Crc32c(bytes));
        payload = Buffer::From(std::move(bytes));
      }
    }
    replies().AddSeparate([&](auto& parcel) {
      parcel.header = std::move(answer);
      if (!payload.empty()) parcel.payload.push_back(std::move(payload));
    });
    Pump();
    return absl::OkStatus();
  }

  Chunks& chunks_;
  uint64_t notifications_ = 0;
};

// A fake master with only the root directory. It sends no invalidations.
class FakeCountedMaster final : public FakeMasterClient {
 public:
  explicit FakeCountedMaster(RequestLog& log) : log_(log) {}
  using FakeMasterClient::Call;

  bool HasLease() const override { return true; }
  Duration LeaseExpiry() const override { return Duration::max(); }

  Result<v1::Entry> Call(const v1::LookupRequest& request, Duration) override {
    log_.Add("lookup");
    const auto found = entries.find(request.name());
    if (found == entries.end()) return MakeError(v1::NO_ENTRY, "no such file");
    v1::Entry entry = found->second;
    if (request.open()) *entry.mutable_opened() = Plan(entry.attributes().inode());
    return entry;
  }
  Result<v1::Entry> Call(const v1::GetAttributesRequest& request, Duration) override {
    log_.Add("attributes");
    if (during_stat) during_stat();
    v1::Entry entry = Find(request.inode());
    if (InodeId(request.inode()) == kRootInode) entry.mutable_attributes()->set_type(v1::DIRECTORY);
    return entry;
  }
  Result<v1::Entry> Call(const v1::SetAttributesRequest& request, Duration) override {
    log_.Add("change");
    return FindOrFail(request.inode());
  }
  Result<v1::GetXattrResponse> Call(const v1::GetXattrRequest& request, Duration) override {
    APPENDFS_RETURN_IF_ERROR(FindOrFail(request.inode()).status());
    return v1::GetXattrResponse();
  }
  Result<v1::ListXattrsResponse> Call(const v1::ListXattrsRequest&, Duration) override {
    log_.Add("xattrs");
    return v1::ListXattrsResponse();
  }
  // Only returns existing entries; creates nothing.
  Result<v1::MakeNodeResponse> Call(const v1::MakeNodeRequest& request, Duration) override {
    log_.Add("make");
    APPENDFS_RETURN_IF_ERROR(CheckParent(request.parent()));
    v1::MakeNodeResponse response;
    *response.mutable_entry() = entries.at(request.name());
    return response;
  }
  Result<v1::ReadLinkResponse> Call(const v1::ReadLinkRequest&, Duration) override {
    v1::ReadLinkResponse response;
    response.set_target("gone");
    return response;
  }
  Result<v1::ReadDirectoryResponse> Call(const v1::ReadDirectoryRequest& request,
                                         Duration) override {
    log_.Add("list");
    if (during_list) during_list();
    const uint32_t limit = request.limit() == 0 ? 1000 : std::min(request.limit(), 1000u);
    v1::ReadDirectoryResponse page;
    for (const auto& [name, entry] : entries) {
      if (name <= request.after()) continue;
      if (static_cast<uint32_t>(page.entries_size()) == limit) return page;
      v1::DirectoryEntry& listed = *page.add_entries();
      listed.set_name(name);
      listed.set_inode(entry.attributes().inode());
      listed.set_type(v1::REGULAR);
      if (request.with_entries()) *listed.mutable_entry() = entry;
    }
    page.set_end(true);
    return page;
  }
  Result<v1::FilePlan> Call(const v1::OpenRequest& request, Duration) override {
    log_.Add("open");
    APPENDFS_RETURN_IF_ERROR(FindOrFail(request.inode()).status());
    return Plan(request.inode());
  }
  Result<v1::FilePlan> Call(const v1::GetPlanRequest& request, Duration) override {
    log_.Add("plan");
    return Plan(request.inode());
  }

  std::map<std::string, v1::Entry> entries;
  std::function<void()> during_list, during_stat;

 private:
  v1::Entry Find(uint64_t inode) const {
    for (const auto& [name, entry] : entries)
      if (entry.attributes().inode() == inode) return entry;
    return {};
  }
  absl::StatusOr<v1::Entry> FindOrFail(uint64_t inode) const {
    v1::Entry entry = Find(inode);
    if (!entry.has_attributes()) return MakeError(v1::NO_ENTRY, "gone");
    return entry;
  }
  absl::Status CheckParent(uint64_t inode) const {
    return InodeId(inode) == kRootInode ? absl::OkStatus() : FindOrFail(inode).status();
  }
  v1::FilePlan Plan(uint64_t inode) const {
    const v1::Entry entry = Find(inode);
    v1::FilePlan plan;
    *plan.mutable_attributes() = entry.attributes();
    if (entry.has_tail()) *plan.add_chunks() = entry.tail();
    return plan;
  }
  RequestLog& log_;
};

class RoundTripsTest : public testing::Test {
 protected:
  static constexpr int kServers = 3;

  RoundTripsTest() {
    for (int i = 0; i < kServers; ++i)
      servers_.push_back(std::make_unique<LinkServer>(
          [this](const auto& link) { return std::make_shared<ChunkStream>(link, chunks_); }));
  }
  ~RoundTripsTest() override {
    client_.reset();
    servers_.clear();
  }

  // Adds a file of one chunk. Its inode number is also the chunk's handle.
  InodeId Add(const std::string& name, v1::ChunkState state, const std::string& content) {
    const uint64_t number = master_->entries.size() + 100;
    v1::Entry& entry = master_->entries[name];
    entry.mutable_attributes()->set_inode(number);
    entry.mutable_attributes()->set_type(v1::REGULAR);
    v1::Chunk& tail = *entry.mutable_tail();
    tail.set_handle(number);
    tail.set_epoch(1);
    tail.set_capacity(64 << 20);
    tail.set_state(state);
    if (state == v1::PARKED) tail.set_length(content.size());
    if (state == v1::OPEN) tail.set_primary_id(1);
    for (int i = 0; i < kServers; ++i) {
      v1::ServerAddress& replica = *tail.add_replicas();
      replica.set_server_id(i + 1);
      replica.set_address(servers_[(number + i) % kServers]->address());
    }
    absl::MutexLock lock(&chunks_.mutex);
    chunks_.content[number] = content;
    return InodeId(number);
  }
  void Connect(bool has_cache = true) {
    static const SystemClock clock;
    auto meta_cache = has_cache ? std::make_unique<MetaCache>() : nullptr;
    meta_cache_ = meta_cache.get();
    auto session = Session::Open(*master_, clock, {}, clock.Monotonic() + std::chrono::seconds(9));
    ASSERT_TRUE(session.ok());
    client_ = std::make_unique<ClientImpl>(std::make_unique<ClientComponents>(
        ClientOptions{.keep_names = has_cache}, MakeThreadExecutor("timers"),
        MakeThreadExecutor("background"), std::move(meta_cache), std::move(master_),
        *std::move(session)));
    log_.Take();
  }
  uint64_t SizeOf(InodeId inode) {
    const auto status = client_->Stat(inode);
    EXPECT_TRUE(status.ok()) << status.status();
    return status.ok() ? status->size : 0;
  }
  // Looks up new names, as the kernel does before creates. Returns the requests.
  Calls LookUpMissing(int count) {
    for (int i = 0; i < count; ++i)
      EXPECT_TRUE(HasReason(
          client_->Lookup(kRootInode, "new" + std::to_string(++missing_)).status(), v1::NO_ENTRY));
    return log_.Take();
  }
  // Reads the file as cat(1) does after the lookup.
  std::string ReadAsCat(const std::shared_ptr<File>& file) {
    EXPECT_TRUE(file->Stat().ok());
    std::string all;
    while (true) {
      const auto bytes = file->Read(FileOffset(all.size()), 128 << 10);
      EXPECT_TRUE(bytes.ok()) << bytes.status();
      if (!bytes.ok() || bytes->empty()) return all;
      all += bytes->view();
    }
  }

  RequestLog log_;
  Chunks chunks_{log_, {}, {}, {}, {}};
  std::vector<std::unique_ptr<LinkServer>> servers_;
  std::unique_ptr<FakeCountedMaster> master_ = std::make_unique<FakeCountedMaster>(log_);
  std::unique_ptr<ClientImpl> client_;
  MetaCache* meta_cache_ = nullptr;  // owned by the client
  int missing_ = 0;
};

TEST_F(RoundTripsTest, Guest_SeesItsDirectoryAsRoot_AndNothingAboveIt) {
  v1::Attributes& web = *master_->entries["web"].mutable_attributes();
  web.set_inode(57);
  web.set_type(v1::DIRECTORY);
  master_->root = 57;
  master_->rights = v1::RIGHTS_READ;
  Connect();
  EXPECT_EQ(client_->root(), InodeId(57));
  EXPECT_TRUE(client_->is_read_only());
  for (const char* path : {"/", "/..", "/web/../.."}) {
    const auto found = client_->Resolve(path);
    ASSERT_TRUE(found.ok()) << path << ": " << found.status();
    EXPECT_EQ(found->inode, InodeId(57)) << path;
  }
}

TEST_F(RoundTripsTest, Listing_FileIsRotatedBeforeItsLengthIsKnown_StaysTheCurrentFile) {
  Add("app.log", v1::RECOVERING, "line\n");
  master_->during_stat = [&entry = master_->entries["app.log"]] {
    entry.clear_tail();
    entry.mutable_attributes()->set_sealed_bytes(5);
    entry.mutable_attributes()->set_rotated(true);
  };
  Connect(/*has_cache=*/false);
  const DirectoryPage page = client_->ReadDirectory(kRootInode, "", 10, true).value();
  const FileStatus status = page.entries.at(0).status.value_or(FileStatus());
  EXPECT_EQ(status.size, 5u);
  EXPECT_FALSE(status.rotated);
}

TEST_F(RoundTripsTest, ExclusiveOpenOfADanglingSymlink_FailsWithEntryExists) {
  v1::Attributes& link = *master_->entries["lock"].mutable_attributes();
  link.set_inode(58);
  link.set_type(v1::SYMLINK);
  Connect();
  const auto file = client_->Open("/lock", {.create = true, .exclusive = true});
  EXPECT_TRUE(HasReason(file.status(), v1::ENTRY_EXISTS)) << file.status();
}

TEST_F(RoundTripsTest, MissingNames_DirectoryOfAnotherHost_IsListedOncePerChange) {
  const InodeId old = Add("old", v1::PARKED, "");
  Connect();
  EXPECT_THAT(LookUpMissing(100), ElementsAre("lookup", "lookup", "list"));
  EXPECT_EQ(client_->Lookup(kRootInode, "old").value().inode, old);
  EXPECT_THAT(log_.Take(), ElementsAre("lookup"));
  meta_cache_->OnChanged({kRootInode}, [] {});
  EXPECT_THAT(LookUpMissing(100), ElementsAre("lookup", "lookup", "list"));
}

TEST_F(RoundTripsTest, MissingNames_OtherHostsKeepChangingTheDirectory_IsNeverListed) {
  Connect();
  for (int i = 0; i < 10; ++i) {
    EXPECT_THAT(LookUpMissing(2), ElementsAre("lookup", "lookup"));
    meta_cache_->OnChanged({kRootInode}, [] {});
  }
}

TEST_F(RoundTripsTest, MissingNames_LargeDirectory_IsListedAfterMoreMisses) {
  for (int i = 0; i < 1500; ++i) Add("old" + std::to_string(i), v1::PARKED, "");
  Connect();
  const Calls calls = LookUpMissing(100);
  EXPECT_EQ(std::ranges::count(calls, "lookup"), 32);
  EXPECT_EQ(std::ranges::count(calls, "list"), 4) << "128, 512, and two pages";
  for (const char* name : {"old0", "old999"}) EXPECT_TRUE(client_->Lookup(kRootInode, name).ok());
}

TEST_F(RoundTripsTest, MissingNames_DirectoryChangesDuringTheListing_MasterIsAsked) {
  master_->during_list = [this] { meta_cache_->OnChanged({kRootInode}, [] {}); };
  Connect();
  EXPECT_THAT(LookUpMissing(3), ElementsAre("lookup", "lookup", "list", "lookup"));
}

TEST_F(RoundTripsTest, ListXattrs_CostsNoRequestIfTheCachedEntryHasNone) {
  const InodeId plain = Add("plain", v1::OPEN, ""), other = Add("other", v1::OPEN, "");
  master_->entries["plain"].set_no_xattrs(true);
  Connect();
  for (const char* name : {"plain", "other"}) ASSERT_TRUE(client_->Lookup(kRootInode, name).ok());
  log_.Take();
  EXPECT_THAT(client_->ListXattrs(plain).value(), ElementsAre());
  EXPECT_THAT(log_.Take(), ElementsAre());
  EXPECT_TRUE(client_->ListXattrs(other).ok());
  EXPECT_THAT(log_.Take(), ElementsAre("xattrs"));
}

TEST_F(RoundTripsTest, CatOfAFileAtRest_IsReadWhileItIsOpened) {
  Add("a", v1::PARKED, "one\n");
  Connect();
  const auto found = client_->Lookup(kRootInode, "a");
  ASSERT_TRUE(found.ok());
  EXPECT_EQ(found->size, 4u);
  EXPECT_THAT(log_.Take(), ElementsAre("lookup"));
  const auto file = client_->OpenToRead(found->inode);
  ASSERT_TRUE(file.ok());
  EXPECT_EQ(ReadAsCat(*file), "one\n");
  EXPECT_THAT(log_.Take(), UnorderedElementsAre("open", "read"));
}

TEST_F(RoundTripsTest, CatOfAGrowingFile_AsksOnceForItsLength) {
  Add("a", v1::OPEN, "one\n");
  Connect();
  const auto found = client_->Lookup(kRootInode, "a");
  ASSERT_TRUE(found.ok());
  EXPECT_THAT(log_.Take(), ElementsAre("lookup"));
  EXPECT_EQ(SizeOf(found->inode), 4u);  // the kernel asks for its mode
  EXPECT_THAT(log_.Take(), ElementsAre("length"));
  const auto file = client_->OpenToRead(found->inode);
  ASSERT_TRUE(file.ok());
  EXPECT_EQ(ReadAsCat(*file), "one\n");
  EXPECT_THAT(log_.Take(), UnorderedElementsAre("open", "read"));
}

TEST_F(RoundTripsTest, OpenToAppend_AsksOnlyForTheName) {
  Add("a", v1::OPEN, "one\n");
  Connect();
  const auto opens = [] { return true; };
  const auto found = client_->LookupToOpen(kRootInode, "a", opens);
  ASSERT_TRUE(found.ok());
  const auto known = client_->AllButSize(found->inode);  // the kernel asks for its mode
  ASSERT_TRUE(known);
  EXPECT_EQ(known->inode, found->inode);
  const auto file = client_->OpenInode(found->inode, /*already_registered=*/false);
  ASSERT_TRUE(file.ok());
  EXPECT_THAT(log_.Take(), ElementsAre("lookup"));
  EXPECT_EQ(SizeOf(found->inode), 4u);
  EXPECT_THAT(log_.Take(), ElementsAre("length"));
  EXPECT_FALSE(client_->AllButSize(found->inode)) << "its size is known";
}

// This matters because no reachable server may know the length.
TEST_F(RoundTripsTest, ChangeOfAGrowingFile_DoesNotAskForItsLength) {
  const InodeId inode = Add("a", v1::OPEN, "one\n");
  Connect();
  const auto changed = client_->SetAttributes(inode, {.mode = 0600});
  ASSERT_TRUE(changed.ok());
  EXPECT_TRUE(changed->growing);
  EXPECT_THAT(log_.Take(), ElementsAre("change"));
  const auto made = client_->MakeNode(kRootInode, "a", {.exclusive = false, .open = true});
  ASSERT_TRUE(made.ok());
  EXPECT_FALSE(made->created);
  EXPECT_TRUE(client_->OpenInode(made->status.inode, /*already_registered=*/true).ok());
  EXPECT_THAT(log_.Take(), ElementsAre("make"));
}

// Between a removal and its invalidation, the kernel's second lookup must not find the same inode
// again, or the program gets ESTALE.
TEST_F(RoundTripsTest, NameOfARemovedInode_IsLookedUpAgain) {
  const InodeId gone = Add("a", v1::OPEN, "one\n");
  const InodeId next = Add("b", v1::OPEN, "two\n");
  FakeCountedMaster& master = *master_;
  const v1::Entry first = master.entries["a"];
  Connect();
  const std::map<std::string, std::function<absl::Status()>> calls = {
      {"open", [&] { return client_->OpenInode(gone, false).status(); }},
      {"chmod", [&] { return client_->SetAttributes(gone, {.mode = 0600}).status(); }},
      {"getxattr", [&] { return client_->GetXattr(gone, "user.x").status(); }},
      {"create in it", [&] { return client_->MakeNode(gone, "b", {}).status(); }}};
  for (const auto& [name, call] : calls) {
    meta_cache_->OnLost();
    master.entries["a"] = first;
    ASSERT_TRUE(client_->Lookup(kRootInode, "a").ok());
    master.entries["a"] = master.entries["b"];
    EXPECT_TRUE(HasReason(call(), v1::NO_ENTRY)) << name;
    const auto found = client_->Lookup(kRootInode, "a");
    ASSERT_TRUE(found.ok());
    EXPECT_EQ(found->inode, next) << name;
  }
}

TEST_F(RoundTripsTest, ConcurrentAppend_IsReadWithoutALengthRequest) {
  const InodeId inode = Add("a", v1::OPEN, "one\n");
  Connect();
  ASSERT_TRUE(client_->Lookup(kRootInode, "a").ok());
  EXPECT_EQ(SizeOf(inode), 4u);
  const auto file = client_->OpenToRead(inode);
  ASSERT_TRUE(file.ok());
  EXPECT_EQ(ReadAsCat(*file), "one\n");
  log_.Take();
  std::shared_ptr<FrameLink::Owner> watcher;
  {
    absl::MutexLock lock(&chunks_.mutex);
    chunks_.content[inode.value()] += "two\n";
    watcher = chunks_.watcher.lock();
  }
  static_cast<ChunkStream&>(*watcher).NotifyGrowth(inode.value());
  while (log_.Take().empty()) std::this_thread::yield();  // until the client acknowledges
  EXPECT_EQ(SizeOf(inode), 8u);
  const auto bytes = (*file)->Read(FileOffset(4), 100);
  ASSERT_TRUE(bytes.ok());
  EXPECT_EQ(bytes->view(), "two\n");
  EXPECT_THAT(log_.Take(), ElementsAre("read"));
}

// An operator has discarded bytes that only lost servers had.
TEST_F(RoundTripsTest, BytesDiscarded_OpenFileHasItsNewSizeImmediately) {
  const InodeId inode = Add("a", v1::OPEN, "one\ntwo\n");
  FakeCountedMaster& master = *master_;
  Connect();
  const auto file = client_->OpenInode(inode, /*already_registered=*/false);
  EXPECT_EQ(SizeOf(inode), 8u);
  v1::Entry& entry = master.entries["a"];
  entry.mutable_tail()->set_epoch(2);
  {
    absl::MutexLock lock(&chunks_.mutex);
    chunks_.content[inode.value()] = "one\n";
  }
  meta_cache_->OnChanged({inode}, [] {});
  EXPECT_EQ(SizeOf(inode), 4u);

  entry.mutable_tail()->set_state(v1::PARKED);
  entry.mutable_tail()->set_length(2);
  meta_cache_->OnChanged({inode}, [] {});
  const auto found = client_->Lookup(kRootInode, "a");  // as the kernel does first
  ASSERT_TRUE(found.ok());
  EXPECT_TRUE(found->doubtful_size);
  EXPECT_EQ(SizeOf(inode), 2u);
}

TEST_F(RoundTripsTest, SizesOfAListing_AreRequestedTogether) {
  std::vector<InodeId> files;
  for (int i = 0; i < 300; ++i)
    files.push_back(Add("f" + std::to_string(1000 + i), v1::OPEN, std::string(i, 'x')));
  Connect();
  ASSERT_TRUE(client_->ReadDirectory(kRootInode, "", 1000, /*with_status=*/true).ok());
  EXPECT_THAT(log_.Take(), ElementsAre("list"));
  for (size_t i = 0; i < files.size(); ++i) EXPECT_EQ(SizeOf(files[i]), i);
  EXPECT_THAT(log_.Take(), ElementsAre("length", "length", "length"));  // one per primary
}

}  // namespace
}  // namespace appendfs
