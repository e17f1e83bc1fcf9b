#include "master/archive/catalogue_round.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "master/archive/archive_keys.h"
#include "master/archive/catalogue_codec.h"
#include "master/archive/name_list.h"
#include "master/state/format.h"
#include "master/state/last_restore.h"
#include "master/storage/check_tables.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::StatusOr<Catalogue> CatalogueOf(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(tables));
  return Catalogue{.generation = masters.generation(), .index = id.applied_index};
}

// Gives the newest catalogue its name list, and deletes the lists of deleted catalogues.
absl::Status UpdateNameLists(const CatalogueRound& round, PrefixOwner& owner,
                             const CatalogueRound::Result& result) {
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> keys, ListNames(round.bucket, round.cluster));
  APPENDFS_RETURN_IF_ERROR(owner.Verify().status());
  const std::string newest = NamesKey(round.cluster, result.catalogues.back());
  if (std::ranges::count(keys, newest) == 0) {
    const auto write = [&](const ByteSink& sink) { return WriteNameList(*result.tables, sink); };
    APPENDFS_ASSIGN_OR_RETURN(const std::string names, CompressToFrame(write, round.is_cancelled));
    APPENDFS_RETURN_IF_ERROR(round.bucket.Put(newest, names));
  }
  std::set<std::string> needed;
  for (const Catalogue& catalogue : result.catalogues)
    needed.insert(NamesKey(round.cluster, catalogue));
  for (const std::string& key : keys)
    if (!needed.contains(key)) APPENDFS_RETURN_IF_ERROR(round.bucket.Delete(key));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CatalogueRound::Result> CatalogueRound::Run() const {
  PrefixOwner owner(bucket, cluster, log);
  Result result{.restorable_ns = clock.WallNanos()};
  std::vector<Catalogue>& catalogues = result.catalogues;
  std::shared_ptr<const KeyValueReader>& tables = result.tables = log.snapshot();
  APPENDFS_ASSIGN_OR_RETURN(Catalogue current, CatalogueOf(*tables));
  APPENDFS_ASSIGN_OR_RETURN(catalogues, ListCatalogues(bucket, cluster));
  bool must_write = take_over || catalogues.empty() ||
                    catalogues.back().generation != current.generation ||
                    catalogues.back().index != current.index;
  if (on_listed && !on_listed(catalogues)) must_write = true;
  if (!must_write && has_work) {
    APPENDFS_ASSIGN_OR_RETURN(must_write, has_work(*tables));
  }
  if (must_write) {
    APPENDFS_RETURN_IF_ERROR(owner.Renew(take_over, clock.WallNanos()));
    result.restorable_ns = clock.WallNanos();
    tables = log.snapshot();
    if (prepare) {
      APPENDFS_ASSIGN_OR_RETURN(tables, prepare());
    }
    APPENDFS_ASSIGN_OR_RETURN(current, CatalogueOf(*tables));
    const Duration began = clock.Monotonic();
    APPENDFS_RETURN_IF_ERROR(CheckRestorable(*tables, [this] {
      return is_cancelled && is_cancelled()
                 ? MakeError(v1::INTERRUPTED, "the catalogue was cancelled")
                 : absl::OkStatus();
    }));
    APPENDFS_ASSIGN_OR_RETURN(const std::string bytes,
                              EncodeCatalogue(*tables, result.restorable_ns, is_cancelled));
    result.encoding_time = clock.Monotonic() - began;
    // The new catalogue must sort last, even if the previous leader's clock was ahead.
    current.made_ns =
        std::max(result.restorable_ns, catalogues.empty() ? 0 : catalogues.back().made_ns + 1);
    current.key = NewCatalogueKey(cluster, current);
    current.bytes = bytes.size();
    APPENDFS_RETURN_IF_ERROR(owner.Verify().status());
    APPENDFS_RETURN_IF_ERROR(bucket.Put(current.key, bytes));
    catalogues.push_back(current);
  }

  // Only a catalogue whose successor an earlier round has listed can be obsolete. A restore writes
  // its mark before it chooses a catalogue, so it stops every deletion that is chosen after that.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_doubt, IsBucketInDoubt(*log.snapshot()));
  const std::vector<Catalogue> obsolete =
      is_in_doubt ? std::vector<Catalogue>()
                  : ObsoleteCatalogues(catalogues, clock.WallNanos(), keep);
  APPENDFS_RETURN_IF_ERROR(owner.Verify().status());
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t held_before_ns, HeldBeforeNs(*tables));
  for (const Catalogue& old : obsolete) {
    // --extract finds the orphaned objects of a restore only through these.
    if (held_before_ns != 0 && old.made_ns <= held_before_ns) continue;
    APPENDFS_RETURN_IF_ERROR(bucket.Delete(old.key));
    std::erase_if(catalogues, [&old](const Catalogue& one) { return one.key == old.key; });
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(*tables));
  if (has_data) APPENDFS_RETURN_IF_ERROR(UpdateNameLists(*this, owner, result));
  return result;
}

}  // namespace appendfs
