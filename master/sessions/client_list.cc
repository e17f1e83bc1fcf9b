#include "master/sessions/client_list.h"

#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/meta_log.pb.h"

namespace appendfs {
namespace {

ClientInfo ToClientInfo(ClientId client, const v1::SessionRecord& record, const Sessions& sessions,
                        const OpenInodes& open_inodes) {
  return {.client = client,
          .description = record.description(),
          .opened_ns = record.opened_ns(),
          .idle_time = sessions.IdleTime(client),
          .open_files = open_inodes.CountOpen(client),
          .is_spool = record.spool(),
          .identity = sessions.IdentityOf(client),
          .spool = sessions.DeliveryOf(client),
          .version = sessions.VersionOf(client)};
}

}  // namespace

absl::StatusOr<std::vector<ClientInfo>> ListClients(const KeyValueReader& tables,
                                                    const Sessions& sessions,
                                                    const OpenInodes& open_inodes, ClientId after,
                                                    size_t limit) {
  std::vector<ClientInfo> clients;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kSessions, "", layout::IdKey(after),
                  [&](std::string_view key, std::string_view value) {
                    const auto client = layout::DecodeIdKey<ClientId>(key);
                    v1::SessionRecord record;
                    if (client && *client != after && sessions.IsLive(*client) &&
                        record.ParseFromArray(value.data(), static_cast<int>(value.size())))
                      clients.push_back(ToClientInfo(*client, record, sessions, open_inodes));
                    return clients.size() < limit;
                  }));
  return clients;
}

absl::StatusOr<std::vector<ClientInfo>> FindClients(const KeyValueReader& tables,
                                                    const Sessions& sessions,
                                                    const OpenInodes& open_inodes,
                                                    const std::vector<ClientId>& ids) {
  std::vector<ClientInfo> clients;
  for (const ClientId client : ids) {
    APPENDFS_ASSIGN_OR_RETURN(
        const auto record,
        GetRecord<v1::SessionRecord>(tables, Table::kSessions, layout::IdKey(client)));
    if (record && sessions.IsLive(client))
      clients.push_back(ToClientInfo(client, *record, sessions, open_inodes));
  }
  return clients;
}

}  // namespace appendfs
