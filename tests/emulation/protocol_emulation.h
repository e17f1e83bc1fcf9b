#pragma once

#include <google/protobuf/message.h>

namespace appendfs {

// A program that links this module and has APPENDFS_PROTOCOL=LOWEST-CURRENT in its environment
// advertises that version range. With a newer `current` than this release's, it also adds an
// unknown field to every message on its links.

// Adds a field that no release knows to `message`, and to each message inside it.
void AddUnknownFields(google::protobuf::Message& message);

}  // namespace appendfs
