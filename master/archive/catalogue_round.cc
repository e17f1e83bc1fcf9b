#include "master/archive/catalogue_round.h"

#include <algorithm>
#include <memory>

#include "master/archive/catalogue_codec.h"
#include "master/state/format.h"

namespace appendfs {
namespace {

absl::StatusOr<Catalogue> CatalogueOf(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(tables));
  return Catalogue{.generation = masters.generation(), .index = id.applied_index};
}

}  // namespace

absl::StatusOr<CatalogueRound::Result> CatalogueRound::Run() const {
  PrefixOwner owner(bucket, cluster, log);
  Result result{.restorable_ns = clock.WallNanos()};
  std::vector<Catalogue>& catalogues = result.catalogues;
  APPENDFS_ASSIGN_OR_RETURN(Catalogue current, CatalogueOf(*log.snapshot()));
  APPENDFS_ASSIGN_OR_RETURN(catalogues, ListCatalogues(bucket, cluster));
  if (take_over || catalogues.empty() || catalogues.back().generation != current.generation ||
      catalogues.back().index != current.index) {
    APPENDFS_RETURN_IF_ERROR(owner.Renew(take_over));
    result.restorable_ns = clock.WallNanos();
    std::unique_ptr<KeyValueReader> tables = log.snapshot();
    APPENDFS_ASSIGN_OR_RETURN(current, CatalogueOf(*tables));
    APPENDFS_ASSIGN_OR_RETURN(const std::string bytes,
                              EncodeCatalogue(*tables, result.restorable_ns, is_cancelled));
    tables.reset();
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
  const std::vector<Catalogue> obsolete = ObsoleteCatalogues(catalogues, clock.WallNanos(), keep);
  APPENDFS_RETURN_IF_ERROR(owner.Verify().status());
  for (const Catalogue& old : obsolete) {
    APPENDFS_RETURN_IF_ERROR(bucket.Delete(old.key));
    std::erase_if(catalogues, [&old](const Catalogue& one) { return one.key == old.key; });
  }
  return result;
}

}  // namespace appendfs
