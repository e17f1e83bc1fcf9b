#include "master/auth/key_rotator.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "common/escape.h"
#include "common/security/certificate.h"
#include "common/str_cat.h"
#include "master/auth/host_state.h"
#include "master/auth/identity_lists.h"
#include "master/auth/signing.h"
#include "master/state/identity_table.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

// A new leader starts no periodic rotation for this long, so that the keys stay as they are while
// an operator may still undo an upgrade or a restore.
constexpr Duration kNotBefore = hours(24);
// Bounds of the time for which the old key stays valid. Processes that share an identity file check
// it every few seconds.
constexpr Duration kMaxGrace = seconds(30), kMinGrace = seconds(10);
// The time allowed from recording a new key until its process, or another one with the same
// identity file, presents it.
constexpr Duration kCertificateTimeout = seconds(60);
constexpr Duration kWarningLifetime = hours(24);
constexpr uint64_t kDaySeconds = 24 * 3600;
constexpr uint64_t kWarnSeconds = 30 * kDaySeconds;  // warn this long before a certificate expires
// A running chunkserver repeats its error in every heartbeat.
constexpr Duration kReloadErrorLifetime = std::chrono::seconds(30);
constexpr size_t kMaxReloadErrorBytes = 1000;

// Adds jitter: shortens the period by up to 10%, so that not all keys rotate together.
Duration WithJitter(Duration period, uint64_t number) { return period * (90 + number % 11) / 100; }

// Returns the distance between two wall clock times. The clock may have been set back between them.
Duration AbsDifference(uint64_t one_ns, uint64_t other_ns) {
  return std::chrono::nanoseconds(std::max(one_ns, other_ns) - std::min(one_ns, other_ns));
}

// Returns true if the caller's key is one that a master has recorded for this identity.
bool IsListed(const v1::IdentityRecord& identity, const KeyRotator::CallerKey& caller) {
  return KeyFingerprint(identity.public_key()) == caller.key_mark ||
         identity.former_key() == caller.key_mark;
}

}  // namespace

Duration KeyRotator::Period(const KeyValueReader& tables) const {
  const absl::StatusOr<uint64_t> set =
      GetNumber(tables, StrCat(layout::kSettingPrefix, kKeyPeriodSetting));
  return set.ok() ? milliseconds(*set) : milliseconds(kDefaultKeyPeriodMs);
}

// Returns true if a new certificate was issued but never came into use, because its process exited
// before receiving it or could not write it to disk.
bool KeyRotator::HasMissedCertificate(const CallerKey& caller,
                                      const v1::IdentityRecord& identity) const {
  if (caller.key >= identity.key() || identity.key_floor() >= identity.key()) return false;
  return AbsDifference(context_.clock.WallNanos(), identity.key_since_ns()) > kCertificateTimeout;
}

bool KeyRotator::IsDue(const KeyValueReader& tables, const CallerKey& caller,
                       const v1::IdentityRecord& identity,
                       const v1::AuthorityRecord& authority) const {
  if (IsExternalIdentity(caller.number) || identity.ended()) return false;
  if (identity.signed_by() != authority.number()) return true;
  // A CA rotation waits for every identity, so a missed certificate is reissued now instead of
  // after the next key period.
  if (!authority.former_certificate().empty()) return HasMissedCertificate(caller, identity);
  const Duration period = Period(tables);
  if (context_.clock.Monotonic() - leader_since_ < std::min(period, kNotBefore)) return false;
  const uint64_t since =
      identity.key_since_ns() != 0 ? identity.key_since_ns() : identity.joined_ns();
  return AbsDifference(context_.clock.WallNanos(), since) > WithJitter(period, caller.number);
}

v1::KeyAnswer KeyRotator::Answer(const CallerKey& caller, const std::string& next_key) {
  v1::KeyAnswer answer;
  if (caller.number == 0 || IsExternalIdentity(caller.number)) return answer;
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const auto identity = FindIdentity(*tables, caller.number);
  const auto authority = FindAuthority(*tables);
  if (!identity.ok() || !*identity || !authority.ok() || !*authority) return answer;
  if (!IsListed(**identity, caller)) return answer;
  if (!next_key.empty() && next_key == (*identity)->public_key()) {
    absl::StatusOr<std::string> signed_for =
        SignFor(context_.cluster_uuid, caller.number, **identity, **authority);
    LOG_IF(WARNING, !signed_for.ok()) << signed_for.status().message();
    if (!signed_for.ok()) return answer;
    answer.set_certificate(*std::move(signed_for));
    answer.set_authority((*authority)->certificate());
    return answer;
  }
  if (!IsDue(*tables, caller, **identity, **authority)) return answer;
  answer.set_due(true);
  if (next_key.empty()) return answer;
  v1::MetaOp op;
  v1::RenewKeyOp& renew = *op.mutable_renew_key();
  renew.set_number(caller.number);
  renew.set_shown(caller.key);
  renew.set_shown_mark(caller.key_mark);
  renew.set_public_key(next_key);
  log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>& renewed) {
    LOG_IF(WARNING, !renewed.ok()) << "cannot rotate a key: " << renewed.status().message();
  });
  return answer;
}

void KeyRotator::RecordSessionless(const CallerKey& caller, uint64_t state_number) {
  absl::MutexLock lock(&mutex_);
  sessionless_.push_back(
      {.identity = caller.number, .key = caller.key, .state_number = state_number});
}

void KeyRotator::Tick() {
  ReportRetiredKeys();
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const auto authority = FindAuthority(*tables);
  if (!authority.ok() || !*authority) return;
  std::vector<ConnectedPeer> peers = binder_.ListAll();
  std::vector<uint64_t> numbers;
  {
    absl::MutexLock lock(&mutex_);
    for (ConnectedPeer& caller : std::exchange(sessionless_, {}))
      peers.push_back(std::move(caller));
    for (const auto& [number, subject] : external_identities_) numbers.push_back(number);
  }
  // Unless a new CA is being introduced, only a peer with a new key has progress to record.
  if ((*authority)->next_certificate().empty())
    std::erase_if(peers, [this](const ConnectedPeer& peer) {
      return peer.role != v1::ROLE_MASTER && peer.key <= log_.index().KeyFloorOf(peer.identity);
    });
  for (const ConnectedPeer& peer : peers) numbers.push_back(peer.identity);
  for (const auto& [number, presented] : presented_) numbers.push_back(number);
  const absl::StatusOr<IdentityRecords> identities = ReadIdentities(*tables, numbers);
  if (!identities.ok()) return;
  RotateMasterKeys(*tables, *identities, peers, **authority);
  RecordProgress(*tables, *identities, peers, **authority);
  absl::MutexLock lock(&mutex_);
  std::erase_if(external_identities_, [&](const auto& one) {
    const auto known = identities->find(one.first);
    if (known == identities->end()) log_.AddExternalIdentity(one.second);
    return known != identities->end() && known->second.ended();
  });
}

// Starts the rotation of the master keys that are due. Masters have the CA key in their metadata,
// and sign their own certificates.
void KeyRotator::RotateMasterKeys(const KeyValueReader& tables, const IdentityRecords& identities,
                                  const std::vector<ConnectedPeer>& peers,
                                  const v1::AuthorityRecord& authority) {
  for (const ConnectedPeer& peer : peers) {
    const auto identity = identities.find(peer.identity);
    if (peer.role != v1::ROLE_MASTER || identity == identities.end()) continue;
    const CallerKey caller{peer.identity, identity->second.key(), 0};
    if (!IsDue(tables, caller, identity->second, authority)) continue;
    v1::MetaOp op;
    op.mutable_renew_key()->set_number(peer.identity);
    op.mutable_renew_key()->set_shown(identity->second.key());
    log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>&) {});
  }
}

void KeyRotator::RecordProgress(const KeyValueReader& tables, const IdentityRecords& identities,
                                std::vector<ConnectedPeer> peers,
                                const v1::AuthorityRecord& authority) {
  const Duration now = context_.clock.Monotonic();
  const Duration grace = std::clamp<Duration>(Period(tables) / 4, kMinGrace, kMaxGrace);
  const bool introduces = !authority.next_certificate().empty();
  // A master that is down cannot learn of its new key or of the new CA, and would be locked out if
  // either counted as known. Its grace periods start again when it returns.
  const std::map<uint64_t, Duration> introduced_before = std::exchange(introduced_since_, {});
  std::erase_if(presented_, [&](const auto& one) {
    const auto found = identities.find(one.first);
    return found != identities.end() && found->second.role() == v1::ROLE_MASTER &&
           std::ranges::count(peers, one.first, &ConnectedPeer::identity) == 0;
  });
  // Include peers that have disconnected since, as operators do after each command.
  for (const auto& [number, presented] : presented_)
    if (now - presented.since >= grace) peers.push_back({.identity = number, .key = presented.key});
  v1::MetaOp op;
  v1::NoteKeysOp& progress = *op.mutable_note_keys();
  for (const ConnectedPeer& peer : peers) {
    const auto found = identities.find(peer.identity);
    if (found == identities.end() || found->second.ended()) continue;
    const v1::IdentityRecord& identity = found->second;
    // A reachable master applies changes to its metadata within a second.
    const bool is_master = peer.role == v1::ROLE_MASTER;
    v1::NoteKeysOp::Note note;
    if (identity.key_floor() < identity.key() && (is_master || peer.key == identity.key()))
      presented_.try_emplace(peer.identity, PresentedKey{identity.key(), now});
    bool knows = peer.state_number >= authority.told_since();
    if (is_master && introduces) {
      const auto before = introduced_before.find(peer.identity);
      const Duration since = before == introduced_before.end() ? now : before->second;
      introduced_since_[peer.identity] = since;
      knows = now - since >= kMinGrace;
    }
    if (introduces && knows && identity.knows() <= authority.number())
      note.set_knows(authority.number() + 1);
    if (const auto presented = presented_.find(peer.identity);
        presented != presented_.end() && now - presented->second.since >= grace) {
      note.set_key_floor(presented->second.key);
      presented_.erase(presented);
    }
    if (note.knows() == 0 && note.key_floor() == 0) continue;
    note.set_number(peer.identity);
    *progress.add_notes() = note;
  }
  if (!progress.notes().empty())
    log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>&) {});
}

void KeyRotator::ReportRetiredKeys() {
  const std::vector<Subject> returned = context_.credentials.TakeOldKeyPeers();
  const std::vector<Subject> externals = context_.credentials.TakeExternalPeers();
  const Duration now = context_.clock.Monotonic();
  absl::MutexLock lock(&mutex_);
  std::erase_if(retired_key_warnings_,
                [&](const Warning& one) { return now - one.since > kWarningLifetime; });
  for (const Subject& subject : returned) {
    const std::string text =
        StrCat("a retired key of ", RoleName(subject.role), " ", subject.name,
               " was presented: its identity was copied or restored from a backup; unless you know "
               "the cause, run 'appendfs admin identities rm ",
               subject.number, "' and enrol it again");
    if (std::ranges::find(retired_key_warnings_, text, &Warning::text) ==
        retired_key_warnings_.end())
      context_.events.Emit({"key-returned", ClusterEvent::Level::kWarning, text});
    std::erase_if(retired_key_warnings_, [&](const Warning& one) { return one.text == text; });
    retired_key_warnings_.push_back({text, now});
  }
  for (const Subject& subject : externals) external_identities_[subject.number] = subject;
  if (const auto own = context_.credentials.identity();
      own && IsExternalIdentity(own->subject().number))
    external_identities_[own->subject().number] = own->subject();
}

std::vector<std::string> KeyRotator::Warnings() const {
  std::vector<std::string> warnings;
  const uint64_t now = context_.clock.WallNanos() / 1'000'000'000;
  std::vector<Subject> expiring;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [number, subject] : external_identities_)
      if (subject.expires_at < now + kWarnSeconds) expiring.push_back(subject);
  }
  if (!expiring.empty()) {
    // The certificate of every terminated host expires in the end.
    const HostStates hosts(context_.connected);
    std::erase_if(expiring, [&hosts](const Subject& subject) {
      return IsMountRole(subject.role) &&
             hosts.Of(subject.number, subject.role) != v1::HOST_RUNNING;
    });
  }
  absl::MutexLock lock(&mutex_);
  for (const Warning& one : retired_key_warnings_) warnings.push_back(one.text);
  const auto when = [now](uint64_t expiry) {
    return expiry <= now ? "has expired"
                         : StrCat("expires in ", (expiry - now) / kDaySeconds, " days");
  };
  for (const Subject& subject : expiring)
    warnings.push_back(StrCat("the certificate of ", RoleName(subject.role), " ", subject.name, " ",
                              when(subject.expires_at),
                              ": install a new one in its --identity directory"));
  if (const auto own = context_.credentials.identity();
      own && own->ca_expires_at() != 0 && own->ca_expires_at() < now + kWarnSeconds)
    warnings.push_back(StrCat("a certificate of the external CA ", when(own->ca_expires_at()),
                              ": renew it and give every program a new ca.crt and tls.crt"));
  if (const std::string error = context_.credentials.reload_error(); !error.empty())
    warnings.push_back(StrCat("the leading master keeps its old identity: ", error));
  for (const auto& [number, error] : reload_errors_)
    if (context_.clock.Monotonic() - error.since < kReloadErrorLifetime)
      warnings.push_back(error.text);
  return warnings;
}

void KeyRotator::RecordReloadError(const Subject& peer, const std::string& error) {
  absl::MutexLock lock(&mutex_);
  reload_errors_.erase(peer.number);
  if (error.empty()) return;
  reload_errors_[peer.number] = {
      StrCat(RoleName(peer.role), " ", peer.name,
             " keeps its old identity: ", EscapeControls(error.substr(0, kMaxReloadErrorBytes))),
      context_.clock.Monotonic()};
}

}  // namespace appendfs
