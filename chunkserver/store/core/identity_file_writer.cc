#include "chunkserver/store/core/identity_file_writer.h"

#include <algorithm>

#include "chunkserver/store/layout.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status IdentityFileWriter::Set(const StoreIdentity& identity) {
  IdentityFile file;
  {
    absl::MutexLock lock(&store_.mutex);
    const auto free = [this]() STORE_LOCKED { return !is_changing_; };
    store_.mutex.Await(absl::Condition(&free));
    file = store_.identity;
    const StoreIdentity known = file.identity;
    if (!known.cluster_uuid.empty() && known.cluster_uuid != identity.cluster_uuid)
      return MakeError(v1::WRONG_CLUSTER,
                       StrCat(store_.directory, " belongs to cluster ", known.cluster_uuid,
                              ", not ", identity.cluster_uuid));
    if (known.server && known.server != identity.server)
      return MakeError(v1::WRONG_SERVER, StrCat(store_.directory, " belongs to server ",
                                                known.server, ", not ", identity.server));
    if (known.server && !known.cluster_uuid.empty() && identity.generation <= known.generation &&
        identity.is_closed == known.is_closed)
      return absl::OkStatus();
    file.identity = identity;
    file.identity.generation = std::max(identity.generation, known.generation);
    is_changing_ = true;
  }
  absl::Status status = store_.CheckIsOurs();
  if (status.ok())
    status = ReplaceFile(store_.fs, layout::IdentityPath(store_.directory), EncodeIdentity(file));
  absl::MutexLock lock(&store_.mutex);
  is_changing_ = false;
  if (status.ok()) store_.identity = file;
  return status;
}

}  // namespace appendfs
