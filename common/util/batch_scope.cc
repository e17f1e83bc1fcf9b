#include "common/util/batch_scope.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

thread_local BatchScope* outermost_scope = nullptr;

}  // namespace

BatchScope::BatchScope() {
  if (outermost_scope == nullptr) outermost_scope = this;
}

BatchScope::~BatchScope() {
  if (outermost_scope != this) return;
  outermost_scope = nullptr;
  for (Deferred& one : deferred_) std::move(one.flush)();
}

void BatchScope::Defer(const void* queue, absl::AnyInvocable<void() &&> flush) {
  if (outermost_scope == nullptr) return std::move(flush)();
  std::vector<Deferred>& deferred = outermost_scope->deferred_;
  if (std::ranges::find(deferred, queue, &Deferred::queue) == deferred.end())
    deferred.push_back({queue, std::move(flush)});
}

}  // namespace appendfs
