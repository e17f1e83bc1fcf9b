#pragma once

#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "common/os/file_system.h"
#include "common/s3/http_transport.h"

namespace appendfs::csi {

// Reads and updates the Secrets of this pod's namespace through the Kubernetes API. Used by one
// thread.
class SecretClient {
 public:
  struct Secret {
    std::string name;
    std::map<std::string, std::string> data;
    nlohmann::json object;  // as the API server returned it
  };

  // `account` is the directory with the files token, ca.crt and namespace of a ServiceAccount.
  SecretClient(FileSystem& files, std::string url, const std::string& account);

  absl::StatusOr<Secret> Get(const std::string& name);
  // Writes `secret.data`. Fails if the Secret has changed since Get.
  absl::Status Update(Secret secret);

 private:
  absl::StatusOr<nlohmann::json> Send(const std::string& method, const std::string& name,
                                      const std::string& body);

  FileSystem& files_;
  const std::string url_, account_;
  const std::unique_ptr<HttpTransport> transport_;
};

}  // namespace appendfs::csi
