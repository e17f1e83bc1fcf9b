#include "common/http/http_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "absl/synchronization/mutex.h"
#include "common/http/allowed_hosts.h"
#include "common/http/families.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "httplib.h"
#include "prometheus/collectable.h"
#include "tests/common/failing_accept.h"

namespace appendfs {
namespace {

using testing::HasSubstr;

class OneGauge final : public prometheus::Collectable {
 public:
  std::vector<prometheus::MetricFamily> Collect() const override {
    return {GaugeFamily("appendfs_test_lines", "Lines of a test.", 42)};
  }
};

class OperationsPortTest : public testing::Test {
 protected:
  HttpServer::Options MakeOptions() {
    return {"1.2.3", [this] { return Readiness(); }, {std::make_shared<OneGauge>()}};
  }
  absl::Status Readiness() {
    absl::MutexLock lock(&mutex_);
    return ready_;
  }
  void SetNotReady(const std::string& why) {
    absl::MutexLock lock(&mutex_);
    ready_ = MakeError(v1::NOT_READY, why);
  }
  httplib::Result Get(int port, const std::string& path) {
    return httplib::Client("127.0.0.1", port).Get(path.c_str());
  }

  // Sends a GET request by hand, because this version of httplib has no client for Unix sockets.
  static std::string GetPrivately(const std::string& socket, const std::string& path) {
    const UniqueFd connection(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
    socket.copy(address.sun_path, sizeof(address.sun_path) - 1);
    EXPECT_EQ(connect(connection.get(), reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    const std::string request =
        StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost:9401\r\nConnection: close\r\n\r\n");
    EXPECT_EQ(write(connection.get(), request.data(), request.size()), request.size());
    std::string answer;
    char bytes[1000];
    for (ssize_t got = 0; (got = read(connection.get(), bytes, sizeof(bytes))) > 0;)
      answer.append(bytes, static_cast<size_t>(got));
    return answer.substr(answer.find("\r\n\r\n") + 4);
  }

  absl::Mutex mutex_;
  absl::Status ready_ ABSL_GUARDED_BY(mutex_);
};

TEST_F(OperationsPortTest, Metrics_IncludeServerAndProcessMetrics) {
  auto port = HttpServer::Start("127.0.0.1:0", "127.0.0.1:1", MakeOptions());
  ASSERT_TRUE(port.ok()) << port.status();
  const httplib::Result answer = Get((*port)->port(), "/metrics");
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->status, 200);
  EXPECT_THAT(answer->get_header_value("Content-Type"), HasSubstr("version=0.0.4"));
  EXPECT_THAT(answer->body, HasSubstr("# TYPE appendfs_test_lines gauge\nappendfs_test_lines 42"));
  EXPECT_THAT(answer->body, HasSubstr("appendfs_build_info{version=\"1.2.3\"} 1"));
  EXPECT_THAT(answer->body, HasSubstr("# TYPE process_cpu_seconds_total counter"));
  EXPECT_THAT(answer->body, HasSubstr("process_open_fds "));
}

TEST_F(OperationsPortTest, NotReady_Answers503AndWhy) {
  auto port = HttpServer::Start("127.0.0.1:0", "", MakeOptions());
  ASSERT_TRUE(port.ok()) << port.status();
  EXPECT_EQ(Get((*port)->port(), "/readyz")->status, 200);
  SetNotReady("the tide is out");
  const httplib::Result answer = Get((*port)->port(), "/readyz");
  EXPECT_EQ(answer->status, 503);
  EXPECT_THAT(answer->body, HasSubstr("the tide is out"));
  EXPECT_EQ(Get((*port)->port(), "/healthz")->status, 200) << "it answers";
  EXPECT_EQ(Get((*port)->port(), "/nothing")->status, 404);
}

TEST_F(OperationsPortTest, PortInUse_IsAnErrorOnlyIfConfiguredExplicitly) {
  auto first = HttpServer::Start("127.0.0.1:0", "", MakeOptions());
  ASSERT_TRUE(first.ok()) << first.status();
  const std::string taken = StrCat("127.0.0.1:", (*first)->port());
  auto second = HttpServer::Start(taken, "", MakeOptions());
  EXPECT_THAT(std::string(second.status().message()), HasSubstr(taken));
  EXPECT_THAT(std::string(second.status().message()), HasSubstr("choose another port"));

  const std::string before = StrCat("127.0.0.1:", (*first)->port() - 1);
  auto by_default = HttpServer::Start("", before, MakeOptions());
  ASSERT_TRUE(by_default.ok()) << "clients are served without it: " << by_default.status();
  EXPECT_EQ(*by_default, nullptr);
}

TEST_F(OperationsPortTest, Page_GetsItsQueryAndAContentSecurityPolicy) {
  HttpServer::Options options = MakeOptions();
  options.pages["/files"] = [](const HttpServer::Request& request) {
    return HttpServer::Page{203, "text/html", request.query.at("path") + " " + request.host};
  };
  auto port = HttpServer::Start("127.0.0.1:0", "", std::move(options));
  ASSERT_TRUE(port.ok()) << port.status();
  const httplib::Result answer = Get((*port)->port(), "/files?path=/a%20b%2bc%26%ff&after=");
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->status, 203);
  EXPECT_EQ(answer->body, StrCat("/a b+c&\xff 127.0.0.1:", (*port)->port()));
  EXPECT_THAT(answer->get_header_value("Content-Security-Policy"), HasSubstr("default-src 'none'"));
}

TEST(AllowedHosts, Contains_KnowsAddressesAndNamesOfThisMachine) {
  const AllowedHosts names({"*:9400", "Logs.example:9400", "none", "", "proxy.example"});
  for (const char* own : {"127.0.0.1:9401", "10.0.0.7", "[::1]:9401", "localhost", "LOCALHOST.:80",
                          "logs.example:9401", "proxy.example:443"})
    EXPECT_TRUE(names.Contains(own)) << own;
  for (const char* strange : {"", "stranger.example", "127.0.0.1.example:80", "example:9401",
                              "localhost.example", "*", ":9401", "a b"})
    EXPECT_FALSE(names.Contains(strange)) << strange;
}

TEST_F(OperationsPortTest, ForeignHost_GetsNoPageButAHintAtTheFlag) {
  for (const std::string allowed : {"logs.example", "*"}) {
    HttpServer::Options options = MakeOptions();
    options.pages["/"] = [](const HttpServer::Request&) {
      return HttpServer::Page{200, "text/html", "payroll"};
    };
    options.allowed_hosts = {allowed};
    options.allowed_hosts_flag = "--http-host";
    auto port = HttpServer::Start("127.0.0.1:0", "", std::move(options));
    ASSERT_TRUE(port.ok()) << port.status();
    httplib::Client client("127.0.0.1", (*port)->port());
    EXPECT_EQ(client.Get("/", {{"Host", "logs.example:9401"}})->body, "payroll");
    const httplib::Result other = client.Get("/", {{"Host", "other.example:9401"}});
    EXPECT_EQ(other->status, allowed == "*" ? 200 : 403);
    EXPECT_THAT(other->body, HasSubstr(allowed == "*" ? "payroll" : "--http-host other.example\n"));
  }
}

TEST_F(OperationsPortTest, ForeignHost_ServesScrapersAndProbesButNoStateToBrowsers) {
  SetNotReady("the leader is m2");
  auto port = HttpServer::Start("127.0.0.1:0", "", MakeOptions());
  ASSERT_TRUE(port.ok()) << port.status();
  httplib::Client client("127.0.0.1", (*port)->port());
  const httplib::Headers scraper{{"Host", "other.example"}, {"User-Agent", "Prometheus/2.42.0"}};
  EXPECT_THAT(client.Get("/metrics", scraper)->body, HasSubstr("appendfs_test_lines 42"));
  EXPECT_EQ(client.Get("/readyz", scraper)->body, "the leader is m2\n");
  for (const char* header : {"User-Agent", "Accept-Language"}) {
    const httplib::Headers browser{{"Host", "other.example"}, {header, "Mozilla/5.0"}};
    EXPECT_EQ(client.Get("/metrics", browser)->status, 403);
    EXPECT_EQ(client.Get("/healthz", browser)->status, 200);
    const httplib::Result ready = client.Get("/readyz", browser);
    EXPECT_EQ(ready->status, 503);
    EXPECT_EQ(ready->body, "not ready\n");
    EXPECT_EQ(client.Get("/metrics", {{header, "Mozilla/5.0"}})->status, 200) << "by its address";
  }
}

TEST_F(OperationsPortTest, PagesThatMoved_AreOnTheSocketOnly) {
  HttpServer::Options options = MakeOptions();
  options.pages["/"] = [](const HttpServer::Request&) {
    return HttpServer::Page{200, "text/html", "names"};
  };
  auto port = HttpServer::Start("127.0.0.1:0", "", std::move(options));
  ASSERT_TRUE(port.ok()) << port.status();
  EXPECT_EQ(Get((*port)->port(), "/")->body, "names");
  EXPECT_FALSE((*port)->MovePagesTo("/nowhere/pages.sock").ok());
  EXPECT_EQ(Get((*port)->port(), "/")->status, 403) << "nor there";

  const std::string socket = StrCat(testing::TempDir(), "/pages.", static_cast<int>(getpid()));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE((*port)->MovePagesTo(socket).ok());
  const httplib::Result refused = Get((*port)->port(), "/");
  EXPECT_EQ(refused->status, 403);
  EXPECT_THAT(refused->body, HasSubstr(StrCat("ssh -L 9401:", socket, " root@127.0.0.1'")));
  EXPECT_EQ(Get((*port)->port(), "/healthz")->status, 200);
  EXPECT_EQ(Get((*port)->port(), "/metrics")->status, 200);
  EXPECT_EQ(GetPrivately(socket, "/"), "names");
  unlink(socket.c_str());
}

TEST_F(OperationsPortTest, HiddenPages_AreNeverServedOverTcp) {
  HttpServer::Options options = MakeOptions();
  options.pages["/"] = [](const HttpServer::Request&) {
    return HttpServer::Page{200, "text/html", "names"};
  };
  options.hides_pages = true;
  auto port = HttpServer::Start("127.0.0.1:0", "", std::move(options));
  ASSERT_TRUE(port.ok()) << port.status();
  EXPECT_EQ(Get((*port)->port(), "/")->status, 403);
}

TEST_F(OperationsPortTest, AcceptFails_KeepsServing) {
  auto port = HttpServer::Start("127.0.0.1:0", "", MakeOptions());
  ASSERT_TRUE(port.ok()) << port.status();
  for (int error : {ENFILE, ENOMEM, ECONNABORTED}) {
    FailingAccept::error = error;
    FailingAccept::times = 1;
    for (const char* path : {"/healthz", "/metrics"}) {
      const httplib::Result answer = Get((*port)->port(), path);
      ASSERT_TRUE(answer) << path << " after " << std::strerror(error);
      EXPECT_EQ(answer->status, 200);
    }
    EXPECT_EQ(FailingAccept::times.load(), 0);
  }
}

TEST_F(OperationsPortTest, AddressNone_StartsNoServer) {
  auto port = HttpServer::Start("none", "127.0.0.1:0", MakeOptions());
  ASSERT_TRUE(port.ok());
  EXPECT_EQ(*port, nullptr);
}

TEST_F(OperationsPortTest, InvalidAddress_IsNamedInTheError) {
  for (const char* bad : {"9401", "localhost:", "localhost:http", "localhost:70000", "[::1:9401"}) {
    auto port = HttpServer::Start(bad, "", MakeOptions());
    EXPECT_THAT(std::string(port.status().message()), HasSubstr(bad));
  }
}

}  // namespace
}  // namespace appendfs
