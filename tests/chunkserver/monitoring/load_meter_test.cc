#include "chunkserver/monitoring/load_meter.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "common/str_cat.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

// Provides a fake /proc directory.
class LoadMeterTest : public ::testing::Test {
 protected:
  LoadMeterTest() {
    Write("stat", "cpu  100 0 100 800 0 0 0 0 0 0\ncpu0 1 1\ncpu1 1 1\nintr 5\n");
    Write("meminfo", "MemTotal:  1000 kB\nMemFree:  1 kB\nMemAvailable:  250 kB\n");
    Write("net/dev",
          "Inter-|   Receive\n face |bytes\n    lo: 900 0 0 0 0 0 0 0 900 0\n"
          "  eth0: 1000 0 0 0 0 0 0 0 2000 0\n");
    Write("diskstats", Disks(100, 200, 50));
  }
  ~LoadMeterTest() override { std::filesystem::remove_all(proc_); }

  void Write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = proc_ + "/" + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
  }
  static std::string Disks(int read_sectors, int written_sectors, int busy_ms) {
    const std::string numbers =
        StrCat(" 1 0 ", read_sectors, " 0 1 0 ", written_sectors, " 0 0 ", busy_ms, " 0\n");
    // The disk's partition and a device-mapper device on top of it report the same bytes.
    return StrCat("   8  0 sda", numbers, "   8  1 sda1", numbers, " 253  0 dm-0", numbers);
  }

  const std::string proc_ =
      StrCat(::testing::TempDir(), "/pressure_meter_test.", static_cast<int>(::getpid()));
  FakeClock clock_;
  ServerCounters counters_;
};

TEST_F(LoadMeterTest, SecondSample_ReportsRates) {
  LoadMeter meter(clock_, counters_, {"/no/such/directory"}, proc_);
  v1::ServerPressure first = meter.Measure();
  EXPECT_EQ(first.cores(), 2u);
  EXPECT_EQ(first.memory_available_bytes(), 250u << 10);
  EXPECT_EQ(first.cpu(), 0);
  EXPECT_EQ(first.append_rate(), 0);

  clock_.Advance(milliseconds(2000));
  Write("stat", "cpu  200 0 200 1000 0 0 0 0 0 0\ncpu0 1 1\ncpu1 1 1\n");
  Write("net/dev", "  eth0: 3000 0 0 0 0 0 0 0 2000 0\n");
  Write("diskstats", Disks(104, 208, 1050));
  for (int i = 0; i < 4; ++i) counters_.OnAppend(500);
  counters_.OnSync(milliseconds(1));
  counters_.OnSync(milliseconds(3));
  const v1::ServerPressure now = meter.Measure();
  EXPECT_FLOAT_EQ(now.cpu(), 0.5);
  EXPECT_EQ(now.network_receive_rate(), 1000u);
  EXPECT_EQ(now.network_send_rate(), 0u);
  EXPECT_FLOAT_EQ(now.disk_busy(), 0.5);
  EXPECT_EQ(now.disk_read_rate(), 4u * 512 / 2);
  EXPECT_EQ(now.disk_write_rate(), 8u * 512 / 2);
  EXPECT_EQ(now.append_rate(), 2);
  EXPECT_EQ(now.append_byte_rate(), 1000u);
  EXPECT_FLOAT_EQ(now.sync_ms(), 2);
  EXPECT_FLOAT_EQ(now.longest_sync_ms(), 3);
}

TEST_F(LoadMeterTest, WithinASecond_ReturnsTheCachedSample) {
  LoadMeter meter(clock_, counters_, {}, proc_);
  meter.Measure();
  counters_.OnAppend(1);
  clock_.Advance(milliseconds(999));
  EXPECT_EQ(meter.Measure().append_rate(), 0);
  clock_.Advance(milliseconds(1));
  EXPECT_EQ(meter.Measure().append_rate(), 1);
}

TEST_F(LoadMeterTest, CountersReset_RatesAreZero) {
  LoadMeter meter(clock_, counters_, {}, proc_);
  meter.Measure();
  clock_.Advance(milliseconds(1000));
  Write("net/dev", "  eth0: 10 0 0 0 0 0 0 0 10 0\n");
  Write("diskstats", "");
  EXPECT_EQ(meter.Measure().network_receive_rate(), 0u);
  EXPECT_EQ(meter.Measure().disk_busy(), 0);
}

TEST_F(LoadMeterTest, DiskNameStartsWithAnotherDisksName_IsNotTakenForAPartition) {
  std::string lines;
  for (const char* name :
       {"sda", "sda1", "sda12", "sdaa", "sdaa1", "nvme0n1", "nvme0n1p1", "nvme0n10", "nvme0n10p2"})
    lines += StrCat("8 0 ", name, " 1 0 1 0 1 0 1 0 0 1 0\n");
  Write("diskstats", lines);
  EXPECT_EQ(ReadMachine(proc_, {}).disks.size(), 4u);
}

TEST_F(LoadMeterTest, NoProc_ReportsZero) {
  LoadMeter meter(clock_, counters_, {}, "/no/such/directory");
  EXPECT_EQ(meter.Measure().memory_bytes(), 0u);
}

}  // namespace
}  // namespace appendfs
