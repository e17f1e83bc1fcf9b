#include "client/offline/name_table.h"

namespace appendfs {

KnownName* NameTable::Find(InodeId inode) const {
  const auto found = by_inode_.find(inode);
  return found == by_inode_.end() ? nullptr : &*found->second;
}

KnownName* NameTable::Find(InodeId parent, std::string_view name) const {
  const auto found = by_name_.find(std::pair(parent, std::string(name)));
  return found == by_name_.end() ? nullptr : &*found->second;
}

void NameTable::Put(KnownName entry) {
  Erase(entry.parent, entry.name);
  if (const auto same = by_inode_.find(entry.node.inode); same != by_inode_.end())
    Erase(same->second);
  if (entries_.size() >= capacity_) Erase(entries_.begin());
  const Position position = entries_.insert(entries_.end(), std::move(entry));
  by_inode_[position->node.inode] = position;
  by_name_[std::pair(position->parent, position->name)] = position;
}

bool NameTable::Erase(InodeId parent, std::string_view name) {
  const auto found = by_name_.find(std::pair(parent, std::string(name)));
  if (found == by_name_.end()) return false;
  Erase(found->second);
  return true;
}

void NameTable::Erase(Position position) {
  by_inode_.erase(position->node.inode);
  by_name_.erase(std::pair(position->parent, position->name));
  entries_.erase(position);
}

}  // namespace appendfs
