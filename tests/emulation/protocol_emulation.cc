#include "tests/emulation/protocol_emulation.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "common/protocol.h"

namespace appendfs {
namespace {

constexpr ProtocolAddition kAdditions[] = {
    {"appendfs.v1.AppendBatch.waited_us", 2},
    {"appendfs.v1.DiskInfo.scrub", 2},
    {"appendfs.v1.HeartbeatRequest.pressure", 2},
    {"appendfs.v1.HeartbeatRequest.settings", 2},
    {"appendfs.v1.HeartbeatResponse.settings", 2},
    {"appendfs.v1.RegisterRequest.domain", 2},
    {"appendfs.v1.AppendBatch.closes", 3},
    {"appendfs.v1.AppendOutcome.bytes", 3},
    {"appendfs.v1.ClientHello.origin", 3},
    {"appendfs.v1.DataHello.origin", 3},
    {"appendfs.v1.FilePlan.appendable", 3},
    {"appendfs.v1.HeartbeatRequest.starting", 3},
    {"appendfs.v1.LengthsChanged.items", 3},
    {"appendfs.v1.MakeNodeRequest.appends", 3},
    {"appendfs.v1.ServerEvent.end", 3},
    {"appendfs.v1.TailLengthsRequest.watch_ms", 3},
    {"appendfs.v1.AppendOutcome.ending", 3},
    {"appendfs.v1.HeartbeatResponse.ending_chunks", 3},
    {"appendfs.v1.CommandOrigin.generation", 4},
    {"appendfs.v1.HeartbeatResponse.masters", 4},
    {"appendfs.v1.KeepAliveResponse.masters", 4},
    {"appendfs.v1.MasterAnswer.incarnation", 4},
    {"appendfs.v1.MasterCall.incarnation", 4},
    {"appendfs.v1.OpenSessionResponse.masters", 4},
    {"appendfs.v1.RegisterRequest.generation", 4},
    {"appendfs.v1.RegisterResponse.generation", 4},
    {"appendfs.v1.RegisterResponse.masters", 4},
    {"appendfs.v1.HeartbeatRequest.security_number", 5},
    {"appendfs.v1.HeartbeatResponse.join", 5},
    {"appendfs.v1.HeartbeatResponse.security", 5},
    {"appendfs.v1.KeepAliveRequest.security_number", 5},
    {"appendfs.v1.KeepAliveResponse.join", 5},
    {"appendfs.v1.KeepAliveResponse.security", 5},
    {"appendfs.v1.OpenSessionResponse.join", 5},
    {"appendfs.v1.OpenSessionResponse.security", 5},
    {"appendfs.v1.RegisterResponse.security", 5},
    {"appendfs.v1.AppendBatch.grant", 6},
    {"appendfs.v1.Chunk.grant", 6},
    {"appendfs.v1.DiskInfo.compressed_bytes", 6},
    {"appendfs.v1.DiskInfo.plain_bytes", 6},
    {"appendfs.v1.FilePlan.sealed", 6},
    {"appendfs.v1.HeartbeatRequest.at_rest", 6},
    {"appendfs.v1.HeartbeatRequest.grant_key", 6},
    {"appendfs.v1.HeartbeatResponse.compress", 6},
    {"appendfs.v1.HeartbeatResponse.grant_keys", 6},
    {"appendfs.v1.OpenSessionResponse.rights", 6},
    {"appendfs.v1.OpenSessionResponse.root", 6},
    {"appendfs.v1.ReadRequest.grant", 6},
    {"appendfs.v1.RegisterResponse.grant_keys", 6},
    {"appendfs.v1.TailLengthsRequest.Item.grant", 6},
    {"appendfs.v1.ConsensusMessage.most", 7},
    {"appendfs.v1.ConsensusMessage.tables", 7},
    {"appendfs.v1.ConsensusMessage.usual_us", 7},
    {"appendfs.v1.MasterState.differs", 7},
    {"appendfs.v1.MasterState.usual_sync_us", 7},
    {"appendfs.v1.TableChanges.sums", 7},
    {"appendfs.v1.ConformRequest.Item.sha256", 7},
    {"appendfs.v1.ConformRequest.Item.tell_sha256", 7},
    {"appendfs.v1.ConformRequest.Part.sha256", 7},
    {"appendfs.v1.ConformResponse.Item.sha256", 7},
    {"appendfs.v1.KeepAliveRequest.spool", 7},
    {"appendfs.v1.OpenTailRequest.asks_accepted", 7},
    {"appendfs.v1.OpenTailResponse.accepted", 7},
    {"appendfs.v1.OpenSessionRequest.spool", 7},
    {"appendfs.v1.HeartbeatRequest.next_key", 7},
    {"appendfs.v1.KeepAliveRequest.next_key", 7},
    {"appendfs.v1.KeepAliveResponse.rights", 7},
    {"appendfs.v1.SecurityState.authorities", 7},
    {"appendfs.v1.SecurityState.distrusted", 7},
    {"appendfs.v1.SecurityState.keys", 7},
    {"appendfs.v1.SecurityState.yours", 7},
    {"appendfs.v1.CommandOrigin.position", 8},
    {"appendfs.v1.HeartbeatRequest.position", 8},
    {"appendfs.v1.HeartbeatResponse.position", 8},
    {"appendfs.v1.RegisterRequest.position", 8},
    {"appendfs.v1.RegisterResponse.position", 8},
    {"appendfs.v1.ClientMemory.Outcome.crc32c", 8},
    {"appendfs.v1.CloseSessionRequest.delivered", 8},
    {"appendfs.v1.KeepAliveRequest.inherited", 8},
    {"appendfs.v1.KeepAliveResponse.spool_state", 8},
    {"appendfs.v1.OpenSessionRequest.previous_owner", 8},
    {"appendfs.v1.OpenSessionRequest.resume_client_id", 8},
    {"appendfs.v1.OpenSessionRequest.spool_owner", 8},
    {"appendfs.v1.OpenSessionResponse.spool_owner", 8},
    {"appendfs.v1.SpoolFill.refused_records", 8},
    {"appendfs.v1.ConsensusMessage.rollback", 8},
    {"appendfs.v1.MasterState.rolled_back", 8},
    {"appendfs.v1.DataAnswer.time_index", 9},
    {"appendfs.v1.DataCall.time_index", 9},
    {"appendfs.v1.FilePlan.is_final", 9},
    {"appendfs.v1.FilePlan.last_chunk", 10},
    {"appendfs.v1.GetPlanRequest.page", 10},
    {"appendfs.v1.LookupRequest.page", 10},
    {"appendfs.v1.OpenRequest.page", 10},
    {"appendfs.v1.ReadyBatch.forward_to", 10},
    {"appendfs.v1.ReadyBatch.forwarded_for", 10},
    {"appendfs.v1.ReplicateReply.supports_forwarding", 10},
    {"appendfs.v1.KeepAliveRequest.path_claim", 10},
    {"appendfs.v1.KeepAliveResponse.path_claim", 10},
    {"appendfs.v1.KeepAliveRequest.program_version", 11},
    {"appendfs.v1.OpenSessionRequest.program_version", 11},
    {"appendfs.v1.RegisterRequest.program_version", 11},
    {"appendfs.v1.Chunk.tier", 11},
    {"appendfs.v1.HeartbeatResponse.archives_data", 11},
    {"appendfs.v1.Entry.no_xattrs", 11},
    {"appendfs.v1.ListTrashRequest.include_open", 11},
    {"appendfs.v1.OpenSessionRequest.request_id", 11},
    {"appendfs.v1.CommandOrigin.start_id", 12},
    {"appendfs.v1.ConformRequest.Item.rescue_handle", 12},
    {"appendfs.v1.ConformRequest.Item.rescues", 12},
    {"appendfs.v1.ConformRequest.Item.salvage", 12},
    {"appendfs.v1.DiskInfo.position", 12},
    {"appendfs.v1.Error.detail", 12},
    {"appendfs.v1.Error.paths", 12},
    {"appendfs.v1.FetchRequest.salvage", 12},
    {"appendfs.v1.GetStatusResponse.problems", 12},
    {"appendfs.v1.HeartbeatRequest.clock_offset_ns", 12},
    {"appendfs.v1.HeartbeatRequest.probes", 12},
    {"appendfs.v1.HeartbeatResponse.probe", 12},
    {"appendfs.v1.HeartbeatResponse.time", 12},
    {"appendfs.v1.LeaderAnswer.broken_links", 12},
    {"appendfs.v1.LeaderAnswer.responding", 12},
    {"appendfs.v1.LeaderCall.broken_links", 12},
    {"appendfs.v1.LeaderCall.wants_broken_links", 12},
    {"appendfs.v1.MasterState.running", 12},
    {"appendfs.v1.OpenTailRequest.has_in_doubt", 12},
    {"appendfs.v1.OpenTailRequest.lock_client_id", 12},
    {"appendfs.v1.OpenTailResponse.refusal", 12},
    {"appendfs.v1.RegisterRequest.disks", 12},
    {"appendfs.v1.RegisterResponse.skip_to", 12},
    {"appendfs.v1.RegisterResponse.time", 12},
    {"appendfs.v1.ReleaseRequest.appendable", 12},
    {"appendfs.v1.ReleaseRequest.read_only", 12},
    {"appendfs.v1.SecurityState.ended_ranges", 12},
    {"appendfs.v1.SetLockRequest.has_in_doubt", 12},
    {"appendfs.v1.AppendOutcome.log_offset", 12},
    {"appendfs.v1.Attributes.log_id", 12},
    {"appendfs.v1.Attributes.log_offset", 12},
    {"appendfs.v1.Attributes.rotated", 12},
    {"appendfs.v1.Chunk.log_offset", 12},
    {"appendfs.v1.Chunk.reserved_bytes", 12},
    {"appendfs.v1.GetAttributesRequest.of_log", 12},
    {"appendfs.v1.KeepAliveRequest.follows_logs", 12},
    {"appendfs.v1.KeepAliveRequest.open_successors", 12},
    {"appendfs.v1.KeepAliveResponse.removed", 12},
    {"appendfs.v1.OpenSessionRequest.follows_logs", 12},
    {"appendfs.v1.OpenSessionRequest.keeps_removed", 12},
    {"appendfs.v1.OpenTailRequest.follows_log", 12},
    {"appendfs.v1.OpenTailRequest.reserves_next", 12},
    {"appendfs.v1.OpenTailResponse.inode", 12},
    {"appendfs.v1.ReleaseResponse.removed", 12},
    {"appendfs.v1.AppendOutcome.nearly_full", 13},
    {"appendfs.v1.ArchiveStatus.lifecycle_problem", 13},
    {"appendfs.v1.ArchiveStatus.warnings", 13},
    {"appendfs.v1.SetArchiveRuleResponse.warnings", 13},
    {"appendfs.v1.Chunk.near_quota", 13},
    {"appendfs.v1.ConsensusMessage.disk_low", 13},
    {"appendfs.v1.DiskInfo.available_inodes", 13},
    {"appendfs.v1.DiskInfo.total_inodes", 13},
    {"appendfs.v1.EndIdentityResponse.same_name", 13},
    {"appendfs.v1.EndIdentityResponse.same_name_count", 13},
    {"appendfs.v1.Error.cluster_uuid", 13},
    {"appendfs.v1.RenewKeyResponse.masters", 13},
    {"appendfs.v1.FilePlan.near_quota", 13},
    {"appendfs.v1.FilePlan.nearly_full", 13},
    {"appendfs.v1.FilePlan.sender_id", 13},
    {"appendfs.v1.LookupRequest.sender_id", 13},
    {"appendfs.v1.OpenRequest.sender_id", 13},
    {"appendfs.v1.OpenTailRequest.is_dormant", 13},
    {"appendfs.v1.GetStatusResponse.usable_available_bytes", 13},
    {"appendfs.v1.GetStatusResponse.usable_capacity_bytes", 13},
    {"appendfs.v1.HeartbeatResponse.nearly_full", 13},
    {"appendfs.v1.MasterState.disk_low", 13},
    {"appendfs.v1.ConsensusMessage.configuration", 13},
    {"appendfs.v1.MasterState.configuration", 13},
    {"appendfs.v1.ListTrashRequest.include_modes", 13},
    {"appendfs.v1.TrashedFile.modes", 13},
    {"appendfs.v1.OpenTailRequest.returned_bytes", 13},
    {"appendfs.v1.SetExpiryResponse.lowered_above_bytes", 13},
    {"appendfs.v1.Attributes.log_time_ns", 13},
    {"appendfs.v1.GetAttributesRequest.late", 13},
    {"appendfs.v1.GetClusterPressureRequest.with_activity", 13},
    {"appendfs.v1.GetClusterPressureResponse.activity", 13},
    {"appendfs.v1.HeartbeatRequest.appends", 13},
    {"appendfs.v1.KeepAliveRequest.host", 13},
    {"appendfs.v1.OpenSessionRequest.host", 13},
    {"appendfs.v1.KeepAliveResponse.removed_rotated", 13},
    {"appendfs.v1.KeepAliveRequest.dropped", 13},
    {"appendfs.v1.KeepAliveResponse.drop_recorded", 13},
    {"appendfs.v1.KeepAliveResponse.session_timeout_ms", 13},
    {"appendfs.v1.GetStatusResponse.spools", 13},
    {"appendfs.v1.SpoolFill.oldest_ms", 13},
    {"appendfs.v1.SpoolFill.refused_bytes", 13},
    {"appendfs.v1.SpoolFill.reports", 13},
    {"appendfs.v1.InheritedSpool.reports", 13},
    {"appendfs.v1.MasterCall.list_logs", 13},
    {"appendfs.v1.MasterCall.list_lost_names", 13},
    {"appendfs.v1.OpenSessionResponse.owner_gid", 13},
    {"appendfs.v1.OpenSessionResponse.owner_uid", 13},
    {"appendfs.v1.ReadDirectoryRequest.skips_rotated", 13},
    {"appendfs.v1.ReleaseRequest.log_only", 13},
    {"appendfs.v1.KeepAliveResponse.guest", 14},
    {"appendfs.v1.OpenSessionResponse.root_path", 14},
    {"appendfs.v1.DataCall.scan", 14},
    {"appendfs.v1.InviteResponse.has_read_as", 14},
    {"appendfs.v1.MasterCall.plan_search", 14},
    {"appendfs.v1.SearchRequest.also", 14},
    {"appendfs.v1.SearchRequest.counts_seconds", 14},
    {"appendfs.v1.InviteResponse.retire_after_ms", 14},
    {"appendfs.v1.SetExpiryRequest.each_bytes", 14},
    {"appendfs.v1.InheritedSpool.counts_backlogs", 14},
    {"appendfs.v1.MakeNodeRequest.unnamed", 14},
};
constexpr int kUnknownField = 15'000;

bool IsNewerField(const google::protobuf::FieldDescriptor& field, uint32_t current) {
  return std::ranges::any_of(kAdditions, [&](const ProtocolAddition& addition) {
    return addition.since > current && field.full_name() == addition.field;
  });
}

void RewriteMessage(google::protobuf::Message& message, uint32_t current) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const auto* field : fields) {
    if (IsNewerField(*field, current)) {
      reflection.ClearField(&message, field);
    } else if (field->cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_MESSAGE) {
      if (!field->is_repeated())
        RewriteMessage(*reflection.MutableMessage(&message, field), current);
      for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i)
        RewriteMessage(*reflection.MutableRepeatedMessage(&message, field, i), current);
    }
  }
  if (current > kCurrentProtocol)
    reflection.MutableUnknownFields(&message)->AddVarint(kUnknownField, current);
}

void RewriteAsAdvertised(google::protobuf::MessageLite& message) {
  EmulateProtocolVersion(message, OurProtocol());
}

[[gnu::constructor]] void InstallEmulator() {
  static ProtocolEmulator emulator{.rewrite = RewriteAsAdvertised};
  const char* versions = std::getenv("APPENDFS_PROTOCOL");
  if (versions == nullptr) return;
  if (std::sscanf(versions, "%u-%u", &emulator.lowest, &emulator.current) != 2) {
    std::fprintf(stderr, "APPENDFS_PROTOCOL=%s is not a range of versions, such as 1-7\n",
                 versions);
    std::abort();
  }
  protocol_emulator = &emulator;
}

}  // namespace

std::span<const ProtocolAddition> ProtocolAdditions() { return kAdditions; }

void EmulateProtocolVersion(google::protobuf::MessageLite& message,
                            const v1::ProtocolVersion& advertised) {
  // The cast is safe: no AppendFS message is generated for protobuf's lite runtime.
  RewriteMessage(static_cast<google::protobuf::Message&>(message), advertised.current());
}

}  // namespace appendfs
