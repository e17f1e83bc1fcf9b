#pragma once

#include <vector>

#include "cli/files/selected_log.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

struct PlanOptions {
  bool with_times = false;  // the reader needs them even without a time range
  bool as_text = false;     // it reads all lines instead of searching
  bool merges = false;      // it reads all logs at once
};

// Makes OpenSelectedFile search the files of `logs` in batches, for a reader that takes the logs in
// this order. It sends no request.
void PlanFiles(Client& client, const FileSearch& search, PlanOptions options,
               std::vector<SelectedLog>& logs);

}  // namespace appendfs::cli
