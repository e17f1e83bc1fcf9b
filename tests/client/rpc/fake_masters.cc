#include "tests/client/rpc/fake_masters.h"

#include <algorithm>

#include "common/link/server_stream.h"
#include "common/protocol.h"
#include "common/str_cat.h"

namespace appendfs {

class FakeMasters::Clients final : public ServerStream<v1::MasterAnswer> {
 public:
  Clients(std::shared_ptr<FrameLink> link, FakeMasters& masters, Node& node)
      : ServerStream(link), link_(std::move(link)), masters_(masters), node_(node) {}

 private:
  absl::Status OnHello(const FrameParser::Frame&) override { return masters_.Admit(node_, link_); }
  void FillHelloResponse(v1::MasterAnswer& greeting) override {
    absl::MutexLock lock(&masters_.mutex_);
    greeting.set_incarnation(node_.leads_as);
  }
  absl::Status OnMessage(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::MasterCall>(frame));
    v1::MasterAnswer answer = masters_.Answer(node_, call);
    if (!answer.has_error() && answer.answer_case() == v1::MasterAnswer::ANSWER_NOT_SET)
      return absl::OkStatus();
    answer.set_id(call.id());
    if (call.watch()) answer.set_watched_ms(masters_.lease_ms_);
    replies().AddSeparate([&](auto& parcel) { parcel.header = std::move(answer); });
    return absl::OkStatus();
  }
  void OnEnded() override {}

  const std::shared_ptr<FrameLink> link_;
  FakeMasters& masters_;
  Node& node_;
};

class FakeMasters::LeaderPolls final : public ServerStream<v1::LeaderAnswer> {
 public:
  LeaderPolls(std::shared_ptr<FrameLink> link, FakeMasters& masters, Node& node)
      : ServerStream(std::move(link)), masters_(masters), node_(node) {}
  void Respond(uint64_t id, v1::LeaderAnswer answer) {
    answer.set_id(id);
    replies().AddSeparate([&](auto& parcel) { parcel.header = std::move(answer); });
    Pump();
  }

 private:
  absl::Status OnHello(const FrameParser::Frame&) override { return absl::OkStatus(); }
  absl::Status OnMessage(const FrameParser::Frame& frame) override {
    APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::LeaderCall>(frame));
    v1::LeaderAnswer answer;
    {
      absl::MutexLock lock(&masters_.mutex_);
      masters_.WaitWhileHanging(node_);
      ++masters_.leader_polls_;
      answer = masters_.LeaderInfo();
      if (answer.incarnation() <= call.newer_than()) {
        node_.polls.push_back(
            {std::static_pointer_cast<LeaderPolls>(shared_from_this()), call.id()});
        return absl::OkStatus();
      }
    }
    Respond(call.id(), std::move(answer));
    return absl::OkStatus();
  }
  void OnEnded() override {}

  FakeMasters& masters_;
  Node& node_;
};

FakeMasters::FakeMasters(int count) {
  for (int i = 0; i < count; ++i) nodes_.push_back(std::make_unique<Node>());
  for (const auto& node : nodes_) {
    node->threads = std::make_unique<IoThreads>("master");
    node->port = *SharedPort::Listen(
        *node->threads, "127.0.0.1:0",
        [this, &node = *node](LinkKind kind, const std::shared_ptr<FrameLink>& link)
            -> std::shared_ptr<FrameLink::Owner> {
          if (kind == LinkKind::kLeader) return std::make_shared<LeaderPolls>(link, *this, node);
          return std::make_shared<Clients>(link, *this, node);
        },
        nullptr);
  }
}

FakeMasters::~FakeMasters() {
  for (size_t i = 0; i < nodes_.size(); ++i) Resume(static_cast<int>(i));
  for (const auto& node : nodes_) node->threads->Stop();
}

std::string FakeMasters::address(int which) const {
  return StrCat("127.0.0.1:", nodes_[static_cast<size_t>(which)]->port->port());
}
std::string FakeMasters::All() const {
  std::string all;
  for (int i = 0; i < static_cast<int>(nodes_.size()); ++i)
    all += StrCat(i == 0 ? "" : ",", address(i));
  return all;
}

void FakeMasters::NameAll(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  name_ = address;
}
std::string FakeMasters::NameOf(int which) const { return name_.empty() ? address(which) : name_; }

v1::LeaderAnswer FakeMasters::LeaderInfo() const {
  v1::LeaderAnswer answer;
  if (leader_ != kNoLeader) {
    answer.set_incarnation(incarnation_);
    answer.set_leader(NameOf(leader_));
  }
  for (int i = 0; i < static_cast<int>(nodes_.size()); ++i) answer.add_masters(NameOf(i));
  return answer;
}

void FakeMasters::Lead(int which) {
  std::vector<std::shared_ptr<FrameLink>> closed;
  std::vector<Poll> answered;
  v1::LeaderAnswer update;
  {
    absl::MutexLock lock(&mutex_);
    leader_ = which;
    for (int i = 0; i < static_cast<int>(nodes_.size()); ++i) {
      Node& node = *nodes_[static_cast<size_t>(i)];
      if (node.hangs) continue;
      for (const auto& known : std::exchange(node.clients, {}))
        if (auto link = known.lock()) closed.push_back(std::move(link));
      node.leads_as = i == which ? ++incarnation_ : 0;
      node.drops = false;
      if (which == kNoLeader) continue;
      answered.insert(answered.end(), node.polls.begin(), node.polls.end());
      node.polls.clear();
    }
    update = LeaderInfo();
  }
  for (const auto& link : closed) link->Close();
  for (const Poll& poll : answered)
    if (const auto from = poll.from.lock()) from->Respond(poll.id, update);
}

void FakeMasters::Hang(int which) {
  absl::MutexLock lock(&mutex_);
  Node& node = *nodes_[static_cast<size_t>(which)];
  node.hangs = true;
  node.mtime_ns = mtime_ns_;
}
void FakeMasters::Resume(int which) {
  absl::MutexLock lock(&mutex_);
  nodes_[static_cast<size_t>(which)]->hangs = false;
}
void FakeMasters::WaitWhileHanging(const Node& node) const {
  auto runs = [&node] { return !node.hangs; };
  mutex_.Await(absl::Condition(&runs));
}
void FakeMasters::DropAnswers(int which) {
  absl::MutexLock lock(&mutex_);
  nodes_[static_cast<size_t>(which)]->drops = true;
}

absl::Status FakeMasters::Admit(Node& node, const std::shared_ptr<FrameLink>& link) {
  absl::MutexLock lock(&mutex_);
  WaitWhileHanging(node);
  ++client_links_;
  if (node.leads_as == 0) return MakeError(v1::NOT_LEADER, "this master does not lead");
  node.clients.push_back(link);
  return absl::OkStatus();
}

std::vector<std::string> FakeMasters::Named() const {
  std::vector<std::string> names;
  for (int i = 0; nodes_.size() > 1 && i < static_cast<int>(nodes_.size()); ++i)
    names.push_back(NameOf(i));
  return names;
}

v1::MasterAnswer FakeMasters::Answer(Node& node, const v1::MasterCall& call) {
  absl::MutexLock lock(&mutex_);
  WaitWhileHanging(node);
  v1::MasterAnswer answer;
  const bool leads = node.leads_as == incarnation_ && leader_ != kNoLeader;
  if (call.has_open_session()) {
    v1::OpenSessionResponse& opened = *answer.mutable_open_session();
    *opened.mutable_version() = OurProtocol();
    opened.set_client_id(++last_client_);
    opened.set_cluster_uuid("ours");
    opened.set_incarnation(node.leads_as);
    opened.set_session_timeout_ms(600'000);
    for (const std::string& name : Named()) opened.add_masters(name);
  } else if (call.has_keep_alive()) {
    ++keep_alives_;
    if (call.keep_alive().reclaim()) reclaims_.push_back(call.keep_alive());
    answer.mutable_keep_alive()->set_incarnation(node.leads_as);
    for (const std::string& name : Named()) answer.mutable_keep_alive()->add_masters(name);
  } else if (call.has_close_session()) {
    answer.mutable_close_session();
  } else if (call.has_get_attributes()) {
    v1::Attributes& attributes = *answer.mutable_entry()->mutable_attributes();
    attributes.set_inode(call.get_attributes().inode());
    attributes.set_mtime_ns(leads ? mtime_ns_ : node.mtime_ns);
  } else if (call.has_make_node()) {
    if (call.incarnation() == 0) ++changes_for_any_;
    if (call.incarnation() != 0 && call.incarnation() != node.leads_as) {
      *answer.mutable_error() = ToProto(MakeError(v1::NOT_LEADER, "meant for another"));
      return answer;
    }
    if (!leads) return answer;  // a deposed master cannot commit
    const v1::MutationId& id = call.make_node().mutation();
    const auto [result, is_new] =
        results_.try_emplace({id.client_id(), id.sequence()}, results_.size() + 2);
    if (is_new) ++made_[call.make_node().name()];
    if (node.drops) return answer;
    answer.mutable_make_node()->set_created(true);
    answer.mutable_make_node()->mutable_entry()->mutable_attributes()->set_inode(result->second);
  }
  return answer;
}

void FakeMasters::SetTime(uint64_t mtime_ns) {
  absl::MutexLock lock(&mutex_);
  mtime_ns_ = mtime_ns;
}

bool FakeMasters::AwaitPolls(int count) const {
  absl::MutexLock lock(&mutex_);
  auto held = [this, count]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    int all = 0;
    for (const auto& node : nodes_)
      if (std::ranges::any_of(node->polls, [](const auto& one) { return !one.from.expired(); }))
        ++all;
    return all >= count;
  };
  return mutex_.AwaitWithTimeout(absl::Condition(&held), absl::Seconds(30));
}

std::map<std::string, int> FakeMasters::made() const {
  absl::MutexLock lock(&mutex_);
  return made_;
}
int FakeMasters::changes_for_any() const {
  absl::MutexLock lock(&mutex_);
  return changes_for_any_;
}
std::vector<v1::KeepAliveRequest> FakeMasters::reclaims() const {
  absl::MutexLock lock(&mutex_);
  return reclaims_;
}
int FakeMasters::client_links() const {
  absl::MutexLock lock(&mutex_);
  return client_links_;
}
int FakeMasters::leader_polls() const {
  absl::MutexLock lock(&mutex_);
  return leader_polls_;
}

}  // namespace appendfs
