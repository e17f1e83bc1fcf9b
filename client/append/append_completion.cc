#include "client/append/append_completion.h"

#include <utility>

#include "client/append_errors.h"
#include "common/str_cat.h"

namespace appendfs {

void AppendCompletion::Run() && {
  for (Record& record : records) {
    if (outcome.ok())
      std::move(record.done)(*outcome + record.start);
    else
      std::move(record.done)(outcome.status());
  }
  for (FlushCallback& flushed : flushes) std::move(flushed)();
}

AppendCompletion CompleteInDoubt(AppendCompletion::Record& record, const absl::Status& why) {
  AppendCompletion answer;
  answer.outcome =
      InDoubtError(StrCat(why.message(), " before the append was answered"), absl::OkStatus());
  answer.records.push_back({record.start, std::move(record.done), record.id});
  record.done = [](const absl::StatusOr<FileOffset>&) {};
  record.call_deadline = Duration::max();
  return answer;
}

}  // namespace appendfs
