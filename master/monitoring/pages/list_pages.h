#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/web/html.h"
#include "master/sessions/client_list.h"
#include "proto/expiry.pb.h"
#include "proto/pressure.pb.h"
#include "proto/quota.pb.h"
#include "proto/rotation.pb.h"
#include "proto/settings.pb.h"
#include "proto/trash.pb.h"

namespace appendfs {

// Pages that each show one list. They are read-only, and name the command for making changes.
Html ClientsPage(std::vector<ClientInfo> clients, const v1::SpoolStatus& spools, uint64_t now_ns);
Html TopPage(const v1::Activity& activity);
Html QuotasPage(const v1::ListQuotasResponse& quotas);
Html RulesPage(const v1::ListRotationResponse& rotation, const v1::ListExpiryResponse& expiry);
Html TrashPage(const v1::ListTrashResponse& trash, uint64_t now_ns);
Html SettingsPage(const v1::ListSettingsResponse& settings);

}  // namespace appendfs
