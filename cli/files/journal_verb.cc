// `appendfs copy-journal`, which appendfs-journal@.service runs.

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <utility>

#include "cli/files/cursor_file.h"
#include "cli/files/journal_export.h"
#include "cli/files/verbs.h"
#include "cli/support/local_io.h"
#include "cli/support/stop_signals.h"
#include "common/os/mount_table.h"
#include "common/os/systemd.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

// Saving the cursor syncs the log and the cursor file. A crash repeats the messages since the last
// save.
constexpr std::chrono::milliseconds kJournalSaveInterval{1000};
constexpr size_t kJournalReadBytes = 64 << 10;  // what a pipe holds

struct JournalArguments {
  std::string log, cursor_file;
};

// The journal has the logins of all users, so only the owner may read its copy.
absl::StatusOr<UniqueFd> OpenJournalCopy(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> mounts, ReadMountTable());
  const std::string absolute = std::filesystem::absolute(path).lexically_normal();
  if (std::ranges::none_of(
          mounts, [&](const MountEntry& mount) { return IsAtOrBelow(absolute, mount.mountpoint); }))
    return MakeError(v1::NO_ENTRY,
                     StrCat(Quoted(path), " is not on an AppendFS mount; see 'appendfs mounts'"));
  UniqueFd log(open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  struct stat status {};
  if (log.get() < 0 || fstat(log.get(), &status) != 0) return ErrnoError("open", path, errno);
  if ((status.st_mode & 077) != 0 && fchmod(log.get(), 0600) != 0)
    return ErrnoError("change the mode of", path, errno);
  return log;
}

// The cursor becomes part of a shell command. Its last field is x.
absl::Status CheckJournalCursor(std::string_view cursor) {
  if (cursor.contains(";x=") && cursor.find_first_not_of("0123456789abcdefimstx=;") == cursor.npos)
    return absl::OkStatus();
  return MakeError(v1::INVALID, "not a cursor of the journal");
}

absl::Status CopyJournal(const JournalArguments& arguments, const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(CursorFile cursors,
                            CursorFile::Open(arguments.cursor_file, CheckJournalCursor));
  const std::string& saved = cursors.cursor();
  APPENDFS_ASSIGN_OR_RETURN(const UniqueFd log, OpenJournalCopy(arguments.log));
  // --after-cursor would skip another message if the journal has dropped that of the cursor.
  // --follow leaves out the end of the previous boot, in systemd 252 even with --boot=all. Only
  // --merge prevents that, but it adds the journals of other machines.
  const std::string command = StrCat(
      "exec journalctl --quiet --follow --no-tail --all --output=export --output-fields=",
      kJournalFields,
      saved.empty() ? " --boot"
                    : StrCat(" --cursor='", saved, "' --merge _MACHINE_ID=$(cat /etc/machine-id)"));
  CatchStopSignals();
  const std::unique_ptr<FILE, int (*)(FILE*)> journal(popen(command.c_str(), "re"), pclose);
  if (!journal) return ErrnoError("run", "journalctl", errno);
  NotifySystemd("READY=1");

  std::string unparsed, copied = saved;
  bool is_resuming = !saved.empty();
  auto save_at = std::chrono::steady_clock::now();
  for (bool has_ended = false, is_stopped = false; !is_stopped;) {
    pollfd input{.fd = fileno(journal.get()), .events = POLLIN};
    if (poll(&input, 1, kJournalSaveInterval.count()) > 0) {
      APPENDFS_ASSIGN_OR_RETURN(const std::string bytes,
                                ReadSome(input.fd, kJournalReadBytes, "the output of journalctl"));
      has_ended = bytes.empty();
      unparsed += bytes;
    }
    std::string_view rest = unparsed;
    std::string text;
    while (std::optional<JournalMessage> message = TakeJournalMessage(rest)) {
      if (std::exchange(is_resuming, false)) {
        if (message->cursor == saved) continue;
        context.Warn("the journal has dropped the last copied message, and perhaps later ones");
      }
      text += message->text;
      copied = std::move(message->cursor);
    }
    unparsed.erase(0, unparsed.size() - rest.size());
    APPENDFS_RETURN_IF_ERROR(WriteAll(log.get(), text, arguments.log));

    is_stopped = AwaitStopSignal(0);
    const auto now = std::chrono::steady_clock::now();
    if (copied != saved && (now >= save_at || is_stopped || has_ended)) {
      if (fsync(log.get()) != 0) return ErrnoError("sync", arguments.log, errno);
      APPENDFS_RETURN_IF_ERROR(cursors.Save(copied));
      save_at = now + kJournalSaveInterval;
    }
    if (has_ended && !is_stopped) return MakeError(v1::INPUT_OUTPUT, "journalctl has exited");
  }
  return absl::OkStatus();
}

}  // namespace

void AddJournalVerb(CLI::App& app, Context& context) {
  auto arguments = std::make_shared<JournalArguments>();
  CLI::App* verb =
      AddVerb(app, context, "copy-journal", "Keep copying systemd's journal to a log on a mount",
              [&context, arguments] { return context.Report(CopyJournal(*arguments, context)); });
  verb->add_option("LOG", arguments->log, "Local path of the log")->required();
  verb->add_option("CURSOR", arguments->cursor_file, "Local file for the position in the journal")
      ->required();
}

}  // namespace appendfs::cli
