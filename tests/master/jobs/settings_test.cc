// Tests that runtime settings are stored, sent to chunkservers and reported.
#include "master/jobs/settings.h"

#include <gmock/gmock.h>

#include "absl/synchronization/notification.h"
#include "common/config/log_level.h"
#include "master/jobs/trash.h"
#include "tests/common/fake_time.h"
#include "tests/master/jobs/job_fixture.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

class SettingsTest : public JobFixture {
 protected:
  SettingsTest() {
    trash_ = std::make_unique<Trash>(*opened_.log, chunks_, clock_, policies_->trash);
    Restart();
  }
  ~SettingsTest() override { opened_.log->Stop(); }

  void Restart() {
    log_level_ = kInfoLevel + 2;  // used by the former leader
    settings_ = std::make_unique<Settings>(
        *opened_.log, chunks_, *trash_, *ClusterEvents::None(),
        std::map<std::string_view, Settings::MasterSetting>{
            {"log-level", {kInfoLevel, [this](uint64_t level) { log_level_ = level; }}},
            {"repair-after", {20'000, [](uint64_t) {}}}});
  }
  absl::Status Change(const std::string& name, std::optional<uint64_t> value) {
    v1::ChangeSettingRequest request;
    request.set_name(name);
    request.set_reset(!value);
    if (value) request.set_value(*value);
    absl::Status status;
    absl::Notification answered;
    settings_->Change(request, "host", [&](absl::StatusOr<v1::ChangeSettingResponse> response) {
      status = response.status();
      answered.Notify();
    });
    answered.WaitForNotification();
    return status;
  }
  v1::Setting Get(const std::string& name) {
    const v1::ListSettingsResponse all = settings_->List().value();
    for (const v1::Setting& setting : all.settings())
      if (setting.name() == name) return setting;
    ADD_FAILURE() << "no setting " << name;
    return {};
  }
  // Sends a heartbeat from a server that uses `value`, and returns the value in the response.
  std::optional<uint64_t> Beat(const std::string& name, uint64_t value) {
    v1::HeartbeatRequest request;
    request.set_server_id(4);
    v1::ServerSetting& used = *request.add_settings();
    used.set_name(name);
    used.set_value(value);
    v1::HeartbeatResponse response;
    settings_->OnHeartbeat(request, response);
    for (const v1::ServerSetting& set : response.settings())
      if (set.name() == name) return set.value();
    return std::nullopt;
  }

  uint64_t log_level_ = 0;
  std::unique_ptr<Trash> trash_;
  std::unique_ptr<Settings> settings_;
};

TEST_F(SettingsTest, Server_ReceivesTheSetting_AlsoFromTheNextLeader) {
  EXPECT_EQ(Beat("slow-append", 1000), std::nullopt);
  ASSERT_TRUE(Change("slow-append", 200).ok());
  EXPECT_EQ(Beat("slow-append", 1000), 200u);
  Restart();
  EXPECT_EQ(Beat("slow-append", 1000), 200u);
  EXPECT_EQ(Get("slow-append").value(), 200u);
  EXPECT_EQ(Get("slow-append").origin(), v1::Setting::SET);
  ASSERT_TRUE(Change("slow-append", std::nullopt).ok());
  EXPECT_EQ(Beat("slow-append", 1000), std::nullopt);
  EXPECT_EQ(Get("slow-append").origin(), v1::Setting::DEFAULT);
}

TEST_F(SettingsTest, LogLevel_IsTheMastersToo) {
  ASSERT_TRUE(Change("log-level", 2).ok());
  EXPECT_EQ(log_level_, 2u);
  Restart();
  EXPECT_EQ(log_level_, 2u);
  ASSERT_TRUE(Change("log-level", std::nullopt).ok());
  EXPECT_EQ(log_level_, uint64_t{kInfoLevel});
}

TEST_F(SettingsTest, TrashKeep_IsWhatTheTrashUses) {
  ASSERT_TRUE(Change("trash-keep", 7'200'000).ok());
  EXPECT_EQ(trash_->List({}).value().keep_seconds(), 7200u);
  v1::SetTrashRequest keep;
  keep.set_keep_seconds(60);
  absl::Notification answered;
  trash_->Set(keep, [&](absl::StatusOr<v1::SetTrashResponse>) { answered.Notify(); });
  answered.WaitForNotification();
  EXPECT_EQ(Get("trash-keep").value(), 60'000u);
}

TEST_F(SettingsTest, Origin_DistinguishesFlagsFromDefaults) {
  EXPECT_EQ(Get("repair-after").value(), 20'000u);
  EXPECT_EQ(Get("repair-after").origin(), v1::Setting::FLAG);
  EXPECT_EQ(Get("repair-rate").value(), 100u << 20);
  EXPECT_EQ(Get("repair-rate").origin(), v1::Setting::DEFAULT);
}

TEST_F(SettingsTest, BadNameOrValue_SaysWhatWouldBeRight) {
  const absl::Status name = Change("repair-speed", 50);
  EXPECT_TRUE(HasReason(name, v1::NO_ENTRY));
  EXPECT_THAT(std::string(name.message()), HasSubstr("repair-rate"));
  const absl::Status value = Change("scrub-rate", 1000);
  EXPECT_TRUE(HasReason(value, v1::INVALID));
  EXPECT_THAT(std::string(value.message()), HasSubstr("1 MiB/s to"));
  EXPECT_TRUE(HasReason(Change("log-level", 4), v1::INVALID));
  EXPECT_EQ(log_level_, uint64_t{kInfoLevel});
}

TEST(Catalogue, EveryDefault_IsInRange) {
  for (const SettingSpec& setting : AllSettings()) {
    EXPECT_GE(setting.default_value, setting.min_value) << setting.name;
    EXPECT_LE(setting.default_value, setting.max_value) << setting.name;
    if (setting.kind == v1::Setting::WORD) {
      EXPECT_EQ(setting.words.size(), setting.max_value + 1);
    }
  }
}

}  // namespace
}  // namespace appendfs
