#include "tests/emulation/protocol_emulation.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>

#include <cstdio>
#include <cstdlib>
#include <vector>

#include "common/protocol.h"
#include "proto/master_calls.pb.h"

namespace appendfs {
namespace {

constexpr int kUnknownField = 15'000;

void RewriteAsAdvertised(google::protobuf::MessageLite& message) {
  // The cast is safe: no AppendFS message is generated for protobuf's lite runtime.
  if (OurProtocol().current() > kCurrentProtocol)
    AddUnknownFields(static_cast<google::protobuf::Message&>(message));
}

[[gnu::constructor]] void InstallEmulator() {
  static ProtocolEmulator emulator{.rewrite = RewriteAsAdvertised};
  const char* versions = std::getenv("APPENDFS_PROTOCOL");
  if (versions == nullptr) return;
  if (std::sscanf(versions, "%u-%u", &emulator.lowest, &emulator.current) != 2) {
    std::fprintf(stderr, "APPENDFS_PROTOCOL=%s is not a range of versions, such as 14-15\n",
                 versions);
    std::abort();
  }
  protocol_emulator = &emulator;
}

// The master leaves the plan of inode 0 empty, so the client searches one file after the other.
void WithholdPlans(google::protobuf::MessageLite& message) {
  auto* const call = dynamic_cast<v1::MasterCall*>(&message);
  if (call == nullptr || !call->has_plan_search()) return;
  for (uint64_t& inode : *call->mutable_plan_search()->mutable_directories()) inode = 0;
  for (uint64_t& inode : *call->mutable_plan_search()->mutable_files()) inode = 0;
}

[[gnu::constructor]] void InstallPlanWithholder() {
  static constexpr ProtocolEmulator kEmulator{kLowestProtocol, kCurrentProtocol, WithholdPlans};
  if (std::getenv("APPENDFS_WITHOUT_PLANS") != nullptr) protocol_emulator = &kEmulator;
}

}  // namespace

void AddUnknownFields(google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const auto* field : fields) {
    if (field->cpp_type() != google::protobuf::FieldDescriptor::CPPTYPE_MESSAGE) continue;
    if (!field->is_repeated()) AddUnknownFields(*reflection.MutableMessage(&message, field));
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i)
      AddUnknownFields(*reflection.MutableRepeatedMessage(&message, field, i));
  }
  reflection.MutableUnknownFields(&message)->AddVarint(kUnknownField, 1);
}

}  // namespace appendfs
