#pragma once

#include <string_view>

#include "master/chunks/chunk_manager.h"
#include "master/tables/meta_log.h"
#include "proto/quota.pb.h"

namespace appendfs {

// Like ListQuotas, but also fills in the bytes of open chunks, which are not charged yet. Blocks
// like ChunkManager::InspectChunks.
absl::StatusOr<v1::ListQuotasResponse> ListQuotasWithGrowth(const MetaLog& log,
                                                            ChunkManager& chunks,
                                                            std::string_view path);

}  // namespace appendfs
