#include "master/monitoring/masters_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/str_cat.h"
#include "master/monitoring/pages/masters_page.h"

namespace appendfs {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

v1::ListMastersResponse Masters(int count) {
  v1::ListMastersResponse list;
  for (int i = 1; i <= count; ++i) {
    v1::MasterState& state = *list.add_masters();
    state.mutable_member()->set_member_id(static_cast<uint64_t>(i));
    state.mutable_member()->set_address(StrCat("m", i, ":9400"));
    state.mutable_member()->set_votes(true);
    state.set_leads(i == 1);
    state.set_reachable(true);
  }
  return list;
}

void MakeUnreachable(v1::MasterState& master) {
  master.set_reachable(false);
  master.set_silent_ms(60'000);
}

std::vector<std::string> ProblemTexts(const v1::ListMastersResponse& list) {
  std::vector<std::string> texts;
  for (const v1::Problem& problem : FindMasterProblems(list)) texts.push_back(problem.text());
  return texts;
}

TEST(JudgeMastersTest, StandaloneOrHealthyGroup_HasNoProblems) {
  EXPECT_THAT(ProblemTexts({}), IsEmpty());
  EXPECT_THAT(ProblemTexts(Masters(3)), IsEmpty());
  EXPECT_THAT(ProblemTexts(Masters(5)), IsEmpty());
}

TEST(JudgeMastersTest, OneOfThreeDown_WarnsAboutQuorum) {
  v1::ListMastersResponse list = Masters(3);
  MakeUnreachable(*list.mutable_masters(2));
  EXPECT_THAT(ProblemTexts(list), ElementsAre(HasSubstr("2 of 3 masters are left"),
                                              AllOf(HasSubstr("m3:9400 is down"),
                                                    HasSubstr("masters remove m3:9400"))));
}

TEST(JudgeMastersTest, CutOffFromTheLeader_NamesTheLinkAndAdvisesNoRemoval) {
  v1::ListMastersResponse list = Masters(3);
  MakeUnreachable(*list.mutable_masters(2));
  list.mutable_masters(2)->set_running(true);
  EXPECT_THAT(ProblemTexts(list),
              ElementsAre(Not(HasSubstr("restart")),
                          AllOf(HasSubstr("m3:9400 is running"), Not(HasSubstr("remove")))));
  v1::BrokenLink& link = *list.add_broken_links();
  link.set_from("m1:9400");
  link.set_to("m3:9400");
  link.set_from_master(true);
  EXPECT_THAT(ProblemTexts(list), ElementsAre(HasSubstr("2 of 3 masters are left"),
                                              HasSubstr("masters m1:9400 and m3:9400 is broken")));
  EXPECT_EQ(FindMasterProblems(list).back().kind(), "link-broken");
}

TEST(JudgeMastersTest, RolledBack_DoesNotCountAndNamesTheRemedy) {
  v1::ListMastersResponse list = Masters(3);
  list.mutable_masters(2)->set_reachable(false);
  list.mutable_masters(2)->set_silent_ms(10);
  list.mutable_masters(2)->set_rolled_back(true);
  EXPECT_THAT(ProblemTexts(list),
              ElementsAre(HasSubstr("2 of 3 masters are left"),
                          AllOf(HasSubstr("m3:9400 is refused"), HasSubstr("--join"))));
  EXPECT_THAT(RenderMasters(list, 1).text(), HasSubstr(">refused<"));
}

TEST(JudgeMastersTest, OneOfFiveDown_DoesNotWarnAboutQuorum) {
  v1::ListMastersResponse list = Masters(5);
  MakeUnreachable(*list.mutable_masters(2));
  EXPECT_THAT(ProblemTexts(list), ElementsAre(HasSubstr("m3:9400 is down")));
}

TEST(JudgeMastersTest, EvenNumber_SuggestsAnOddOne) {
  EXPECT_THAT(ProblemTexts(Masters(2)), ElementsAre(HasSubstr("start a third")));
  EXPECT_THAT(ProblemTexts(Masters(4)), ElementsAre(HasSubstr("as many failures as 3")));
}

TEST(JudgeMastersTest, FarBehind_SaysWhy) {
  v1::ListMastersResponse list = Masters(3);
  list.mutable_masters(1)->set_behind(kFarBehind);
  EXPECT_THAT(ProblemTexts(list), ElementsAre(HasSubstr("m2:9400 is 10000 changes behind")));
}

// The leader's full disk is reported separately, with its directory, by the cluster status.
TEST(JudgeMastersTest, FullDiskOfAStandby_IsNamed) {
  v1::ListMastersResponse list = Masters(3);
  list.mutable_masters(0)->set_disk_full(true);
  list.mutable_masters(1)->set_disk_full(true);
  EXPECT_THAT(ProblemTexts(list), ElementsAre(HasSubstr("disk of master m2:9400 is full")));
}

// Without a leader, the operator needs to know which master to restart.
TEST(ShowMastersTest, NoLeader_ShowsUnreachableMaster) {
  v1::ListMastersResponse list = Masters(3);
  list.set_self(2);
  MakeUnreachable(*list.mutable_masters(2));
  EXPECT_THAT(RenderMasters(list, 1).text(), Not(HasSubstr(">down<"))) << "a follower cannot know";
  list.mutable_masters(0)->set_leads(false);
  EXPECT_THAT(RenderMasters(list, 1).text(), HasSubstr(">down<"));
}

}  // namespace
}  // namespace appendfs
