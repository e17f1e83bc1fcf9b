// `appendfs archive verify` and `appendfs archive accept-loss`.
#include <CLI/CLI.hpp>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "cli/admin/archive_verbs.h"
#include "cli/support/context.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/progress.h"
#include "cli/support/run_command.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// Each request is a line in the audit log, so a long check is polled less often.
constexpr Duration kMinVerifyPoll = std::chrono::milliseconds(200);
constexpr Duration kMaxVerifyPoll = std::chrono::seconds(5);
constexpr std::chrono::minutes kAcceptLossTimeout{10};

Json DamagedFileToJson(const v1::DamagedFile& file) {
  Json json{{"inode", file.inode()},
            {"state", absl::AsciiStrToLower(v1::DamagedFile::State_Name(file.state()))},
            {"damage", absl::AsciiStrToLower(v1::ArchiveObject::Damage_Name(file.damage()))},
            {"offset", file.offset()},
            {"bytes", file.bytes()}};
  if (!file.path().empty()) AddBytes(json, "path", file.path());
  return json;
}

std::string DescribeDamagedFile(const v1::DamagedFile& file) {
  return StrCat(file.path().empty() ? StrCat("inode ", file.inode(), " (removed)")
                                    : PrintableName(file.path()),
                ": ", file.summary());
}

// Prints a line every few seconds where Progress shows nothing.
class VerifyProgress {
 public:
  VerifyProgress(const Context& context, bool is_quiet) : context_(context), is_quiet_(is_quiet) {}

  void Update(const v1::VerifyArchiveResponse& state, Duration now) {
    constexpr Duration kLineInterval = std::chrono::seconds(10);
    if (is_quiet_) return;
    if (Progress::IsTerminal() && state.read_bytes() >= shown_bytes_ && state.bytes_to_read() > 0) {
      if (!bar_) bar_.emplace("reading back", state.bytes_to_read(), /*enabled=*/true);
      bar_->Advance(state.read_bytes() - std::exchange(shown_bytes_, state.read_bytes()));
      return;
    }
    if (!printed_at_) printed_at_ = now;
    if (now - *printed_at_ < kLineInterval) return;
    printed_at_ = now;
    context_.Warn(state.bytes_to_read() > 0 ? StrCat("read ", BytesToString(state.read_bytes()),
                                                     " of ", BytesToString(state.bytes_to_read()))
                  : state.catalogues() > 0
                      ? StrCat("read ", Counted(state.catalogues(), "catalogue"))
                      : "comparing the bucket's listing with the metadata");
  }

 private:
  const Context& context_;
  const bool is_quiet_;
  std::optional<Progress> bar_;
  uint64_t shown_bytes_ = 0;
  std::optional<Duration> printed_at_;
};

// Returns the result of the check, with all its files.
absl::StatusOr<v1::VerifyArchiveResponse> AwaitVerification(const MasterAdminClient& master,
                                                            double percent,
                                                            VerifyProgress progress) {
  const SystemClock clock;
  v1::VerifyArchiveRequest request;
  request.set_read_percent(percent);
  google::protobuf::RepeatedPtrField<v1::DamagedFile> files;
  const Duration began = clock.Monotonic();
  for (Duration answered = began;;) {
    request.set_first_file(static_cast<uint64_t>(files.size()));
    absl::StatusOr<v1::VerifyArchiveResponse> response = master.Call(request);
    const bool is_failover = request.has_ticket() && IsTransient(response.status()) &&
                             clock.Monotonic() - answered < master.options().timeout;
    if (!response.ok() && !is_failover) return response;
    if (response.ok()) {
      answered = clock.Monotonic();
      if (response->ticket().SerializeAsString() != request.ticket().SerializeAsString())
        files.Clear();
      *request.mutable_ticket() = response->ticket();
      files.MergeFrom(response->files());
      progress.Update(*response, answered);
    }
    if (!response.ok() || !response->done()) {
      std::this_thread::sleep_for(
          std::clamp((answered - began) / 10, kMinVerifyPoll, kMaxVerifyPoll));
    } else if (static_cast<uint64_t>(files.size()) >= response->file_count()) {
      response->mutable_files()->Swap(&files);
      return response;
    }
  }
}

void PrintVerification(const v1::VerifyArchiveResponse& check, double percent, Output& output) {
  for (const v1::DamagedFile& file : check.files()) output.out << DescribeDamagedFile(file) << "\n";
  for (const std::string& catalogue : check.damaged_catalogues())
    output.out << EscapeControls(catalogue) << "\n";
  output.out << "compared " << Counted(check.objects(), "object") << " of "
             << BytesToString(check.object_bytes()) << " with the listing, and read "
             << Counted(check.catalogues(), "catalogue") << " and "
             << (percent > 0 ? BytesToString(check.read_bytes()) : "none") << " of the file data: ";
  if (!check.files().empty() || !check.damaged_catalogues().empty())
    output.out << "damage in " << Counted(check.files().size(), "file") << " and "
               << Counted(check.damaged_catalogues().size(), "catalogue") << "\n";
  else
    output.out << (check.problem().empty() ? "no damage\n" : "the check is incomplete\n");
  output.out.flush();
}

absl::StatusOr<ExitCode> VerifyArchive(const MasterAdminClient& master, double percent,
                                       const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::VerifyArchiveResponse check,
      AwaitVerification(master, percent, VerifyProgress(context, output.json)));
  if (!output.json) PrintVerification(check, percent, output);
  // The round repairs what it can, and its catalogue names no object that was not checked or just
  // uploaded. The status then has its outcome.
  APPENDFS_ASSIGN_OR_RETURN(v1::GetArchiveResponse archive, master.Call(v1::GetArchiveRequest()));
  absl::Status synced;
  if (archive.status().state() != "read-only" && check.problem().empty()) {
    synced = AwaitSync(master, master.options().timeout, !output.json && Progress::IsTerminal())
                 .status();
    APPENDFS_ASSIGN_OR_RETURN(archive, master.Call(v1::GetArchiveRequest()));
  }
  const v1::ArchiveStatus& status = archive.status();
  // The leader of a drill reports this state only after its first round.
  const bool is_drill = status.state() == "read-only";
  if (is_drill) synced = absl::OkStatus();
  if (output.json) {
    Json files = Json::array();
    for (const v1::DamagedFile& file : check.files()) files.push_back(DamagedFileToJson(file));
    output.out << ToPrettyText(
                      {{"objects", check.objects()},
                       {"object_bytes", check.object_bytes()},
                       {"catalogues", check.catalogues()},
                       {"read_bytes", check.read_bytes()},
                       {"unread_chunks", check.unread_chunks()},
                       {"problem", check.problem()},
                       {"files", std::move(files)},
                       {"damaged_catalogues", std::vector(check.damaged_catalogues().begin(),
                                                          check.damaged_catalogues().end())},
                       {"archive", ArchiveStatusToJson(status)}})
               << "\n";
  } else if (!is_drill && check.problem().empty()) {
    output.out << DescribeArchive(status) << "\n" << DescribeArchiveProblems(status);
  } else {
    output.out << DescribeLifecycle(status);
  }
  if (!check.problem().empty()) return MakeError(v1::INPUT_OUTPUT, check.problem());
  if (!synced.ok() && status.problem().empty()) return synced;
  const bool has_damage = !check.damaged_catalogues().empty() ||
                          std::ranges::any_of(check.files(), [](const auto& file) {
                            return file.state() != v1::DamagedFile::ACCEPTED;
                          });
  return has_damage || !synced.ok() || !status.lifecycle_problem().empty() ? ExitCode::kUnhealthy
                                                                           : ExitCode::kDone;
}

absl::StatusOr<ExitCode> AcceptArchiveLoss(const MasterAdminClient& master, bool confirmed,
                                           Output& output) {
  v1::AcceptArchiveLossRequest request;
  request.set_confirmed(confirmed);
  APPENDFS_ASSIGN_OR_RETURN(const v1::AcceptArchiveLossResponse losses,
                            master.WithTimeoutOfAtLeast(kAcceptLossTimeout).Call(request));
  const bool has_losses = losses.file_count() > 0 || !losses.catalogues().empty();
  const std::string what = StrCat(Counted(losses.file_count(), "file"), " and ",
                                  Counted(losses.catalogues().size(), "catalogue"));
  if (output.json) {
    Json files = Json::array();
    for (const v1::DamagedFile& file : losses.files()) files.push_back(DamagedFileToJson(file));
    output.out << ToPrettyText({{"accepted", confirmed},
                                {"file_count", losses.file_count()},
                                {"files", std::move(files)},
                                {"catalogues", std::vector(losses.catalogues().begin(),
                                                           losses.catalogues().end())}})
               << "\n";
  } else {
    for (const v1::DamagedFile& file : losses.files())
      output.out << DescribeDamagedFile(file) << "\n";
    for (const std::string& key : losses.catalogues()) output.out << EscapeControls(key) << "\n";
    if (!has_losses)
      output.out << "no loss is known; 'appendfs archive verify' looks for damage\n";
    else if (confirmed)
      output.out << "accepted the damage in " << what << "\n";
  }
  if (confirmed || !has_losses) return ExitCode::kDone;
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat("nothing was changed: add --yes-lose-data to accept the damage in ", what,
             ". Old catalogues and objects, which may have other copies, are then deleted again"));
}

}  // namespace

void AddArchiveVerifyVerbs(CLI::App& archive, Context& context) {
  const auto percent = std::make_shared<double>(0);
  AddVerb(archive, context, "verify",
          "Check the bucket against the metadata, list the damaged files, and repair what can be",
          [&context, percent] {
            return RunMutatingCommand(context,
                                      [&](const MasterAdminClient& master, Output& output) {
                                        return VerifyArchive(master, *percent, context, output);
                                      });
          })
      ->add_option("--read", *percent,
                   "Also read this percentage of the file data back, from 0 to 100")
      ->type_name("PERCENT")
      ->transform([](std::string text) {
        if (text.ends_with('%')) text.pop_back();
        if (double value = 0; !absl::SimpleAtod(text, &value) || !(value >= 0 && value <= 100))
          throw CLI::ValidationError("expected a percentage from 0 to 100, such as 5 or 0.1");
        return text;
      });
  const auto confirmed = std::make_shared<bool>(false);
  AddVerb(archive, context, "accept-loss",
          "Give up the data and the catalogues that the bucket has lost",
          [&context, confirmed] {
            return RunMutatingCommand(context,
                                      [&](const MasterAdminClient& master, Output& output) {
                                        return AcceptArchiveLoss(master, *confirmed, output);
                                      });
          })
      ->add_flag("--yes-lose-data", *confirmed,
                 "Accept the losses; otherwise they are only listed");
}

}  // namespace appendfs::cli
