#include "master/sessions/client_list.h"

#include "master/tables/layout.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

absl::StatusOr<std::vector<ClientInfo>> ListClients(const KeyValueReader& tables,
                                                    const Sessions& sessions,
                                                    const OpenInodes& open_inodes) {
  std::vector<ClientInfo> clients;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kSessions, "", "", [&](std::string_view key, std::string_view value) {
        const auto client = layout::DecodeIdKey<ClientId>(key);
        v1::SessionRecord record;
        if (client && sessions.IsLive(*client) &&
            record.ParseFromArray(value.data(), static_cast<int>(value.size())))
          clients.push_back({*client, record.description(), record.opened_ns(),
                             sessions.IdleTime(*client), open_inodes.CountOpen(*client),
                             record.spool(), sessions.IdentityOf(*client), sessions.FillOf(*client),
                             sessions.VersionOf(*client)});
        return true;
      }));
  return clients;
}

}  // namespace appendfs
