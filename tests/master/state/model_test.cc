// Runs random operations against the namespace and against a minimal reference model.

#include <iterator>
#include <map>
#include <random>
#include <string>
#include <utility>

#include "master/state/ops/trash_table.h"
#include "tests/common/test_seed.h"
#include "tests/master/state/quota_check.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

struct Node {
  v1::FileType type = v1::REGULAR;
  int links = 0;  // hard links; always 1 for a directory
  uint64_t parent = 0;
  std::map<std::string, uint64_t> names;  // directories only
  std::string trash;                      // for an orphan: its future path in the trash
};

// The expected state of the namespace. Each operation returns the expected result.
class Model {
 public:
  Model() { nodes_[kRoot] = {v1::DIRECTORY, 1, kRoot, {}}; }

  Node* Directory(uint64_t inode, Reason& reason) {
    auto found = nodes_.find(inode);
    if (found == nodes_.end()) {
      reason = v1::NO_ENTRY;
    } else if (found->second.type != v1::DIRECTORY) {
      reason = v1::NOT_DIRECTORY;
    } else {
      return &found->second;
    }
    return nullptr;
  }
  static uint64_t Find(const Node& directory, const std::string& name) {
    auto found = directory.names.find(name);
    return found == directory.names.end() ? 0 : found->second;
  }

  Reason Make(uint64_t parent, const std::string& name) {
    Reason reason = v1::REASON_UNSPECIFIED;
    Node* directory = Directory(parent, reason);
    if (!directory) return reason;
    return Find(*directory, name) ? v1::ENTRY_EXISTS : v1::REASON_UNSPECIFIED;
  }
  void Made(uint64_t parent, const std::string& name, v1::FileType type, uint64_t inode) {
    nodes_[inode] = {type, 1, parent, {}};
    nodes_[parent].names[name] = inode;
  }

  Reason Link(uint64_t inode, uint64_t parent, const std::string& name) {
    if (!nodes_.contains(inode)) return v1::NO_ENTRY;
    if (nodes_[inode].type == v1::DIRECTORY) return v1::NOT_PERMITTED;
    if (nodes_[inode].links == 0) return v1::NO_ENTRY;
    Reason reason = Make(parent, name);
    if (reason != v1::REASON_UNSPECIFIED) return reason;
    ++nodes_[inode].links;
    nodes_[parent].names[name] = inode;
    return reason;
  }

  Reason Unlink(uint64_t parent, const std::string& name, bool directory, bool open) {
    Reason reason = v1::REASON_UNSPECIFIED;
    Node* from = Directory(parent, reason);
    if (!from) return reason;
    uint64_t inode = Find(*from, name);
    if (!inode) return v1::NO_ENTRY;
    bool is_directory = nodes_[inode].type == v1::DIRECTORY;
    if (is_directory != directory) return is_directory ? v1::IS_DIRECTORY : v1::NOT_DIRECTORY;
    if (is_directory && !nodes_[inode].names.empty()) return v1::DIRECTORY_NOT_EMPTY;
    from->names.erase(name);
    Drop(inode, open, parent, name);
    return reason;
  }

  Reason Rename(uint64_t parent, const std::string& name, uint64_t new_parent,
                const std::string& new_name, TinyNamespace::RenameMode mode, bool open) {
    Reason reason = v1::REASON_UNSPECIFIED;
    Node* from = Directory(parent, reason);
    if (!from) return reason;
    Node* to = Directory(new_parent, reason);
    if (!to) return reason;
    uint64_t source = Find(*from, name), target = Find(*to, new_name);
    if (!source) return v1::NO_ENTRY;
    if (target && mode == TinyNamespace::kNoReplace) return v1::ENTRY_EXISTS;
    if (!target && mode == TinyNamespace::kExchange) return v1::NO_ENTRY;
    if (source == target) return reason;
    if (Below(new_parent, source)) return v1::INVALID;
    if (mode == TinyNamespace::kExchange) {
      if (Below(parent, target)) return v1::INVALID;
      from->names[name] = target;
      to->names[new_name] = source;
      nodes_[target].parent = parent;
    } else {
      if (target) {
        bool source_is = nodes_[source].type == v1::DIRECTORY;
        bool target_is = nodes_[target].type == v1::DIRECTORY;
        if (source_is != target_is) return target_is ? v1::IS_DIRECTORY : v1::NOT_DIRECTORY;
        if (target_is && !nodes_[target].names.empty()) return v1::DIRECTORY_NOT_EMPTY;
      }
      from->names.erase(name);
      to->names[new_name] = source;
      if (target) Drop(target, open, new_parent, new_name);
    }
    nodes_[source].parent = new_parent;
    return reason;
  }

  void Drop(uint64_t inode, bool open, uint64_t parent, const std::string& name) {
    Node& node = nodes_[inode];
    if (--node.links > 0) return;
    if (keep_ && node.type != v1::DIRECTORY) node.trash = PathOf(parent) + "/" + name;
    if (node.type == v1::DIRECTORY || !open) Leave(inode);
  }
  void PurgeOrphans() {
    std::vector<uint64_t> orphans;
    for (const auto& [inode, node] : nodes_)
      if (node.links == 0) orphans.push_back(inode);
    for (uint64_t orphan : orphans) Leave(orphan);
  }
  void Leave(uint64_t inode) {
    if (!nodes_[inode].trash.empty()) trash_[inode] = nodes_[inode].trash;
    nodes_.erase(inode);
  }

  void KeepRemoved(bool keep) { keep_ = keep; }
  void PurgeTrash(uint64_t inode) {
    trash_.erase(inode);
    if (nodes_.contains(inode) && nodes_[inode].links == 0) nodes_.erase(inode);
  }
  // Restores a file as `name`, or into `name` if that is a directory.
  Reason Restore(uint64_t inode, uint64_t parent, std::string name) {
    std::string path;
    if (trash_.contains(inode)) path = trash_[inode];
    if (nodes_.contains(inode)) path = nodes_[inode].trash;
    if (path.empty()) return v1::NO_ENTRY;
    uint64_t there = Find(nodes_[parent], name);
    if (there && nodes_[there].type == v1::DIRECTORY) {
      parent = there;
      name = path.substr(path.rfind('/') + 1);
      there = Find(nodes_[parent], name);
    }
    if (there) return v1::ENTRY_EXISTS;
    Made(parent, name, v1::REGULAR, inode);
    trash_.erase(inode);
    return v1::REASON_UNSPECIFIED;
  }
  std::string PathOf(uint64_t directory) {
    if (directory == kRoot) return "";
    const uint64_t parent = nodes_[directory].parent;
    for (const auto& [name, inode] : nodes_[parent].names)
      if (inode == directory) return PathOf(parent) + "/" + name;
    return "nowhere";
  }

  bool Below(uint64_t inode, uint64_t ancestor) {
    while (inode != ancestor && inode != kRoot) inode = nodes_[inode].parent;
    return inode == ancestor;
  }

  const std::map<uint64_t, Node>& nodes() const { return nodes_; }
  const std::map<uint64_t, std::string>& trash() const { return trash_; }

 private:
  bool keep_ = false;
  std::map<uint64_t, std::string> trash_;  // inode → its last path
  std::map<uint64_t, Node> nodes_;
};

void Compare(TinyNamespace& ns, const Model& model) {
  ASSERT_EQ(CountInodes(ns.tables()).value(), model.nodes().size() + model.trash().size());
  std::map<uint64_t, std::string> trash;
  ASSERT_TRUE(ScanTrash(ns.tables(), "", [&](TrashEntry& entry) {
                trash[entry.inode.value()] = entry.record.path();
                return true;
              }).ok());
  ASSERT_EQ(trash, model.trash());
  size_t names = 0;
  for (const auto& [inode, node] : model.nodes()) {
    v1::Attributes attributes = ns.AttributesOf(inode);
    ASSERT_EQ(attributes.type(), node.type);
    if (node.type != v1::DIRECTORY) {
      ASSERT_EQ(attributes.nlink(), static_cast<uint32_t>(node.links));
      continue;
    }
    ASSERT_EQ(attributes.sealed_bytes(), node.names.size());
    ASSERT_EQ(attributes.parent(), node.parent);
    uint32_t subdirectories = 0;
    std::vector<std::string> expected;
    for (const auto& [name, target] : node.names) {
      expected.push_back(name);
      ASSERT_EQ(ns.Find(inode, name), target);
      subdirectories += model.nodes().at(target).type == v1::DIRECTORY;
    }
    names += expected.size();
    ASSERT_EQ(attributes.nlink(), 2 + subdirectories);
    ASSERT_EQ(ns.List(inode), expected);
  }
  ASSERT_EQ(ns.CountPairs(Table::kDentries), static_cast<int>(names));
}

// One run: applies random operations to the namespace and the model, and expects the same results.
class Trial {
 public:
  explicit Trial(uint64_t seed) : random_(seed) {}

  void Step() {
    parent_ = AnyInode();
    other_ = AnyInode();
    name_ = AnyName();
    open_ = Pick(2) == 0;
    // An operation is listed several times to make it more likely.
    static constexpr void (Trial::*kWhat[])() = {
        &Trial::Make,        &Trial::Make,        &Trial::Make,        &Trial::Make,
        &Trial::Link,        &Trial::Unlink,      &Trial::Unlink,      &Trial::Rename,
        &Trial::Rename,      &Trial::KeepRemoved, &Trial::Restore,     &Trial::PurgeTrashed,
        &Trial::ChangeQuota, &Trial::CountSome,   &Trial::PurgeOrphans};
    (this->*kWhat[Pick(std::size(kWhat))])();
  }
  void Check() {
    Compare(ns_, model_);
    CheckQuotas(ns_, false);
  }
  void CheckAll() {
    Compare(ns_, model_);
    CountAll(ns_);
    CheckQuotas(ns_, true);
  }

 private:
  uint64_t Pick(uint64_t below) { return random_() % below; }
  // Returns a random inode, which sometimes does not exist.
  uint64_t AnyInode() { return Pick(4) ? 1 + Pick(highest_ + 1) : kRoot; }
  std::string AnyName() { return std::string(1, static_cast<char>('a' + Pick(5))); }

  void Expect(v1::MetaOp op, Reason expected) {
    if (open_)
      for (uint64_t inode = 1; inode <= highest_; ++inode) op.add_open_inodes(inode);
    const v1::MetaResult result = ns_.Run(op);
    ASSERT_EQ(result.error().reason(), expected)
        << op.ShortDebugString() << result.error().message();
  }

  void Make() {
    const v1::FileType type = Pick(2) ? v1::DIRECTORY : v1::REGULAR;
    const Reason expected = model_.Make(parent_, name_);
    const v1::MetaResult result = ns_.Run(ns_.MakeOp(parent_, name_, type));
    ASSERT_EQ(result.error().reason(), expected);
    if (result.has_error()) return;
    highest_ = result.make_node().entry().attributes().inode();
    model_.Made(parent_, name_, type, highest_);
  }
  void Link() {
    const Reason expected = model_.Link(other_, parent_, name_);
    Expect(ns_.LinkOp(other_, parent_, name_), expected);
  }
  void Unlink() {
    const bool directory = Pick(2) == 0;
    const Reason expected = model_.Unlink(parent_, name_, directory, open_);
    Expect(ns_.UnlinkOp(parent_, name_, directory), expected);
  }
  void Rename() {
    const auto mode = static_cast<TinyNamespace::RenameMode>(Pick(3));
    const std::string to = AnyName();
    const Reason expected = model_.Rename(parent_, name_, other_, to, mode, open_);
    Expect(ns_.RenameOp(parent_, name_, other_, to, mode), expected);
  }

  void KeepRemoved() {
    const bool keep = Pick(3) != 0;
    model_.KeepRemoved(keep);
    v1::MetaOp op;
    op.mutable_set_trash()->set_keep_seconds(keep ? 1000 : 0);
    Expect(std::move(op), v1::REASON_UNSPECIFIED);
  }
  void Restore() {
    const auto directory = model_.nodes().find(parent_);
    if (directory == model_.nodes().end() || directory->second.type != v1::DIRECTORY) return;
    v1::MetaOp op;
    op.mutable_restore_trash()->set_inode(other_);
    op.mutable_restore_trash()->set_path(model_.PathOf(parent_) + "/" + name_);
    const Reason expected = model_.Restore(other_, parent_, name_);
    Expect(std::move(op), expected);
  }
  void PurgeTrashed() {
    if (!open_) model_.PurgeTrash(other_);
    v1::MetaOp op;
    op.mutable_purge_trash()->add_inodes(other_);
    Expect(std::move(op), v1::REASON_UNSPECIFIED);
  }

  // Sets or removes a quota without limits. Its usage must still be exact.
  void ChangeQuota() {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(parent_);
    op.mutable_set_quota()->set_remove(Pick(2) == 0);
    const v1::MetaResult result = ns_.Run(op);
    ASSERT_TRUE(!result.has_error() || result.error().reason() == v1::NO_ENTRY ||
                result.error().reason() == v1::NOT_DIRECTORY);
  }
  void CountSome() {
    v1::MetaOp op;
    op.mutable_count_quotas();
    Expect(std::move(op), v1::REASON_UNSPECIFIED);
  }

  void PurgeOrphans() {
    open_ = false;
    v1::MetaOp op;
    op.mutable_purge_orphans();
    for (const auto& [orphan, node] : model_.nodes())
      if (node.links == 0) op.mutable_purge_orphans()->add_inodes(orphan);
    model_.PurgeOrphans();
    Expect(std::move(op), v1::REASON_UNSPECIFIED);
  }

  std::mt19937_64 random_;
  TinyNamespace ns_;
  Model model_;
  uint64_t highest_ = kRoot;
  // The arguments of the current step.
  uint64_t parent_ = 0, other_ = 0;
  std::string name_;
  bool open_ = false;  // all inodes count as open
};

TEST(Namespace, RandomOperations_BehaveLikeTheModel) {
  Trial trial(TestSeed());
  for (int step = 0; step < 4000; ++step) {
    SCOPED_TRACE("step " + std::to_string(step));
    trial.Step();
    if (step % 50 == 0) trial.Check();
    if (::testing::Test::HasFatalFailure()) return;
  }
  trial.CheckAll();
}

}  // namespace
}  // namespace appendfs
