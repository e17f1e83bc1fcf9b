#include "client/spool/spool_totals.h"

#include <ranges>

namespace appendfs {

void SpoolTotals::Set(InodeId inode, std::optional<Log> log) {
  if (const auto before = logs_.extract(inode)) Count(inode, before.mapped(), -1);
  if (log) Count(inode, logs_[inode] = *std::move(log), 1);
  unshared_.insert(inode);
}

void SpoolTotals::Count(InodeId inode, const Log& log, int sign) {
  const auto add = [sign](uint64_t& sum, uint64_t value) {
    sum = sign > 0 ? sum + value : sum - value;
  };
  const auto put = [sign](auto& all, auto value) {
    sign > 0 ? all.insert(value) : all.erase(all.find(value));
  };
  for (const auto field : {&Log::written_batches, &Log::batches, &Log::provisional_files,
                           &Log::unwritten_provisional_bytes})
    add(sums_.*field, log.*field);
  if (log.oldest_ns) put(oldest_ns_, *log.oldest_ns);
  put(oldest_held_, log.held.oldest);
  put(newest_held_, log.held.newest);

  const ShareKey key(log.name, log.name.empty() ? inode : InodeId());
  uint64_t& bytes = share_bytes_[key];
  shares_by_size_.erase({bytes, key});
  add(bytes, log.journal_bytes);
  if (bytes == 0)
    share_bytes_.erase(key);
  else
    shares_by_size_.emplace(bytes, key);
}

void SpoolTotals::AddTo(SpoolContents& contents) const {
  contents.batches = sums_.batches;
  contents.provisional_files = sums_.provisional_files;
  contents.unwritten_provisional_bytes = sums_.unwritten_provisional_bytes;
  contents.oldest_ns = oldest_ns_.empty() ? 0 : *oldest_ns_.begin();
  contents.held = logs_.empty() ? SequenceRange::Empty()
                                : SequenceRange{*oldest_held_.begin(), *newest_held_.rbegin()};
}

void SpoolTotals::UpdateShares(std::map<std::string, uint64_t> refused, SpoolShares& shares) {
  for (const InodeId inode : std::exchange(unshared_, {}))
    if (const auto log = logs_.find(inode); log != logs_.end())
      shares.journal_bytes[inode] = log->second.journal_bytes;
    else
      shares.journal_bytes.erase(inode);
  for (auto& [name, bytes] : refused)
    if (const auto share = share_bytes_.find({name, InodeId()}); share != share_bytes_.end())
      bytes += share->second;
  for (const auto& [bytes, key] : shares_by_size_ | std::views::reverse) {
    if (!shares.budget.IsLarge(bytes)) break;
    if (key.first.empty())
      shares.budget.AddLarge(bytes);
    else
      refused.emplace(key.first, bytes);
  }
  std::erase_if(refused, [&](const auto& path) { return !shares.budget.IsLarge(path.second); });
  for (const auto& [name, bytes] : refused) shares.budget.AddLarge(bytes);
  shares.large_paths = std::move(refused);
}

}  // namespace appendfs
