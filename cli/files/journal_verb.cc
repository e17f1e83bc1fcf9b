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
#include <optional>
#include <utility>

#include "cli/files/cursor_file.h"
#include "cli/files/journal_export.h"
#include "cli/files/verbs.h"
#include "cli/support/local_io.h"
#include "cli/support/stop_signals.h"
#include "common/os/mount_table.h"
#include "common/os/run_program.h"
#include "common/os/systemd.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

// Saving the cursor syncs the log and the cursor file. A crash repeats the messages since then.
constexpr std::chrono::milliseconds kJournalSaveInterval{1000};
// journalctl waits for ever in the old place if the journal moves, as when it is made persistent.
constexpr std::chrono::seconds kMaxJournalSilence{30};
constexpr size_t kJournalReadBytes = 64 << 10;  // what a pipe holds

struct JournalArguments {
  std::string log, cursor_file;
};

// The journal has the logins of all users, so they must not be able to read its copy.
absl::StatusOr<UniqueFd> OpenJournalCopy(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> mounts, ReadMountTable());
  std::error_code error;
  const std::string real =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path), error);
  if (error) return ErrnoError("open", path, error.value());
  if (std::ranges::none_of(
          mounts, [&](const MountEntry& mount) { return IsAtOrBelow(real, mount.mountpoint); }))
    return MakeError(v1::NO_ENTRY,
                     StrCat(Quoted(path), " is not on an AppendFS mount; see 'appendfs mounts'"));
  UniqueFd log(open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  if (log.get() < 0) return ErrnoError("open", path, errno);
  const auto is_private = [&log] {
    struct stat status = {};
    return fstat(log.get(), &status) == 0 && (status.st_mode & S_IRWXO) == 0;
  };
  if (is_private() || (fchmod(log.get(), 0600) == 0 && is_private())) return log;
  return MakeError(v1::NOT_PERMITTED,
                   StrCat("cannot hide ", Quoted(path), " from the users of this host: run this ",
                          "command as root, on a host that has joined without --owner"));
}

// Returns the part of a cursor that stays if its message moves to another file of the journal. It
// begins with the id of the boot.
std::string_view MessageOfCursor(std::string_view cursor) {
  return cursor.substr(cursor.find(";b=") + 3);
}

// The cursor becomes part of a shell command. Its last field is x.
absl::Status CheckJournalCursor(std::string_view cursor) {
  if (cursor.contains(";b=") && cursor.contains(";x=") &&
      cursor.find_first_not_of("0123456789abcdefimstx=;") == cursor.npos)
    return absl::OkStatus();
  return MakeError(v1::INVALID, "not a cursor of the journal");
}

// Returns the command that prints the message of the cursor, if that is still there, and all later
// ones. --after-cursor would skip a message if it is not.
std::string JournalctlFrom(const std::string& cursor) {
  const std::string command =
      StrCat("exec journalctl --quiet --follow --no-tail --all --output=export --output-fields=",
             kJournalFields);
  if (cursor.empty()) return command + " --boot";
  // Without the cursor's boot, all messages are later. journalctl would go by the wall clock, which
  // may be behind after a reboot.
  const std::string_view message = MessageOfCursor(cursor);
  const std::string boot = StrCat("--boot=", message.substr(0, message.find(';')));
  const bool has_boot = RunProgram({"journalctl", "-qn0", boot}, StandardError::kDiscard).ok();
  // --follow leaves out the end of the previous boot, in systemd 252 even with --boot=all. Only
  // --merge prevents that, but it adds the journals of other machines.
  return StrCat(command, " --merge _MACHINE_ID=$(cat /etc/machine-id)",
                has_boot ? StrCat(" --cursor='", cursor, "'") : "");
}

// Copies until journalctl has been silent for long. Returns true if a signal has stopped it before.
absl::StatusOr<bool> FollowJournal(const std::string& path, CursorFile& cursors,
                                   const Context& context) {
  std::string unparsed, copied = cursors.cursor();
  const std::unique_ptr<FILE, int (*)(FILE*)> journal(popen(JournalctlFrom(copied).c_str(), "re"),
                                                      pclose);
  if (!journal) return ErrnoError("run", "journalctl", errno);
  std::unique_ptr<UniqueFd> log;  // open only until the next save, so that a removed log returns
  bool is_resuming = !copied.empty();
  auto read_at = std::chrono::steady_clock::now(), save_at = read_at;
  while (true) {
    bool has_ended = false;
    pollfd input{.fd = fileno(journal.get()), .events = POLLIN};
    if (poll(&input, 1, kJournalSaveInterval.count()) > 0) {
      APPENDFS_ASSIGN_OR_RETURN(const std::string bytes,
                                ReadSome(input.fd, kJournalReadBytes, "the output of journalctl"));
      has_ended = bytes.empty();
      unparsed += bytes;
      read_at = std::chrono::steady_clock::now();
    }
    const bool is_silent = std::chrono::steady_clock::now() >= read_at + kMaxJournalSilence;
    std::string_view rest = unparsed;
    std::string text;
    while (std::optional<JournalMessage> message = TakeJournalMessage(rest)) {
      if (std::exchange(is_resuming, false)) {
        if (message->cursor.ends_with(MessageOfCursor(copied))) continue;
        context.Warn("the journal has dropped the last copied message, and perhaps later ones");
      }
      text += message->text;
      copied = std::move(message->cursor);
    }
    unparsed.erase(0, unparsed.size() - rest.size());
    if (!text.empty() && !log) {
      APPENDFS_ASSIGN_OR_RETURN(UniqueFd opened, OpenJournalCopy(path));
      log = std::make_unique<UniqueFd>(std::move(opened));
    }
    if (log) APPENDFS_RETURN_IF_ERROR(WriteAll(log->get(), text, path));

    const bool is_stopped = AwaitStopSignal(0), ends = is_stopped || is_silent || has_ended;
    if (const auto now = std::chrono::steady_clock::now(); log && (now >= save_at || ends)) {
      if (fsync(log->get()) != 0) return ErrnoError("sync", path, errno);
      APPENDFS_RETURN_IF_ERROR(cursors.Save(copied));
      log.reset();
      save_at = now + kJournalSaveInterval;
    }
    if (has_ended && !is_stopped) return MakeError(v1::INPUT_OUTPUT, "journalctl has exited");
    if (ends) return is_stopped;
  }
}

absl::Status CopyJournal(const JournalArguments& arguments, const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(CursorFile cursors,
                            CursorFile::Open(arguments.cursor_file, CheckJournalCursor));
  APPENDFS_RETURN_IF_ERROR(OpenJournalCopy(arguments.log).status());
  CatchStopSignals();
  NotifySystemd("READY=1");
  for (bool is_stopped = false; !is_stopped;) {
    APPENDFS_ASSIGN_OR_RETURN(is_stopped, FollowJournal(arguments.log, cursors, context));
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
