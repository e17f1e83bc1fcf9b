#include <CLI/CLI.hpp>

#include <atomic>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "cli/console/download_stream.h"
#include "cli/console/file_pages.h"
#include "cli/console/grep_page.h"
#include "cli/console/grep_stream.h"
#include "cli/console/lazy_client.h"
#include "cli/console/leader_page_client.h"
#include "cli/console/verbs.h"
#include "cli/support/host_paths.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/renew_key.h"
#include "cli/support/stop_signals.h"
#include "common/clock.h"
#include "common/config/user_config.h"
#include "common/http/loopback_server.h"
#include "common/interruption.h"
#include "common/security/identity_file.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "common/web/responses.h"
#include "common/web/template.h"

namespace appendfs {

// Returns a file from cli/console/assets or common/web/assets, which is compiled into the program.
std::string_view ConsoleAsset(std::string_view name);

}  // namespace appendfs

namespace appendfs::cli {
namespace {

constexpr std::string_view kAssetPrefix = "/local/";
// A browser opens only six connections to a server, and each search occupies one.
constexpr int kMaxSearches = 4;

// The console may run for weeks, and a CA rotation waits for every identity.
constexpr time_t kKeyRenewalSeconds = 600;

// Handles the requests of `appendfs console`. Pages with file contents are rendered here from what
// the client library reads, so the user sees exactly what `appendfs cat` would print. All other
// pages come from the leader. Thread-safe.
//
//   /grep      the search form
//   /matches   the results of a search, as a stream (GrepStream)
//   /download  all matches of a search, as text (DownloadStream)
//   /lines     the lines around a match
//   /text      the tail of a file; from the leader if the user may not read files
//   /local/*   the assets of these pages
class ConsoleRouter {
 public:
  // The arguments must outlive this object, and this object the streams that it returns.
  ConsoleRouter(LeaderPageClient& leader, LazyClient& files, const Clock& clock)
      : leader_(leader), files_(files), clock_(clock) {}

  LoopbackServer::Response Route(const std::string& path, const HttpServer::Query& query);
  // Makes all current and future requests fail instead of waiting for the cluster.
  void CancelRequests();

 private:
  HttpServer::Page ShowGrepForm(const HttpServer::Query& query) const;
  template <class Stream>
  LoopbackServer::Response StartSearch(const HttpServer::Query& query, const char* content_type);
  HttpServer::Page ShowLeaderPage(const std::string& path, const HttpServer::Query& query);

  LeaderPageClient& leader_;
  LazyClient& files_;
  const Clock& clock_;
  Interruption shutdown_;
  std::atomic<int> searches_ = 0, downloads_ = 0;  // in progress
};

HttpServer::Page PlainText(int status, std::string_view text) {
  return {status, "text/plain; charset=utf-8", StrCat(text, "\n")};
}

HttpServer::Page ShowAsset(std::string_view name) {
  const std::string_view body = ConsoleAsset(name);
  if (body.empty()) return PlainText(404, "no such file");
  return {200,
          name.ends_with(".css")  ? "text/css; charset=utf-8"
          : name.ends_with(".js") ? "text/javascript; charset=utf-8"
                                  : "image/svg+xml",
          std::string(body)};
}

HttpServer::Page ShowRefusal(const absl::Status& why, MenuItem menu_item) {
  return ToPage(RenderPage({.title = "not available", .menu_item = menu_item, .is_local = true},
                           HtmlOf("<h1>This page is not available</h1><p class=\"none\">"_html,
                                  FromAbsl(why.message()), "</p>"_html)),
                403);
}

LoopbackServer::Response ConsoleRouter::Route(const std::string& path,
                                              const HttpServer::Query& query) {
  const InterruptionScope scope(&shutdown_);
  if (path.starts_with(kAssetPrefix)) return {ShowAsset(path.substr(kAssetPrefix.size()))};
  if (path == "/grep") return {ShowGrepForm(query)};
  if (path == "/matches") return StartSearch<GrepStream>(query, "application/x-ndjson");
  if (path == "/download") return StartSearch<DownloadStream>(query, "text/plain; charset=utf-8");
  if (path == "/lines") return {ShowLines(files_, query)};
  if (path == "/entry") return {ShowEntry(files_, query)};
  if (path == "/text" && files_.MayReadFiles().ok()) return {ShowTail(files_, query)};
  return {ShowLeaderPage(path, query)};
}

void ConsoleRouter::CancelRequests() {
  shutdown_.Fire(MakeError(v1::INTERRUPTED, "the console was stopped"));
}

HttpServer::Page ConsoleRouter::ShowGrepForm(const HttpServer::Query& query) const {
  if (const absl::Status allowed = files_.MayReadFiles(); !allowed.ok())
    return ShowRefusal(allowed, MenuItem::kGrep);
  return ToPage(GrepPage(GrepForm::FromQuery(query), clock_.WallNanos()));
}

template <class Stream>
LoopbackServer::Response ConsoleRouter::StartSearch(const HttpServer::Query& query,
                                                    const char* content_type) {
  absl::StatusOr<GrepRequest> request = GrepForm::FromQuery(query).ToRequest(clock_.WallNanos());
  if (!request.ok()) return {PlainText(400, FromAbsl(request.status().message()))};
  const absl::StatusOr<Client*> client = files_.Get();
  if (!client.ok())
    return {PlainText(HttpStatusOf(client.status()), FromAbsl(client.status().message()))};
  std::string& path = request->form.path;
  path = PathInRoot(path, RootPrefixOf(**client, {path})).value_or(path);
  // A browser shows no reason for a refused download, so live searches must not cause that.
  constexpr bool kIsDownload = std::is_same_v<Stream, DownloadStream>;
  std::atomic<int>& running = kIsDownload ? downloads_ : searches_;
  if (++running > kMaxSearches) {
    --running;
    return {PlainText(429, StrCat(kMaxSearches, kIsDownload ? " downloads" : " searches",
                                  " are running: stop one of them first"))};
  }
  const auto end_search = [&running](ResponseStream* stream) {
    delete stream;
    --running;
  };
  return {{200, content_type, ""},
          std::shared_ptr<ResponseStream>(new Stream(**client, *std::move(request)), end_search)};
}

HttpServer::Page ConsoleRouter::ShowLeaderPage(const std::string& path,
                                               const HttpServer::Query& query) {
  absl::StatusOr<HttpServer::Page> page = leader_.Get(path, query);
  if (page.ok()) return *std::move(page);
  if (HasReason(page.status(), v1::NOT_SUPPORTED) || HasReason(page.status(), v1::ACCESS_DENIED))
    return ShowRefusal(page.status(), MenuItem::kNone);
  return ToPage(FailurePage(page.status(), /*is_local=*/true), 503);
}

// Returns the file in which `appendfs join` saved an identity, or "" if there is none.
std::string FindSavedFile(const Identity& identity) {
  for (const std::string& directory :
       {UserConfigPath("identities"), SystemConfigPath("identities")}) {
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
      if (entry->path().extension() != ".pem") continue;
      const absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(entry->path());
      if (stored.ok() && stored->identity->subject() == identity.subject()) return entry->path();
    }
  }
  return "";
}

// Returns `context` with one explicit identity. Among saved identities, admin RPCs prefer an
// operator's and the client library a mount's. If that is a guest's, a path on the leader's pages
// would mean a different file to the client.
absl::StatusOr<Context> WithOneIdentity(Context context) {
  APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
  if (context.identity.empty() && calls.credentials && calls.credentials->identity())
    context.identity = FindSavedFile(*calls.credentials->identity());
  return context;
}

// The master that the user named may have failed since the console started.
absl::StatusOr<std::unique_ptr<Client>> ConnectToAny(Context context,
                                                     const std::vector<std::string>& masters) {
  context.cluster.clear();
  context.default_master = nullptr;
  context.master = absl::StrJoin(masters, ",");
  return context.Connect();
}

// Checks that the cluster accepts the user, and returns the page to open first.
absl::StatusOr<std::string> FindStartPage(const Context& context, LeaderPageClient& leader,
                                          LazyClient& files) {
  absl::Status pages = leader.Get("/icon.svg", {}).status();
  if (pages.ok()) return "";
  if (!HasReason(pages, v1::NOT_SUPPORTED)) return pages;
  context.Warn(std::string(pages.message()));
  APPENDFS_RETURN_IF_ERROR(files.Get().status());
  return "grep";
}

absl::Status ServeConsole(const Context& given, int port) {
  APPENDFS_ASSIGN_OR_RETURN(const Context context, WithOneIdentity(given));
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
  APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
  LeaderPageClient leader(options.master, calls);
  LazyClient files(calls.credentials, [&] { return ConnectToAny(context, leader.Addresses()); });
  APPENDFS_ASSIGN_OR_RETURN(const std::string start_page, FindStartPage(context, leader, files));
  const SystemClock clock;
  ConsoleRouter router(leader, files, clock);
  const auto server = LoopbackServer::Start(
      port, [&router](const std::string& path, const HttpServer::Query& query) {
        return router.Route(path, query);
      });
  if (!server.ok())
    return MakeError(ReasonOf(server.status()),
                     StrCat(server.status().message(), "; choose another --port, or omit it"));

  APPENDFS_RETURN_IF_ERROR(MakeOutputPrivate());  // the address has a secret
  CatchStopSignals();
  const std::string url = (*server)->url() + start_page;
  std::cout << (context.json ? ToText({{"url", url}}) : url) << std::endl;
  if (!context.json)
    context.Warn("open this address in a browser, and keep it private; Ctrl-C stops the console");
  do {
    RenewKeyIfDue(context, *leader.CurrentMaster());
  } while (!AwaitStopSignal(kKeyRenewalSeconds));
  router.CancelRequests();
  return absl::OkStatus();
}

}  // namespace

void AddConsoleVerb(CLI::App& app, Context& context) {
  auto port = std::make_shared<int>(0);
  CLI::App* verb =
      AddVerb(app, context, "console",
              "Serve the web console on this machine, with your identity and a search in files",
              [&context, port] { return context.Report(ServeConsole(context, *port)); });
  verb->add_option("--port", *port, "Loopback port to listen on (default: any free port)")
      ->check(CLI::Range(0, 65535));
}

}  // namespace appendfs::cli
