#include "cli/admin/exports.h"

#include <array>
#include <limits>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs::cli {
namespace {

constexpr std::array<std::pair<v1::Rights, std::string_view>, 3> kRights = {{
    {v1::RIGHTS_READ, "read"},
    {v1::RIGHTS_APPEND, "append"},
    {v1::RIGHTS_WRITE, "write"},
}};

// Rejects the largest value, which chown(2) treats as "leave unchanged".
bool ParseOwnerId(std::string_view text, uint32_t* id) {
  return absl::SimpleAtoi(ToAbsl(text), id) && *id != std::numeric_limits<uint32_t>::max();
}

std::string OwnerText(const v1::Export::Owner& owner) {
  return StrCat(owner.uid(), ":", owner.gid());
}

}  // namespace

std::string_view RightsName(v1::Rights rights) {
  for (const auto& [known, name] : kRights)
    if (known == rights) return name;
  return "unknown";
}

absl::StatusOr<v1::Rights> ParseRights(std::string_view text) {
  for (const auto& [rights, known] : kRights)
    if (known == text) return rights;
  return MakeError(v1::INVALID,
                   StrCat(Quoted(text), " is not a valid access level: use read, append or write"));
}

absl::StatusOr<v1::Export::Owner> ParseOwner(std::string_view text) {
  const size_t colon = text.find(':');
  uint32_t uid = 0, gid = 0;
  if (colon == std::string_view::npos || !ParseOwnerId(text.substr(0, colon), &uid) ||
      !ParseOwnerId(text.substr(colon + 1), &gid))
    return MakeError(
        v1::INVALID,
        StrCat(Quoted(text), " is not a valid owner: use a numeric UID:GID such as 1001:1001 ",
               "('id' on the host shows them)"));
  v1::Export::Owner owner;
  owner.set_uid(uid);
  owner.set_gid(gid);
  return owner;
}

void AddExport(Json& object, v1::Role role, std::string_view path, const v1::Export& terms) {
  if (role != v1::ROLE_GUEST) return;
  AddBytes(object, "directory", path);
  object["rights"] = RightsName(terms.rights());
  object["owner"] = terms.has_owner() ? Json(OwnerText(terms.owner())) : Json();
  object["read_as"] = terms.has_read_as() ? Json(OwnerText(terms.read_as())) : Json();
}

GuestTable::GuestTable(const std::string& alignment, std::vector<std::string> header,
                       bool has_guests)
    : has_guests_(has_guests), table_(alignment + (has_guests ? "lll" : "")) {
  Add(std::move(header), {"DIRECTORY", "RIGHTS", "OWNER"});
}

void GuestTable::Add(std::vector<std::string> cells, const std::vector<std::string>& of_guest) {
  if (has_guests_) cells.insert(cells.end(), of_guest.begin(), of_guest.end());
  table_.Add(std::move(cells));
}

std::vector<std::string> GuestTable::ExportCells(v1::Role role, std::string_view path,
                                                 const v1::Export& terms) {
  if (role != v1::ROLE_GUEST) return {};
  const std::string as = terms.has_read_as() ? " as " + OwnerText(terms.read_as()) : "";
  return {PrintableName(path), StrCat(RightsName(terms.rights()), as),
          terms.has_owner() ? OwnerText(terms.owner()) : ""};
}

}  // namespace appendfs::cli
