#include "master/calls/name_audit.h"

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "common/str_cat.h"
#include "master/state/identity_table.h"
#include "master/state/paths.h"
#include "master/tables/meta_log.h"

namespace appendfs {
namespace {

// `names` are directories with a name in each.
std::optional<AuditEntry> AuditEntryOfNames(
    const LeaderContext& context, const Caller& caller, std::string act,
    std::initializer_list<std::pair<uint64_t, std::string_view>> names) {
  if (context.audit == nullptr || caller.identity == 0 || caller.is_guest) return std::nullopt;
  const std::unique_ptr<KeyValueReader> tables = context.log.Snapshot();
  const auto identity = FindIdentity(*tables, caller.identity).value_or(std::nullopt);
  if (identity && identity->role() != v1::ROLE_OPERATOR) return std::nullopt;
  AuditEntry entry{.identity = identity ? StrCat("operator ", identity->name())
                                        : StrCat("identity ", caller.identity),
                   .act = std::move(act)};
  for (const auto& [directory, name] : names)
    entry.target +=
        StrCat(entry.target.empty() ? "" : " -> ",
               PathOfDirectory(*tables, InodeId(directory)).value_or(StrCat("inode=", directory)),
               "/", name);
  return entry;
}

}  // namespace

std::optional<AuditEntry> AuditEntryFor(const LeaderContext& context, const Caller& caller,
                                        const v1::UnlinkRequest& request) {
  return AuditEntryOfNames(context, caller, "Files/Remove", {{request.parent(), request.name()}});
}

std::optional<AuditEntry> AuditEntryFor(const LeaderContext& context, const Caller& caller,
                                        const v1::RenameRequest& request) {
  return AuditEntryOfNames(
      context, caller, request.exchange() ? "Files/Exchange" : "Files/Rename",
      {{request.parent(), request.name()}, {request.new_parent(), request.new_name()}});
}

}  // namespace appendfs
