#include "common/link/join.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/link/frame_link.h"
#include "common/link/handshake.h"
#include "common/link/tcp_link.h"
#include "common/protocol.h"
#include "common/security/authority.h"
#include "common/str_cat.h"
#include "common/wait.h"
#include "proto/security.pb.h"

namespace appendfs {
namespace {

constexpr Duration kPause = std::chrono::milliseconds(200);  // between rounds
constexpr Duration kOneMaster = std::chrono::seconds(10);    // it writes the log before it answers

// One question, of one master.
class Joining final : public FrameLink::Owner {
 public:
  absl::Status OnFrame(const FrameParser::Frame& frame) override {
    End(ParseHeader<v1::JoinAnswer>(frame));
    return absl::OkStatus();
  }
  void OnWritten() override {}
  void OnClosed(const absl::Status& why) override { End(why); }

  absl::StatusOr<v1::JoinAnswer> Await(Duration patience) {
    absl::MutexLock lock(&mutex_);
    const auto has_ended = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return ended_; };
    if (!appendfs::Await(mutex_, absl::Condition(&has_ended), patience))
      return MakeError(v1::TIMED_OUT, "no answer");
    return answer_;
  }

 private:
  void End(absl::StatusOr<v1::JoinAnswer> answer) {
    absl::MutexLock lock(&mutex_);
    if (!std::exchange(ended_, true)) answer_ = std::move(answer);
  }

  absl::Mutex mutex_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  absl::StatusOr<v1::JoinAnswer> answer_ ABSL_GUARDED_BY(mutex_);
};

absl::StatusOr<v1::JoinAnswer> Ask(IoThreads& threads, const std::string& master,
                                   std::shared_ptr<const TlsContext> context,
                                   const v1::JoinCall& call, Duration patience) {
  const auto link = std::make_shared<TcpLink>(
      threads, master, LinkKind::kJoin,
      TcpLink::Security{nullptr, MakeTlsSession(std::move(context), LinkKind::kJoin, false)});
  threads.Add(link);
  const auto joining = std::make_shared<Joining>();
  link->Begin(joining);
  link->Write(call, {});  // leaves once the master has proven to be one
  absl::StatusOr<v1::JoinAnswer> answer = joining->Await(patience);
  link->Close();
  return answer;
}

absl::StatusOr<KeptIdentity> Keep(const JoinLine& line, const NewKey& key,
                                  const v1::JoinAnswer& answer) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string authority, KeyHash(answer.authority()));
  if (authority != line.authority)
    return MakeError(v1::INVALID, "the master answers for another authority than the invitation's");
  KeptIdentity kept;
  APPENDFS_ASSIGN_OR_RETURN(
      kept.identity,
      Identity::FromPem(StrCat(key.pem, "\n", answer.certificate(), "\n", answer.authority())));
  // Masters and chunkservers may show certificates of other authorities than the one that invites.
  if (const auto& all = answer.state().authorities(); !all.empty())
    kept.identity = kept.identity->Believing({all.begin(), all.end()});
  kept.masters = answer.masters().empty() ? line.masters : absl::StrJoin(answer.masters(), ",");
  kept.state = answer.state();
  return kept;
}

absl::Status NotOfThatAuthority(const absl::Status& why) {
  return MakeError(v1::ACCESS_DENIED,
                   StrCat(FromAbsl(why.message()),
                          "; if the address is right, the authority was replaced since, or the "
                          "cluster restored: ask for a new line of 'appendfs admin invite'"));
}

absl::Status Failed(const JoinLine& line, const absl::Status& why) {
  return MakeError(ReasonOf(why),
                   StrCat("join the cluster of ", line.masters, ": ", FromAbsl(why.message())));
}

}  // namespace

absl::StatusOr<KeptIdentity> Join(const JoinLine& line, const std::string& name,
                                  Duration patience) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<const TlsContext> context,
                            TlsContext::ToJoin(line.authority));
  APPENDFS_ASSIGN_OR_RETURN(const NewKey key, NewKey::Make());
  v1::JoinCall call;
  *call.mutable_version() = OurProtocol();
  call.set_secret(line.secret);
  call.set_public_key(key.public_der);
  call.set_name(name);

  IoThreads threads("join");
  const SystemClock clock;
  const Duration until = clock.Monotonic() + patience;
  absl::Status last = MakeError(v1::TIMED_OUT, "no time to ask");
  for (bool may_change = true; may_change; absl::SleepFor(absl::FromChrono(kPause))) {
    may_change = false;
    std::deque<std::string> masters = absl::StrSplit(line.masters, ',');
    std::set<std::string> asked;
    for (; !masters.empty(); masters.pop_front()) {
      const Duration left = until - clock.Monotonic();
      if (left <= Duration::zero()) return Failed(line, last);
      if (!asked.insert(masters.front()).second) continue;
      const auto answer = Ask(threads, masters.front(), context, call, std::min(left, kOneMaster));
      if (answer.ok() && !answer->has_refusal()) return Keep(line, key, *answer);
      last = answer.ok() ? FromProto(answer->refusal()) : answer.status();
      if (!answer.ok() && HasReason(last, v1::ACCESS_DENIED)) last = NotOfThatAuthority(last);
      may_change |= IsTransient(last);
      if (answer.ok() && !IsTransient(last)) return Failed(line, last);
      // One that does not lead says who does.
      if (answer.ok())
        masters.insert(masters.begin() + 1, answer->masters().begin(), answer->masters().end());
    }
  }
  return Failed(line, last);
}

}  // namespace appendfs
