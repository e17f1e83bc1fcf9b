#include "fuse/state/spool_logger.h"

#include <cstdint>
#include <utility>

#include "client/append_types.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::fuse {

std::vector<SpoolLogger::Line> SpoolLogger::OnReport(const SpoolReport& now) {
  std::vector<Line> lines;
  const auto add_line = [&lines](bool is_warning, std::string text) {
    lines.push_back({is_warning, std::move(text)});
  };
  const auto changed = [](auto& known, const auto& value) {
    return std::exchange(known, value) != value;
  };
  const std::string spool = StrCat("spool ", now.directory);
  const uint64_t used = now.bytes + now.refused_bytes;
  const uint64_t usable = now.room_bytes != 0 ? now.room_bytes + now.refused_bytes
                                              : now.usable_bytes.value_or(now.limit_bytes);
  const double full = usable == 0 ? 0 : static_cast<double>(used) / static_cast<double>(usable);

  if (changed(unavailable_, now.unavailable) && !now.unavailable.empty())
    add_line(true,
             StrCat("the spool is unavailable, so writes wait for the cluster: ", now.unavailable));
  if (changed(used_, now.bytes > 0 && (used_ || now.oldest >= kBacklogAge))) {
    if (used_)
      add_line(true, StrCat(spool, " is in use: some appends are delayed or refused"));
    else if (now.refused_files > 0)
      add_line(true, StrCat(spool, " is empty, but the records in ", now.directory,
                            "/refused are not in their files"));
    else
      add_line(false, StrCat(spool, " is empty: all records have been delivered to their files"));
  }
  if (changed(nearly_full_, full >= (nearly_full_ ? kNotSoFull : kNearlyFull)) && nearly_full_)
    add_line(true, StrCat(spool, " is ", static_cast<int>(full * 100), " % full (",
                          BytesToString(used), "); writes to its largest logs will block or fail"));
  if (changed(error_, now.trouble) && !now.trouble.empty())
    add_line(true, StrCat(spool, ": ", now.trouble));
  if (changed(refused_records_, now.refused_records) && now.refused_records > 0)
    add_line(true, StrCat(spool, ": ", now.refused_records,
                          " records were permanently refused; they are saved in ", now.directory,
                          "/refused"));
  if (changed(perhaps_twice_, now.perhaps_twice) && now.perhaps_twice > 0)
    add_line(true, StrCat(spool, " was ended by an operator: ", now.perhaps_twice,
                          " records may be duplicated in their files"));
  return lines;
}

}  // namespace appendfs::fuse
