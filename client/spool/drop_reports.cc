#include "client/spool/drop_reports.h"

#include <glog/logging.h>

#include <sstream>
#include <utility>

#include "absl/strings/escaping.h"

namespace appendfs {
namespace {

constexpr char kDropReportsFile[] = "dropped";

}  // namespace

DropReports::DropReports(FileSystem& disk, const std::string& spool) : files_(spool, disk) {
  std::istringstream lines(files_.Read(kDropReportsFile).value_or(""));
  for (std::string line, bytes; std::getline(lines, line);) {
    v1::DroppedBacklog report;
    if (absl::Base64Unescape(line, &bytes) && report.ParseFromString(bytes))
      reports_.push_back(std::move(report));
    else
      LOG(ERROR) << files_.PathOf(kDropReportsFile) << " is damaged: a drop cannot be audited";
  }
}

void DropReports::Add(v1::DroppedBacklog report) {
  reports_.push_back(std::move(report));
  has_changed_ = true;
}

void DropReports::RemoveOldest() {
  reports_.pop_front();
  has_changed_ = true;
}

void DropReports::Save() {
  if (!has_changed_) return;
  std::string text;
  for (const v1::DroppedBacklog& report : reports_)
    text += absl::Base64Escape(report.SerializeAsString()) + "\n";
  has_changed_ = !files_.Write(kDropReportsFile, text).ok();
}

}  // namespace appendfs
