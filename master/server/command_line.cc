#include "master/server/command_line.h"

#include <chrono>
#include <memory>

#include "absl/strings/ascii.h"
#include "common/clock.h"
#include "common/os/file_system.h"
#include "common/os/listen_sockets.h"
#include "common/os/server_file_system.h"
#include "common/os/small_input.h"
#include "common/security/join_token.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/time_parser.h"
#include "master/storage/data_directory.h"

namespace appendfs {
namespace {

constexpr char kNoInvitation[] = "none";
constexpr std::chrono::seconds kSecond(1);
constexpr uint64_t kMinChunkBytes = 64ull << 10;
constexpr uint64_t kMaxChunkBytes = 1ull << 30;
constexpr uint64_t kMinSessionTimeout = 2;
constexpr uint64_t kMaxSessionTimeout = 24 * 3600;
constexpr uint64_t kMaxDelaySeconds = 24 * 3600;
constexpr uint64_t kMinKeepMerged = 15;  // seconds; long enough for reads in progress to finish
constexpr uint64_t kMaxKeepMerged = 366 * 24 * 3600;

// A CLI11 validator: returns an empty string if `text` is a UUID, else the error message.
std::string IsUuid(const std::string& text) {
  bool is = text.size() == 36;
  for (size_t at = 0; is && at < text.size(); ++at)
    is = at == 8 || at == 13 || at == 18 || at == 23
             ? text[at] == '-'
             : (text[at] >= '0' && text[at] <= '9') || (text[at] >= 'a' && text[at] <= 'f');
  return is ? "" : text + " is not a cluster UUID: 'appendfs admin status' shows the UUID";
}

// A join token is parsed later, because CLI11 would print its secret in an error message.
bool MayBeInvitation(const std::string& text) {
  return text == kNoInvitation || text.find('/') != std::string::npos;
}

// Returns true if the file exists and is blank, which is what a failed `appendfs admin invite
// master > FILE` leaves behind. In contrast, a missing file, or one that contains "none" like the
// systemd unit's fallback, means that there is no invitation.
bool IsEmptyFile(FileSystem& files, const std::string& path) {
  const absl::StatusOr<std::string> text = ReadInputFile(files, path);
  return text.ok() && absl::StripAsciiWhitespace(*text).empty();
}

}  // namespace

void AddOptions(Program& program, CommandLine& line) {
  const Option data_dir =
      program
          .Add("--data-dir", line.options.data_dir,
               "Directory for the metadata; if it is empty or missing, a new cluster is created")
          .Required();
  program
      .Add("--cluster", line.options.cluster,
           "UUID of the cluster that --data-dir must hold (see 'appendfs admin status'); the "
           "master then refuses to serve another cluster or create a new one")
      .Check(IsUuid);
  line.options.listen = LoopbackAddress(kMasterPort);
  program.Add("--listen", line.options.listen, "Address to serve on, HOST:PORT")
      .Address(kMasterPort, AddressUse::kListen);
  program
      .Add("--advertise", line.options.advertise,
           "HOST:PORT at which clients, chunkservers and other masters reach this master. Default: "
           "the --listen address")
      .Address(kMasterPort, AddressUse::kConnect);
  program
      .Add("--join", line.join,
           "If --data-dir is empty, join these masters, HOST:PORT[,HOST:PORT...], instead of "
           "creating a cluster. For a closed cluster, give the join token that 'appendfs admin "
           "invite master' prints, or the full path of a file that contains it")
      .Addresses(kMasterPort, MayBeInvitation);
  line.options.closed = true;
  line.closed = program.AddFlag(
      "--closed", line.options.closed,
      "A new cluster refuses clients and servers without an identity (mutual TLS). This is the "
      "default; --closed=false creates an open cluster, which serves any host");
  program.Add("--identity", line.options.identity,
              "For a closed cluster with your own CA: a directory with tls.crt, tls.key and ca.crt "
              "for this master");
  program.Add(
      "--http", line.options.http,
      "HOST:PORT for the web console, /metrics, /healthz and /readyz, or 'none'. Default: the "
      "--listen port + 1");
  program
      .Add("--http-host", line.options.http_hosts,
           "Additional host names under which browsers may open the web console, separated by "
           "commas; "
           "'*' for any. IP addresses, localhost and this machine's name always work")
      .CommaSeparated()
      .TypeName("NAME")
      .Check([](const std::string& name) {
        return name == "*" ? "" : std::string(ParseAddress(name, kMasterPort).status().message());
      });
  program
      .Add("--preview", line.options.preview,
           "Which files' contents the web console shows: 'all', 'public' (world-readable files) or "
           "'none'. Default: 'public' if only this machine can reach the web console, else 'none'")
      .OneOf({"none", "public", "all"});
  program
      .Add("--viewer-preview", line.options.viewer_preview,
           "Which files' last lines 'appendfs console' shows to viewers, which cannot read files "
           "otherwise: 'all', 'public' (world-readable files) or 'none'")
      .OneOf({"none", "public", "all"});
  program.Add("--chunk-bytes", line.options.chunk_bytes, "Maximum size of a new chunk")
      .Bytes(1)
      .Range(kMinChunkBytes, kMaxChunkBytes);
  program
      .Add("--session-timeout", line.options.session_timeout_seconds,
           "Seconds after which an unresponsive client loses its locks and open files")
      .Time(kSecond)
      .Range(kMinSessionTimeout, kMaxSessionTimeout);
  program
      .Add("--repair-after", line.options.repair_after_seconds,
           "Seconds that a chunkserver may be down before its chunks are re-replicated; chunks "
           "with a single replica left wait at most 5s")
      .Time(kSecond)
      .Range(1, kMaxDelaySeconds);
  program
      .Add("--keep-merged", line.options.keep_merged_seconds,
           "Seconds to keep small chunks after they have been merged; set it higher than the age "
           "of the oldest backup that you would restore")
      .Time(kSecond)
      .Range(kMinKeepMerged, kMaxKeepMerged);
  program.Add("--archive", line.options.archive_file,
              "File with the endpoint and keys of an S3 bucket, to which the leader uploads "
              "backups of the metadata, and the files under an 'appendfs archive' rule");
  // --grant-key-period is a hidden option for tests. Grant keys rotate automatically.
  program
      .Add("--grant-key-period", line.options.grant_key_seconds,
           "Seconds between rotations of the key that signs the grants of guests (restricted "
           "clients)")
      .Time(kSecond)
      .Range(1, kMaxDelaySeconds)
      .Hidden();
  // Offline operations, which run instead of the server. A configuration file cannot select them.
  const Option offline[] = {
      program.AddSwitch("--check", line.check, "Check the metadata in --data-dir, and exit"),
      program.AddArgument("--restore", line.backup,
                          "Restore this backup into an empty --data-dir, check it, and exit"),
      program.AddSwitch(
          "--forget-unknown", line.forget_unknown,
          "After a restore: allow the master to delete orphaned chunks, which belong to "
          "no file, and exit"),
      program.AddSwitch(
          "--alone", line.alone,
          "After a permanent loss of quorum: show the age of the metadata in --data-dir, "
          "and exit"),
      program.AddSwitch(
          "--restore-archive", line.restore_archive,
          "Restore the metadata from the bucket of --archive into an empty --data-dir, "
          "check it, and exit. Add --servers-lost if the chunkservers are gone too"),
      program
          .AddArgument(
              "--extract", line.extract,
              "Copy this file or directory from the bucket of --archive to --to, and exit. "
              "Needs no --data-dir and no running cluster")
          .TypeName("PATH")
          .Check([data_dir](const std::string&) {
            data_dir.Required(false);
            return "";
          })};
  for (const Option one : offline) {
    one.NotInConfigFile();
    for (const Option other : offline)
      if (one != other) one.Excludes(other);
  }
  program
      .AddSwitch(
          "--yes-lose-names", line.yes_lose_names,
          "With --alone: make this master standalone, and accept losing the metadata changes "
          "that it never received")
      .NotInConfigFile()
      .Needs(offline[3]);
  program
      .AddArgument(
          "--at", line.restore_at,
          "With --restore-archive or --extract: use the newest backup up to this time, such "
          "as 2h or "
          "'2026-03-01 14:00'")
      .NotInConfigFile()
      .Check([](const std::string& time) {
        return std::string(ParseTimeNs(time, SystemClock().WallNanos()).status().message());
      });
  offline[5].Needs(
      program.AddArgument("--to", line.extract_to, "With --extract: the local path to create")
          .TypeName("PATH")
          .NotInConfigFile()
          .Needs(offline[5]));
  program
      .AddSwitch("--servers-lost", line.servers_lost,
                 "With --restore-archive: forget all chunkservers, and cut each file to the bytes "
                 "that are in the bucket")
      .NotInConfigFile()
      .Needs(offline[4]);
  program
      .AddSwitch("--read-only", line.read_only,
                 "With --restore-archive: a drill, which never writes to the bucket")
      .NotInConfigFile()
      .Needs(offline[4]);
}

absl::Status ResolveJoinOption(CommandLine& line) {
  if (line.join != kNoInvitation && line.join.find('/') == std::string::npos) {
    line.options.join = line.join;
    return absl::OkStatus();
  }
  const std::unique_ptr<FileSystem> files = MakeServerFileSystem();
  APPENDFS_ASSIGN_OR_RETURN(line.options.invitation, LoadJoinToken(*files, line.join));
  if (line.options.invitation) {
    line.options.join = line.options.invitation->masters;
    return absl::OkStatus();
  }
  if (line.join == kNoInvitation || !IsEmptyFile(*files, line.join)) return absl::OkStatus();
  // An unreadable directory is reported when the master opens it.
  if (HoldsMetadata(*files, line.options.data_dir).value_or(true)) return absl::OkStatus();
  return MakeError(
      v1::INVALID,
      StrCat("the join file ", line.join,
             " (with systemd: /etc/appendfs/master.join) is empty, so this master does "
             "not know which cluster to join: write the join token from 'appendfs admin invite "
             "master' to it, or remove it to create a new cluster"));
}

}  // namespace appendfs
