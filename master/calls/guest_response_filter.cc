#include "master/calls/guest_response_filter.h"

#include "common/security/grant.h"
#include "master/calls/guest_mode.h"
#include "master/calls/guest_request_filter.h"

namespace appendfs {

std::string GuestResponseFilter::GrantFor(InodeId inode) const {
  return SignGrant({guest_.number, client_, inode, guest_.guest_export.rights()}, guest_.key);
}

void GuestResponseFilter::FilterAttributes(v1::Attributes& attributes) const {
  if (attributes.inode() == guest_.guest_export.directory())
    attributes.set_parent(attributes.inode());
  if (guest_.guest_export.has_owner() && attributes.uid() == guest_.guest_export.owner().uid())
    attributes.set_mode(GuestMode(attributes.mode()));
}

void GuestResponseFilter::FilterPlan(v1::FilePlan& plan) const {
  if (!plan.chunks().empty()) {
    const std::string grant = GrantFor(InodeId(plan.attributes().inode()));
    for (v1::Chunk& chunk : *plan.mutable_chunks()) chunk.set_grant(grant);
    if (plan.has_last_chunk()) plan.mutable_last_chunk()->set_grant(grant);
  }
  FilterAttributes(*plan.mutable_attributes());
}

void GuestResponseFilter::FilterEntry(v1::Entry& entry) const {
  const InodeId inode(entry.attributes().inode());
  // A file that was hard-linked from outside before the directory was exported may belong to the
  // outside directory. The guest then gets no access to its chunks.
  if (entry.attributes().type() != v1::DIRECTORY && entry.attributes().nlink() > 1 &&
      !IsInGuestRoot(guest_, inode, tables_).value_or(false)) {
    entry.clear_tail();
    entry.clear_opened();
  }
  if (entry.has_tail()) entry.mutable_tail()->set_grant(GrantFor(inode));
  if (entry.has_opened()) FilterPlan(*entry.mutable_opened());
  FilterAttributes(*entry.mutable_attributes());
}

template <class Response>
void GuestResponseFilter::FilterChangedEntries(Response& response) const {
  if (!response.has_after()) return;
  for (v1::Entry& entry : *response.mutable_after()->mutable_entries()) FilterEntry(entry);
}

// A new response must not compile until it has a case here. Otherwise it could reach a guest with
// unfiltered entries, or with chunks that have no grant.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"

void GuestResponseFilter::Filter(InodeId requested, v1::MasterAnswer& answer) const {
  using Is = v1::MasterAnswer;
  switch (answer.answer_case()) {
    case Is::kOpenSession:
      answer.mutable_open_session()->set_root(guest_.guest_export.directory());
      answer.mutable_open_session()->set_rights(guest_.guest_export.rights());
      return;
    case Is::kEntry: return FilterEntry(*answer.mutable_entry());
    case Is::kMakeNode:
      FilterEntry(*answer.mutable_make_node()->mutable_entry());
      return FilterChangedEntries(*answer.mutable_make_node());
    case Is::kUnlink: return FilterChangedEntries(*answer.mutable_unlink());
    case Is::kRename: return FilterChangedEntries(*answer.mutable_rename());
    case Is::kReadDirectory: {
      v1::ReadDirectoryResponse& page = *answer.mutable_read_directory();
      if (requested.value() == guest_.guest_export.directory()) page.set_parent(requested.value());
      for (v1::DirectoryEntry& entry : *page.mutable_entries())
        if (entry.has_entry()) FilterEntry(*entry.mutable_entry());
      return;
    }
    case Is::kPlan: return FilterPlan(*answer.mutable_plan());
    case Is::kOpenTail:
      if (!answer.open_tail().has_tail()) return;  // a sealed file has no tail chunk
      return answer.mutable_open_tail()->mutable_tail()->set_grant(GrantFor(requested));
    case Is::kKeepAlive:
      return answer.mutable_keep_alive()->set_rights(guest_.guest_export.rights());
    // The following response types contain no entries and no chunks, so they need no filtering.
    case Is::kCloseSession:
    case Is::kReadLink:
    case Is::kStatFs:
    case Is::kGetXattr:
    case Is::kListXattrs:
    case Is::kSetXattr:
    case Is::kRemoveXattr:
    case Is::kRelease:
    case Is::kReportReplica:
    case Is::kReportLink:
    case Is::ANSWER_NOT_SET: return;
  }
}

#pragma GCC diagnostic pop

}  // namespace appendfs
