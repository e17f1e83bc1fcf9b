#pragma once

#include <optional>
#include <string>

#include "common/security/join_token.h"
#include "csi/base/requests.h"

namespace appendfs::csi {

// What the controller tells a node about an attachment. Kubernetes stores it in the
// VolumeAttachment, so a node also receives contexts that earlier releases have written.
struct PublishContext {
  struct Access {
    v1::Export granted;   // the rights and the owner of the node's identity
    v1::Export defaults;  // those of a PersistentVolume without attributes
    // Set if `csi.readOnly` alone makes the PersistentVolume read-only. Kubernetes passes that
    // field to the controller, but not to the node.
    bool forces_read_only = false;
  };
  std::optional<JoinToken> token;  // absent if the node had joined already
  std::optional<Access> access;    // absent in the contexts of release 0.2
};

// `token` is the text of a join token, or empty.
StringMap EncodePublishContext(const std::string& token, const PublishContext::Access& access);
absl::StatusOr<PublishContext> DecodePublishContext(const StringMap& entries);

}  // namespace appendfs::csi
