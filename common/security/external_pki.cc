#include "common/security/external_pki.h"

#include <memory>
#include <utility>

#include "common/os/file_system.h"
#include "common/os/small_input.h"
#include "common/security/pem.h"
#include "common/security/tls_errors.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::Status InvalidFileError(const std::string& path, std::string_view why) {
  return MakeError(v1::INVALID, StrCat(path, ": ", why));
}

absl::Status CheckKeyPermissions(FileSystem& files, const std::string& key) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            files.Open(key, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_open, file->IsOpenToOthers());
  if (!is_open) return absl::OkStatus();
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat(key,
             ": every user can read this secret: set its mode to 0400 or 0600 (defaultMode in a "
             "Kubernetes Secret), and replace the key if another user may have read it"));
}

absl::StatusOr<std::string> ReadPemFile(FileSystem& files, const std::string& path) {
  absl::StatusOr<std::string> text = ReadInputFile(files, path);
  if (HasReason(text.status(), v1::NO_ENTRY)) return InvalidFileError(path, "the file is missing");
  APPENDFS_RETURN_IF_ERROR(text.status());
  const absl::StatusOr<PemContent> content = ReadPem(*text);
  if (!content.ok())
    return InvalidFileError(
        path, StrCat(FromAbsl(content.status().message()), "; the file may be incomplete"));
  if (content->keys.empty() && content->certificates.empty())
    return InvalidFileError(path, "no PEM key or certificate found; the file may be incomplete");
  return text;
}

absl::Status CheckDates(const std::string& path, std::string_view certificate) {
  APPENDFS_ASSIGN_OR_RETURN(const OpenSslPtr<X509> leaf, ReadCertificate(certificate));
  if (const auto described = DescribeDateError(*leaf)) return InvalidFileError(path, *described);
  return absl::OkStatus();
}

}  // namespace

bool IsPkiDirectory(FileSystem& files, const std::string& path) { return files.List(path).ok(); }

absl::StatusOr<StoredIdentity> ReadPkiDirectory(FileSystem& files, const std::string& directory) {
  const std::string certificate = StrCat(directory, "/", kPkiCertificate),
                    key = StrCat(directory, "/", kPkiKey),
                    authority = StrCat(directory, "/", kPkiAuthority);
  std::string all;
  for (const std::string& path : {key, certificate, authority}) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string part, ReadPemFile(files, path));
    all += StrCat(part, "\n");
  }
  APPENDFS_RETURN_IF_ERROR(CheckKeyPermissions(files, key));
  absl::StatusOr<std::shared_ptr<const Identity>> identity = Identity::FromPem(all);
  if (!identity.ok()) return InvalidFileError(directory, FromAbsl(identity.status().message()));
  APPENDFS_RETURN_IF_ERROR(CheckDates(certificate, (*identity)->certificate()));
  return StoredIdentity{.identity = *std::move(identity)};
}

}  // namespace appendfs
