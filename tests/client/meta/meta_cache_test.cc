#include "client/meta/meta_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace appendfs {
namespace {

constexpr InodeId kDirectory(2), kOther(3), kFile(10), kNew(11);

v1::Entry EntryOf(InodeId inode, v1::FileType type = v1::REGULAR) {
  v1::Entry entry;
  entry.mutable_attributes()->set_inode(inode.value());
  entry.mutable_attributes()->set_type(type);
  return entry;
}

class MetaCacheTest : public ::testing::Test {
 protected:
  // Returns the cached result for a name: an inode number, "absent" or "unknown".
  std::string Find(InodeId directory, std::string_view name) {
    const std::optional<v1::Entry> entry = cache_.FindName(directory, name);
    if (!entry) return "unknown";
    return entry->has_attributes() ? std::to_string(entry->attributes().inode()) : "absent";
  }
  void Insert(std::string_view name, InodeId inode) {
    cache_.CacheName(cache_.CurrentVersion(), kDirectory, name, EntryOf(inode));
  }

  // Returns the AfterChange of the mutation at log `index`, by default the next one.
  v1::AfterChange After(uint64_t index = 0, const std::vector<v1::Entry>& entries = {}) {
    v1::AfterChange after;
    after.set_index(index != 0 ? index : ++last_index_);
    last_index_ = std::max(last_index_, after.index());
    for (const v1::Entry& entry : entries) *after.add_entries() = entry;
    return after;
  }
  v1::Entry EntryWithMode(InodeId inode, uint32_t mode) {
    v1::Entry entry = EntryOf(inode, v1::DIRECTORY);
    entry.mutable_attributes()->set_mode(mode);
    return entry;
  }
  uint32_t ModeOf(InodeId inode) {
    const std::optional<v1::Entry> entry = cache_.FindEntry(inode);
    return entry ? entry->attributes().mode() : 0;
  }
  void CreateAndRemoveManyFiles() {
    for (uint64_t number = 100; number < 5000; ++number) {
      const std::string name = std::to_string(number);
      cache_.OnCreated(cache_.CurrentVersion(), kDirectory, name, EntryOf(InodeId(number)),
                       After());
      cache_.OnRemoved(cache_.CurrentVersion(), kDirectory, name, InodeId(number), After());
    }
  }

  MetaCache cache_;
  uint64_t last_index_ = 0;
};

TEST_F(MetaCacheTest, Answer_IsCached) {
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  Insert("f", kFile);
  cache_.CacheNegativeEntry(cache_.CurrentVersion(), kDirectory, "g");
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_EQ(Find(kDirectory, "g"), "absent");
  EXPECT_TRUE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, RemovedNames_ArePruned_AndLiveOnesStay) {
  cache_.CachePage(cache_.CurrentVersion(), kDirectory, {}, /*whole=*/true);
  Insert("f", kFile);
  CreateAndRemoveManyFiles();
  EXPECT_LT(cache_.name_count(), 600u);
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_EQ(Find(kDirectory, "100"), "absent");
}

TEST_F(MetaCacheTest, NamesOfInvalidatedDirectory_ArePruned) {
  for (int number = 0; number < 5000; ++number) {
    Insert(std::to_string(number), kFile);
    cache_.OnLocalChange({kDirectory});
  }
  EXPECT_LT(cache_.name_count(), 600u);
}

TEST_F(MetaCacheTest, LateCreateResponse_AfterItsRemovalWasPruned_DoesNotReviveTheName) {
  Insert("f", kFile);
  const MetaCache::Version before = cache_.CurrentVersion();
  const v1::AfterChange created = After();
  cache_.OnRemoved(before, kDirectory, "late", kNew, After());
  CreateAndRemoveManyFiles();
  cache_.OnCreated(before, kDirectory, "late", EntryOf(kNew), created);
  EXPECT_FALSE(cache_.HasCurrentName(cache_.CurrentVersion(), kDirectory, "late", kNew));
}

TEST_F(MetaCacheTest, Change_DropsAttributesAndNames) {
  Insert("f", kFile);
  cache_.OnLocalChange({kFile});
  EXPECT_FALSE(cache_.FindEntry(kFile));
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  Insert("f", kFile);
  cache_.OnLocalChange({kDirectory});
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  EXPECT_TRUE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, AnswerOvertakenByAChange_IsNotCached) {
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.OnLocalChange({kDirectory});
  cache_.CacheName(before, kDirectory, "f", EntryOf(kFile));
  cache_.CacheNegativeEntry(before, kDirectory, "g");
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  EXPECT_EQ(Find(kDirectory, "g"), "unknown");
  cache_.CacheEntry(before, EntryOf(kFile));
  EXPECT_TRUE(cache_.FindEntry(kFile));  // a different inode changed
}

// The master sends such an invalidation when this client has too many leases and it revokes the
// oldest.
TEST_F(MetaCacheTest, BulkInvalidation_UnrelatedResponsesInFlightAreCached) {
  constexpr uint64_t kFirst = 1000;
  std::vector<InodeId> many;
  for (uint64_t i = 0; i < 40'000; ++i) many.emplace_back(kFirst + i);
  cache_.CacheEntry(cache_.CurrentVersion(), EntryOf(many[7]));
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.OnLocalChange(many);
  EXPECT_FALSE(cache_.FindEntry(many[7]));
  cache_.CacheName(before, kDirectory, "f", EntryOf(kFile));
  cache_.CacheName(before, kDirectory, "old", EntryOf(many[8]));
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_TRUE(cache_.HasCurrentName(before, kDirectory, "f", kFile));
  EXPECT_TRUE(cache_.HasCurrentEntry(before, kFile));
  EXPECT_EQ(Find(kDirectory, "old"), "unknown");
  cache_.CacheName(cache_.CurrentVersion(), kDirectory, "old", EntryOf(many[8]));
  EXPECT_EQ(Find(kDirectory, "old"), "1008");
}

TEST_F(MetaCacheTest, ManyBulkInvalidations_OldResponsesAreNotCached) {
  const std::vector<InodeId> others(MetaCache::kFew + 1, kOther);
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.OnLocalChange(others);
  const MetaCache::Version later = cache_.CurrentVersion();
  for (size_t i = 0; i < MetaCache::kMaxBulkInvalidations; ++i) cache_.OnLocalChange(others);
  cache_.CacheEntry(before, EntryOf(kFile));
  EXPECT_FALSE(cache_.FindEntry(kFile));
  cache_.CacheEntry(later, EntryOf(kOther));
  EXPECT_FALSE(cache_.FindEntry(kOther));
  cache_.CacheEntry(later, EntryOf(kFile));
  EXPECT_TRUE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, AnswerWithoutALease_IsNotCached) {
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.OnRefused();
  cache_.CacheEntry(before, EntryOf(kFile));
  EXPECT_FALSE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, LostConnection_LeavesNothing) {
  Insert("f", kFile);
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.OnLost();
  cache_.CacheEntry(before, EntryOf(kFile));
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  EXPECT_FALSE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, GrowingFile_IsCached_ButNotCurrent) {
  const MetaCache::Version before = cache_.CurrentVersion();
  v1::Entry growing = EntryOf(kFile);
  growing.mutable_tail()->set_state(v1::OPEN);
  cache_.CacheName(before, kDirectory, "f", growing);
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_EQ(cache_.FindEntry(kFile)->tail().state(), v1::OPEN);
  EXPECT_FALSE(cache_.HasCurrentEntry(before, kFile));
  growing.mutable_tail()->set_state(v1::PARKED);
  cache_.CacheName(before, kDirectory, "f", growing);
  EXPECT_TRUE(cache_.HasCurrentEntry(before, kFile));
}

TEST_F(MetaCacheTest, NewDirectory_IsKnownToBeEmpty) {
  cache_.OnCreated(cache_.CurrentVersion(), kOther, "d", EntryOf(kDirectory, v1::DIRECTORY),
                   After());
  EXPECT_EQ(Find(kDirectory, "f"), "absent");
  EXPECT_EQ(Find(kOther, "d"), "unknown");  // the parent was not cached
  cache_.OnCreated(cache_.CurrentVersion(), kDirectory, "f", EntryOf(kFile), After());
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_EQ(Find(kDirectory, "g"), "absent");
  EXPECT_FALSE(cache_.FindEntry(kDirectory));  // its times have changed
}

TEST_F(MetaCacheTest, ConcurrentLocalChangesOfOneDirectory_ApplyInLogOrder) {
  cache_.OnCreated(cache_.CurrentVersion(), kOther, "d", EntryOf(kDirectory, v1::DIRECTORY),
                   After());
  const MetaCache::Version first = cache_.CurrentVersion(), second = cache_.CurrentVersion(),
                           third = cache_.CurrentVersion();
  cache_.OnRemoved(third, kDirectory, "f", kFile, After(13, {EntryWithMode(kDirectory, 3)}));
  cache_.OnCreated(first, kDirectory, "f", EntryOf(kFile),
                   After(11, {EntryWithMode(kDirectory, 1)}));
  cache_.OnCreated(second, kDirectory, "g", EntryOf(kNew),
                   After(12, {EntryWithMode(kDirectory, 2)}));
  EXPECT_EQ(Find(kDirectory, "f"), "absent");
  EXPECT_EQ(Find(kDirectory, "g"), "11");
  EXPECT_EQ(ModeOf(kDirectory), 3u);
}

TEST_F(MetaCacheTest, LocalChange_UpdatesItsDirectorysEntry) {
  cache_.CacheEntry(cache_.CurrentVersion(), EntryWithMode(kDirectory, 1));
  Insert("f", kFile);
  cache_.OnRemoved(cache_.CurrentVersion(), kDirectory, "f", kFile,
                   After(5, {EntryWithMode(kDirectory, 2)}));
  EXPECT_EQ(ModeOf(kDirectory), 2u);
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.CacheEntry(cache_.CurrentVersion(), EntryWithMode(kDirectory, 4));  // perhaps newer
  cache_.OnCreated(before, kDirectory, "f", EntryOf(kFile),
                   After(6, {EntryWithMode(kDirectory, 3)}));
  EXPECT_FALSE(cache_.FindEntry(kDirectory));
}

TEST_F(MetaCacheTest, LocalChangeOfAnInodeLeasedLater_DropsIt) {
  const MetaCache::Version before = cache_.CurrentVersion();
  cache_.CacheEntry(cache_.CurrentVersion(), EntryWithMode(kDirectory, 1));
  cache_.OnCreated(before, kDirectory, "f", EntryOf(kFile),
                   After(5, {EntryWithMode(kDirectory, 2)}));
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
  EXPECT_FALSE(cache_.FindEntry(kDirectory));
}

TEST_F(MetaCacheTest, RetriedLocalChange_DropsTheDirectory) {
  Insert("f", kFile);
  cache_.OnRemoved(cache_.CurrentVersion(), kDirectory, "f", kFile, {});
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
}

// The master reports the first chunk only in its response to the create.
TEST_F(MetaCacheTest, FileMadeWithItsFirstChunk_IsKnownToGrow) {
  const MetaCache::Version making = cache_.CurrentVersion(), looking = cache_.CurrentVersion();
  v1::Entry growing = EntryOf(kNew);
  growing.mutable_tail()->set_state(v1::OPEN);
  cache_.OnCreated(making, kDirectory, "new", growing, After());
  cache_.CacheEntry(looking, EntryOf(kNew));  // read before the create, cached after it
  ASSERT_TRUE(cache_.FindEntry(kNew));
  EXPECT_TRUE(cache_.FindEntry(kNew)->has_tail());
}

TEST_F(MetaCacheTest, LookupInFlightDuringALocalChange_IsNotCached) {
  const MetaCache::Version lookup = cache_.CurrentVersion();
  cache_.OnCreated(cache_.CurrentVersion(), kDirectory, "f", EntryOf(kFile), After());
  cache_.CacheNegativeEntry(lookup, kDirectory, "f");
  EXPECT_NE(Find(kDirectory, "f"), "absent");
}

TEST_F(MetaCacheTest, DelayedLocalChange_DoesNotHideANewerRead) {
  const MetaCache::Version removal = cache_.CurrentVersion();
  Insert("f", kNew);  // another client has recreated it
  cache_.OnRemoved(removal, kDirectory, "f", kFile, After());
  EXPECT_NE(Find(kDirectory, "f"), "absent");
}

TEST_F(MetaCacheTest, Removed_IsAbsent) {
  Insert("f", kFile);
  cache_.OnRemoved(cache_.CurrentVersion(), kDirectory, "f", kFile, After());
  EXPECT_EQ(Find(kDirectory, "f"), "absent");
  EXPECT_FALSE(cache_.FindEntry(kFile));
}

TEST_F(MetaCacheTest, Renamed_NamesChange_AttributesAreDroppedUnlessReturned) {
  Insert("f", kFile);
  Insert("g", kNew);
  cache_.OnRenamed(cache_.CurrentVersion(), kDirectory, "f", kDirectory, "g", kFile, kNew, false,
                   After());
  EXPECT_EQ(Find(kDirectory, "f"), "absent");
  EXPECT_EQ(Find(kDirectory, "g"), "unknown");
  cache_.CacheEntry(cache_.CurrentVersion(), EntryOf(kFile));
  EXPECT_EQ(Find(kDirectory, "g"), "10");
  cache_.OnRenamed(cache_.CurrentVersion(), kDirectory, "g", kDirectory, "f", kFile, InodeId(),
                   false, After(9, {EntryOf(kFile)}));
  EXPECT_EQ(Find(kDirectory, "f"), "10");
}

TEST_F(MetaCacheTest, Exchanged_BothNamesChange) {
  Insert("f", kFile);
  Insert("g", kNew);
  cache_.OnRenamed(cache_.CurrentVersion(), kDirectory, "f", kDirectory, "g", kFile, kNew, true,
                   After());
  cache_.CacheEntry(cache_.CurrentVersion(), EntryOf(kFile));
  cache_.CacheEntry(cache_.CurrentVersion(), EntryOf(kNew));
  EXPECT_EQ(Find(kDirectory, "f"), "11");
  EXPECT_EQ(Find(kDirectory, "g"), "10");
}

TEST_F(MetaCacheTest, RenamedOntoItsOtherName_BothStay) {
  Insert("f", kFile);
  Insert("g", kFile);
  cache_.OnRenamed(cache_.CurrentVersion(), kDirectory, "f", kDirectory, "g", kFile, kFile, false,
                   After());
  EXPECT_EQ(Find(kDirectory, "f"), "unknown");
}

TEST_F(MetaCacheTest, WholePage_KnowsWhatIsNotThere) {
  v1::ReadDirectoryResponse page;
  v1::DirectoryEntry& listed = *page.add_entries();
  listed.set_name("f");
  listed.set_inode(kFile.value());
  *listed.mutable_entry() = EntryOf(kFile);
  cache_.CachePage(cache_.CurrentVersion(), kDirectory, page, /*whole=*/false);
  EXPECT_EQ(Find(kDirectory, "f"), "10");
  EXPECT_EQ(Find(kDirectory, "g"), "unknown");
  cache_.CachePage(cache_.CurrentVersion(), kDirectory, page, /*whole=*/true);
  EXPECT_EQ(Find(kDirectory, "g"), "absent");
}

TEST_F(MetaCacheTest, TooMuch_StartsOver) {
  cache_.OnCreated(cache_.CurrentVersion(), kOther, "d", EntryOf(kDirectory, v1::DIRECTORY),
                   After());
  for (size_t i = 0; i <= MetaCache::kMaxNames; ++i)
    cache_.CacheNegativeEntry(cache_.CurrentVersion(), kDirectory, std::to_string(i));
  EXPECT_EQ(Find(kDirectory, "0"), "unknown");
}

TEST_F(MetaCacheTest, MoreNamesThanFit_LeastRecentlyUsedAreEvicted) {
  v1::ReadDirectoryResponse page;
  for (const char* name : {"a", "used"}) {
    v1::DirectoryEntry& listed = *page.add_entries();
    listed.set_name(name);
    listed.set_inode(kFile.value());
    *listed.mutable_entry() = EntryOf(kFile);
  }
  cache_.CachePage(cache_.CurrentVersion(), kOther, page, /*whole=*/true);
  EXPECT_EQ(Find(kOther, "b"), "absent");
  constexpr uint64_t kMany = MetaCache::kMaxNames + 1000;
  for (uint64_t i = 0; i < kMany; ++i) {
    Insert("f" + std::to_string(i), InodeId(100 + i));
    if (i % 1000 == 0) {
      EXPECT_EQ(Find(kOther, "used"), "10");
    }
  }
  EXPECT_EQ(Find(kOther, "used"), "10");
  for (const char* gone : {"a", "b"}) EXPECT_EQ(Find(kOther, gone), "unknown");
  EXPECT_EQ(Find(kDirectory, "f0"), "unknown");
  const uint64_t half = kMany - MetaCache::kMaxNames / 2;
  for (uint64_t i = half; i < kMany; i += 777)
    EXPECT_EQ(Find(kDirectory, "f" + std::to_string(i)), std::to_string(100 + i));
}

}  // namespace
}  // namespace appendfs
