#include "cli/admin/archive_verbs.h"

#include <CLI/CLI.hpp>
#include <chrono>

#include "cli/support/format.h"
#include "cli/support/run_command.h"
#include "common/escape.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// The leader first finishes the upload in progress, and retries each request to the bucket.
constexpr std::chrono::milliseconds kArchiveTimeout = std::chrono::minutes(10);

template <class Request>
absl::StatusOr<ExitCode> CallAndPrintArchive(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetArchiveResponse archive, master.Call(Request()));
  const v1::ArchiveStatus& status = archive.status();
  Json catalogues = Json::array();
  Table table("lrl");
  table.Add({"CATALOGUE", "SIZE", "KEY"});
  for (const v1::CatalogueInfo& one : archive.catalogues()) {
    catalogues.push_back(
        {{"made", IsoTime(one.made_ns())}, {"bytes", one.bytes()}, {"key", one.key()}});
    table.Add({LocalTime(one.made_ns()), HumanBytes(one.bytes()), one.key()});
  }
  if (output.json) {
    output.out << ToPrettyText(
                      {{"archive", ArchiveStatusToJson(status)}, {"catalogues", catalogues}})
               << "\n";
  } else if (!archive.has_status()) {
    output.out << "the cluster has no archive; see --archive in appendfs-master(8)\n";
  } else {
    output.out << DescribeArchive(status) << "\n";
    if (!status.problem().empty()) output.out << EscapeControls(status.problem()) << "\n";
    if (!archive.catalogues().empty()) output.out << table.Render();
  }
  return status.problem().empty() && !status.behind() ? ExitCode::kDone : ExitCode::kUnhealthy;
}

absl::StatusOr<ExitCode> CheckArchive(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::CheckArchiveResponse check,
      master.WithTimeoutOfAtLeast(kArchiveTimeout).Call(v1::CheckArchiveRequest()));
  Json tests = Json::array();
  std::string error;
  for (const v1::CheckArchiveResponse::Test& test : check.tests()) {
    error = test.error();
    tests.push_back({{"name", test.name()}, {"passed", error.empty()}, {"error", error}});
    if (!output.json)
      output.out << (error.empty() ? "ok      " : "FAILED  ") << test.name() << "\n";
  }
  if (output.json)
    output.out << ToPrettyText(
                      {{"location", check.location()}, {"tls", check.uses_tls()}, {"tests", tests}})
               << "\n";
  else if (error.empty())
    output.out << check.location() << " can store the metadata; file data is not archived\n"
               << (check.uses_tls() ? ""
                                    : "warning: with http://, all file names travel unencrypted\n");
  if (!error.empty()) return MakeError(v1::INPUT_OUTPUT, error);
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> TakeOverArchive(const MasterAdminClient& master, Output& output) {
  return CallAndPrintArchive<v1::TakeOverArchiveRequest>(
      master.WithTimeoutOfAtLeast(kArchiveTimeout), output);
}

}  // namespace

Json ArchiveStatusToJson(const v1::ArchiveStatus& status) {
  return {
      {"state", status.state().empty() ? "off" : status.state()},
      {"problem", status.problem()},
      {"location", status.location()},
      {"metadata_as_of", status.restorable_ns() ? Json(IsoTime(status.restorable_ns())) : Json()},
      {"behind", status.behind()},
      {"catalogues", status.catalogues()},
      {"catalogue_bytes", status.catalogue_bytes()}};
}

std::string DescribeArchive(const v1::ArchiveStatus& status) {
  const std::string state = StrCat(status.state(), status.behind() ? ", behind" : "");
  if (status.restorable_ns() == 0)
    return StrCat(state, "; this leader has not written a catalogue");
  return StrCat(state, "; metadata (no file data) as of ", LocalTime(status.restorable_ns()),
                " in ", status.location());
}

void AddArchiveVerbs(CLI::App& app, Context& context) {
  CLI::App* const archive = app.add_subcommand(
      "archive", "Manage the backups of the metadata in an S3 bucket; file data is not copied");
  archive->fallthrough();
  archive->require_subcommand(1);
  AddVerb(
      *archive, context, "status", "Show the state of the archive, and list its catalogues",
      [&context] { return RunAdminCommand(context, CallAndPrintArchive<v1::GetArchiveRequest>); });
  AddVerb(*archive, context, "check", "Test the leader's access to the bucket, and its behaviour",
          [&context] { return RunMutatingCommand(context, CheckArchive); });
  AddVerb(*archive, context, "take-over",
          "Make this cluster the only writer, if a restored or cloned copy uses the same bucket",
          [&context] { return RunMutatingCommand(context, TakeOverArchive); })
      ->add_flag("--local", context.local,
                 "Use the local socket of the master on this machine, which must be the leader");
  AddVerb(*archive, context, "forget",
          "End the warning after --archive was removed from the masters; deletes nothing",
          [&context] {
            return RunMutatingCommand(context, CallAndPrintArchive<v1::ForgetArchiveRequest>);
          });
}

}  // namespace appendfs::cli
