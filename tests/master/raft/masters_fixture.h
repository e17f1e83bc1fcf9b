#pragma once

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "common/link/shared_port.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "master/raft/raft_member.h"
#include "master/raft/replicated_tables.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/storage/backup_file.h"
#include "master/storage/group_meta_log.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "proto/consensus.pb.h"
#include "tests/common/crash_copy.h"
#include "tests/common/temp_dir.h"
#include "tests/master/raft/faulty_log.h"

namespace appendfs {

// Replicated masters in one process, with the real Raft library, real disks, and real connections
// over loopback. A stopped master keeps its directory and its port.
class Masters : public testing::Test {
 protected:
  struct Master {
    uint64_t id = 0;
    std::string directory;
    std::unique_ptr<SnapshotSource> source;
    std::unique_ptr<IoThreads> threads = std::make_unique<IoThreads>("links", 2);
    std::shared_ptr<SharedPort> port;
    std::string address;
    DiskFaults faults;
    std::unique_ptr<ConsensusLog> log;
    std::unique_ptr<MemberTables> tables;

    absl::Mutex copy_mutex;  // shared by the masters that copy this one's tables
    absl::Mutex mutex;
    std::unique_ptr<RaftMember> member;  // changed only by the test thread, under both mutexes
    absl::Status failure ABSL_GUARDED_BY(mutex);
  };

  const TempDir dir_;
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  Duration compare_every_ = std::chrono::hours(1);  // applies to masters started later
  std::atomic<uint64_t> hangs_in_copy_ = 0;  // id of a master that hangs on snapshot requests
  std::atomic<bool> a_copy_hangs_ = false;

  ~Masters() override {
    for (auto& [id, master] : masters_) Stop(id);
    for (auto& [id, master] : masters_) master->threads->Stop();
  }

  // Reserves a directory and a port for master `id`, without starting it.
  Master& Reserve(uint64_t id) {
    Master& master = *(masters_[id] = std::make_unique<Master>());
    master.id = id;
    master.directory = dir_ / StrCat("master", id);
    master.source = std::make_unique<Source>(*this);
    auto port = SharedPort::Listen(
        *master.threads, "127.0.0.1:0",
        [this, &master](LinkKind kind, const std::shared_ptr<FrameLink>& link)
            -> std::shared_ptr<FrameLink::Owner> {
          EXPECT_EQ(kind, LinkKind::kConsensus);
          absl::MutexLock lock(&master.mutex);
          std::shared_ptr<FrameLink::Owner> owner;
          if (master.member) owner = master.member->Serve(link);
          if (owner == nullptr) return nullptr;
          return std::make_shared<Cable>(*this, master.id, std::move(owner));
        },
        [](int descriptor, bool) { close(descriptor); });
    CHECK(port.ok());
    master.port = *std::move(port);
    master.address = StrCat("127.0.0.1:", master.port->port());
    return master;
  }

  // Starts `count` masters as the initial voters of a new cluster.
  void Begin(uint64_t count) {
    v1::MasterList all;
    all.set_generation(1);
    all.set_next_member_id(count + 1);
    for (uint64_t id = 1; id <= count; ++id) {
      v1::MasterMember& member = *all.add_masters();
      member.set_member_id(id);
      member.set_address(Reserve(id).address);
      member.set_votes(true);
    }
    MakeTables(At(1).directory, all);
    for (uint64_t id = 2; id <= count; ++id)
      std::filesystem::copy(At(1).directory, At(id).directory,
                            std::filesystem::copy_options::recursive);
    for (uint64_t id = 1; id <= count; ++id) {
      MakeLog(id, all, kInitialLogPosition);
      Start(id);
    }
  }
  void MakeLog(uint64_t id, const v1::MasterList& masters, LogPosition start) {
    const absl::Status made =
        CreateConsensusLog(*files_, At(id).directory, {MemberId(id), "cluster", masters}, start);
    ASSERT_TRUE(made.ok()) << made;
  }

  void Start(uint64_t id) {
    Master& master = At(id);
    auto log = OpenConsensusLog(*files_, master.directory);
    ASSERT_TRUE(log.ok()) << log.status();
    master.log = std::make_unique<FaultyConsensusLog>(*std::move(log), master.faults);
    auto tables = MemberTables::Open(*files_, master.directory);
    ASSERT_TRUE(tables.ok()) << tables.status();
    master.tables = *std::move(tables);
    RaftMember::Options options;
    options.address = master.address;
    options.consistency_check_interval = compare_every_;
    options.on_failure = [&master](const absl::Status& failure) {
      absl::MutexLock lock(&master.mutex);
      master.failure = failure;
    };
    auto member = RaftMember::Start(*master.log, *master.tables, *master.source, *master.threads,
                                    std::move(options));
    ASSERT_TRUE(member.ok()) << member.status();
    absl::MutexLock no_copy(&master.copy_mutex);
    absl::MutexLock lock(&master.mutex);
    master.member = *std::move(member);
  }
  void Stop(uint64_t id) {
    Master& master = At(id);
    std::unique_ptr<RaftMember> gone;
    {
      absl::MutexLock no_copy(&master.copy_mutex);
      absl::MutexLock lock(&master.mutex);
      gone.swap(master.member);
    }
    gone.reset();
    master.tables.reset();
    master.log.reset();
  }
  // Stops a master as if it was killed while no write was in progress.
  void Crash(uint64_t id) {
    const std::string& directory = At(id).directory;
    const std::string left = StrCat(directory, "-left");
    CopyAsIfCrashed(directory, left);
    Stop(id);
    std::filesystem::remove_all(directory);
    std::filesystem::rename(left, directory);
  }

  Master& At(uint64_t id) { return *masters_.at(id); }
  RaftMember& MemberOf(uint64_t id) { return *At(id).member; }
  absl::Status FailureOf(uint64_t id) {
    absl::MutexLock lock(&At(id).mutex);
    return At(id).failure;
  }

  // Drops all messages to and from master `id`.
  void Unplug(uint64_t id) {
    absl::MutexLock lock(&mutex_);
    unplugged_.insert(id);
  }
  void Plug(uint64_t id) {
    absl::MutexLock lock(&mutex_);
    unplugged_.erase(id);
  }

  // Drops the messages to master `id` but not those from it, as if its address had changed.
  void BlockIncoming(uint64_t id) {
    absl::MutexLock lock(&mutex_);
    incoming_blocked_.insert(id);
  }

  template <class Condition>
  static testing::AssertionResult Eventually(Condition condition) {
    const SystemClock clock;
    for (const Duration end = clock.Monotonic() + std::chrono::seconds(20); clock.Monotonic() < end;
         absl::SleepFor(absl::Milliseconds(1)))
      if (condition()) return testing::AssertionSuccess();
    return testing::AssertionFailure() << "not within 20 s";
  }
  // Waits until a master other than `but` is the leader and has a lease, and returns its id.
  uint64_t Leader(uint64_t but = 0) {
    uint64_t leader = 0;
    EXPECT_TRUE(Eventually([&] {
      for (auto& [id, master] : masters_)
        if (id != but && master->member && master->member->leads() && master->member->Leads())
          leader = id;
      return leader != 0;
    }));
    return leader;
  }
  uint64_t Follower() {
    const uint64_t leader = Leader();
    for (auto& [id, master] : masters_)
      if (id != leader && master->member) return id;
    return 0;
  }

  std::shared_ptr<ReplicatedTables> TablesOf(uint64_t id) {
    return std::make_shared<ReplicatedTables>(MemberOf(id), *At(id).tables, MemberOf(id).leads());
  }
  absl::Status Put(uint64_t id, const std::string& key, const std::string& value) {
    const auto tables = TablesOf(id);
    Overlay changes(tables.get());
    changes.Put(Table::kMeta, key, value);
    return tables->Commit(changes);
  }
  std::string Get(uint64_t id, const std::string& key) {
    return At(id).tables->Get(Table::kMeta, key)->value_or("");
  }
  // Writes directly to one master's tables, bypassing Raft.
  void PutBypassingRaft(uint64_t id, const std::string& key, const std::string& value) {
    Overlay changes(At(id).tables.get());
    changes.Put(Table::kMeta, key, value);
    ASSERT_TRUE(At(id).tables->Commit(changes).ok());
  }
  bool Differs(uint64_t id) {
    const v1::ListMastersResponse list = MemberOf(Leader()).List();
    for (const v1::MasterState& master : list.masters())
      if (master.member().member_id() == id) return master.differs();
    return false;
  }
  bool AllHave(const std::string& key, const std::string& value) {
    for (auto& [id, master] : masters_)
      if (master->member && Get(id, key) != value) return false;
    return true;
  }

 private:
  // Creates the tables of a standalone master, and adds the list of masters.
  static void MakeTables(const std::string& directory, const v1::MasterList& masters) {
    const SystemClock clock;
    NamespaceStateMachine machine;
    auto opened = OpenRocksDbTables(directory);
    ASSERT_TRUE(opened.ok()) << opened.status();
    const std::shared_ptr<DurableTables> tables = *std::move(opened);
    ASSERT_TRUE(OpenMetaLog(tables, machine, clock).ok());
    Overlay changes(tables.get());
    changes.Put(Table::kMeta, layout::kMastersKey, masters.SerializeAsString());
    ASSERT_TRUE(tables->Commit(changes).ok());
  }

  // Transfers snapshots as real masters do, but without the network.
  class Source final : public SnapshotSource {
   public:
    explicit Source(Masters& masters) : masters_(masters) {}
    absl::Status CopyTo(MemberTables& tables, const std::string& address, uint64_t min_index,
                        std::unique_ptr<ReceivedSnapshot>& copy) override {
      for (auto& [id, master] : masters_.masters_) {
        if (master->address != address) continue;
        if (id == masters_.hangs_in_copy_) return Hang();
        absl::ReaderMutexLock running(&master->copy_mutex);
        if (!master->member || master->tables->position().index < min_index) continue;
        master->member->PinLogFrom(master->tables->position());
        APPENDFS_ASSIGN_OR_RETURN(copy, tables.BeginSnapshot(0));
        APPENDFS_RETURN_IF_ERROR(WriteBackup(
                                     *master->tables->Snapshot(), 1,
                                     [&](std::string_view piece) { return copy->Add(piece); },
                                     BackupUse::kSnapshot)
                                     .status());
        return copy->Finish();
      }
      return MakeError(v1::UNREACHABLE, "no such tables");
    }
    void CancelIfStalled(Duration) override { cancelled_ = true; }
    void Stop() override { cancelled_ = true; }

   private:
    absl::Status Hang() {
      cancelled_ = false;
      masters_.a_copy_hangs_ = true;
      EXPECT_TRUE(Eventually([&] { return cancelled_.load(); }));
      return MakeError(v1::INTERRUPTED, "cancelled");
    }

    Masters& masters_;
    std::atomic<bool> cancelled_ = false;
  };

  // Wraps an incoming connection, and breaks it if the test has partitioned the two masters.
  class Cable final : public FrameLink::Owner {
   public:
    Cable(Masters& masters, uint64_t to, std::shared_ptr<FrameLink::Owner> owner)
        : masters_(masters), to_(to), owner_(std::move(owner)) {}
    void OnBytes() override { owner_->OnBytes(); }
    absl::Status OnFrame(const FrameParser::Frame& frame) override {
      if (from_ == 0) from_ = ParseHeader<v1::ConsensusMessage>(frame)->hello().from();
      {
        absl::MutexLock lock(&masters_.mutex_);
        if (masters_.unplugged_.contains(from_) || masters_.unplugged_.contains(to_) ||
            masters_.incoming_blocked_.contains(to_))
          return MakeError(v1::UNREACHABLE, "unplugged");
      }
      return owner_->OnFrame(frame);
    }
    bool MayRead() override { return owner_->MayRead(); }
    void OnWritten() override { owner_->OnWritten(); }
    void OnClosed(const absl::Status& why) override { owner_->OnClosed(why); }

   private:
    Masters& masters_;
    const uint64_t to_;
    uint64_t from_ = 0;
    const std::shared_ptr<FrameLink::Owner> owner_;
  };

  std::map<uint64_t, std::unique_ptr<Master>> masters_;
  absl::Mutex mutex_;
  std::set<uint64_t> unplugged_ ABSL_GUARDED_BY(mutex_), incoming_blocked_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
