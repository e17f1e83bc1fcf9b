#include "cli/support/renew_key.h"

#include <chrono>
#include <memory>
#include <optional>
#include <thread>

#include "client/rpc/load_credentials.h"
#include "common/security/key_renewal.h"

namespace appendfs::cli {
namespace {

constexpr int kMaxCalls = 20;
constexpr auto kSigningPollInterval = std::chrono::milliseconds(10);

// Saves `identity` and the latest security state to the identity file, and starts using the
// identity. Returns false if that fails.
bool SaveIdentity(const Context& context, const std::shared_ptr<const Identity>& identity,
                  Credentials& credentials) {
  absl::StatusOr<std::optional<StoredIdentity>> stored =
      FindIdentityInCluster(identity->subject().cluster_uuid, context.identity, v1::ROLE_OPERATOR);
  if (!stored.ok() || !*stored || !((*stored)->identity->subject() == identity->subject()))
    return false;
  (*stored)->identity = identity;
  (*stored)->state = credentials.state();
  (*stored)->state.clear_open_servers();
  return SaveIdentityTo(**stored, context.identity).ok() && credentials.SetIdentity(identity).ok();
}

// Saves new addresses with the identity, so that later commands survive the replacement of masters.
void SaveMasters(const Context& context, const Identity& identity, const AddressList& announced) {
  const absl::StatusOr<ClientOptions> options = context.Options();
  if (!options.ok() || options->master.starts_with("unix:")) return;
  auto stored =
      FindIdentityInCluster(identity.subject().cluster_uuid, context.identity, v1::ROLE_OPERATOR);
  if (stored.ok() && *stored &&
      LearnMasters(options->master, context.identity, announced, **stored))
    SaveIdentityTo(**stored, context.identity).IgnoreError();  // the next command tries again
}

}  // namespace

void RenewKeyIfDue(const Context& context, const MasterAdminClient& master) {
  const std::shared_ptr<Credentials>& credentials = master.options().credentials;
  if (!credentials || !credentials->identity() ||
      IsExternalIdentity(credentials->identity()->subject().number))
    return;
  // Mounts rotate their own keys, and the master would audit this request as a refusal.
  const v1::Role role = credentials->identity()->subject().role;
  if (role != v1::ROLE_OPERATOR && role != v1::ROLE_VIEWER) return;
  KeyRenewal renewal;
  for (int calls = 0; calls < kMaxCalls; ++calls) {
    v1::RenewKeyRequest request;
    request.set_security_number(credentials->state_number());
    request.set_next_key(renewal.next_key());
    const absl::StatusOr<v1::RenewKeyResponse> answer = master.Call(request);
    if (answer.ok() && calls == 0)
      SaveMasters(context, *credentials->identity(),
                  {answer->masters().begin(), answer->masters().end()});
    if (!answer.ok() || answer->security().number() == 0) return;
    const bool knows_more = answer->security().number() != credentials->state_number();
    credentials->UpdateState(answer->security());
    const auto renewed = renewal.OnAnswer(answer->security().yours(), *credentials->identity());
    if (renewed || knows_more) {
      if (!SaveIdentity(context, renewed ? renewed : credentials->identity(), *credentials)) return;
    } else if (renewal.next_key().empty()) {
      return;
    }
    if (!renewal.next_key().empty()) std::this_thread::sleep_for(kSigningPollInterval);
  }
}

}  // namespace appendfs::cli
