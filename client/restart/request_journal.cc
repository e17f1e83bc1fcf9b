#include "client/restart/request_journal.h"

namespace appendfs {
namespace {

constexpr RecordKind kNoteKinds[] = {RecordKind::kWriteOutcome,  RecordKind::kMutation,
                                     RecordKind::kLockCall,      RecordKind::kParkedRequest,
                                     RecordKind::kOfflineCreate, RecordKind::kRequestBegun};

thread_local uint64_t current_request = 0;

uint64_t NoteBit(RecordKind kind) { return uint64_t{1} << static_cast<uint64_t>(kind); }

}  // namespace

RequestJournal::Scope::Scope(uint64_t request) { current_request = request; }

RequestJournal::Scope::~Scope() { current_request = 0; }

uint64_t RequestJournal::Current() { return current_request; }

void RequestJournal::Begin(uint64_t request) {
  absl::MutexLock lock(&mutex_);
  pending_.try_emplace(request, 0);
}

void RequestJournal::End(uint64_t request) {
  absl::MutexLock lock(&mutex_);
  const auto found = pending_.find(request);
  if (found == pending_.end()) return;
  for (const RecordKind kind : kNoteKinds)
    if ((found->second & NoteBit(kind)) != 0) records_.Erase({kind, request});
  pending_.erase(found);
}

bool RequestJournal::IsPending(uint64_t request) const {
  absl::MutexLock lock(&mutex_);
  return pending_.contains(request);
}

void RequestJournal::AdoptNotes() {
  absl::MutexLock lock(&mutex_);
  for (const RecordKind kind : kNoteKinds) {
    for (const SharedRecords::Record& note : records_.List(kind)) {
      if (const auto found = pending_.find(note.key.id); found != pending_.end())
        found->second |= NoteBit(kind);
      else
        records_.Erase(note.key);
    }
  }
}

void RequestJournal::Note(uint64_t request, RecordKind kind, SharedRecords::Numbers numbers,
                          std::string_view bytes) {
  NoteAll({request}, kind, numbers, bytes);
}

void RequestJournal::NoteAll(absl::Span<const uint64_t> requests, RecordKind kind,
                             SharedRecords::Numbers numbers, std::string_view bytes) {
  absl::MutexLock lock(&mutex_);
  for (const uint64_t request : requests) {
    const auto found = pending_.find(request);
    if (found == pending_.end()) continue;
    records_.Put({kind, request}, numbers, bytes);
    found->second |= NoteBit(kind);
  }
}

std::optional<SharedRecords::Record> RequestJournal::FindNote(uint64_t request,
                                                              RecordKind kind) const {
  absl::MutexLock lock(&mutex_);
  const auto found = pending_.find(request);
  if (found == pending_.end() || (found->second & NoteBit(kind)) == 0) return std::nullopt;
  return records_.Get({kind, request});
}

}  // namespace appendfs
