#include "common/config/saved_clusters.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/str_split.h"
#include "common/config/config_syntax.h"
#include "common/config/user_config.h"
#include "common/os/small_input.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/address.h"

namespace appendfs {
namespace {

constexpr char kFile[] = "clusters.conf";

std::string Names(const std::vector<SavedCluster>& clusters) {
  std::string names;
  for (const SavedCluster& cluster : clusters)
    names += StrCat(names.empty() ? "" : ", ", cluster.name);
  return names;
}

}  // namespace

absl::Status CheckClusterName(std::string_view name) {
  constexpr std::string_view kSpecial = "=#;,:/\\[]()\"'`$&|<>*?!";
  const auto is_forbidden = [&](char c) {
    return static_cast<unsigned char>(c) <= ' ' || c == 0x7f || kSpecial.find(c) != kSpecial.npos;
  };
  if (!name.empty() && name.front() != '-' && ToValidUtf8(name) == name &&
      std::ranges::none_of(name, is_forbidden))
    return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat(Quoted(name),
                                       " is not a valid cluster name: use letters, digits, "
                                       "- and _, as in prod-eu"));
}

absl::StatusOr<ClusterFile> ReadClusterFile(const std::string& path) {
  ClusterFile read;
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return read;
  std::ifstream file(path, std::ios::binary);
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadInput(file, path));
  if (!file.is_open() || file.bad())
    return MakeError(v1::ACCESS_DENIED, StrCat(path, ": cannot be read"));
  for (const auto line : absl::StrSplit(text, '\n')) read.lines.push_back({std::string(line), ""});
  if (!read.lines.empty() && read.lines.back().text.empty()) read.lines.pop_back();

  for (size_t i = 0; i < read.lines.size(); ++i) {
    ClusterFile::Line& line = read.lines[i];
    const std::string_view whole = line.text;
    const std::string_view content = StripSpace(whole.substr(0, whole.find('#')));
    if (content.empty()) continue;
    line.name = std::string(StripSpace(content.substr(0, content.find('='))));
    const size_t equals = std::min(content.find('='), content.size() - 1);
    const absl::StatusOr<std::string> master =
        ParseAddresses(content.substr(equals + 1), kMasterPort);
    if (!master.ok() || !CheckClusterName(line.name).ok())
      return MakeError(v1::INVALID,
                       StrCat(path, ":", i + 1, ": expected NAME = HOST:PORT,HOST:PORT"));
    read.clusters[line.name] = {line.name, *master, path};
  }
  return read;
}

SavedClusters SavedClusters::OfThisUser() {
  return {UserConfigPath(kFile), SystemConfigPath(kFile)};
}

absl::StatusOr<std::vector<SavedCluster>> SavedClusters::List() const {
  std::map<std::string, SavedCluster> clusters;
  for (const std::string& path : {user_file_, shared_}) {
    if (path.empty()) continue;
    APPENDFS_ASSIGN_OR_RETURN(ClusterFile file, ReadClusterFile(path));
    clusters.merge(file.clusters);  // on a name clash, the per-user alias wins
  }
  std::vector<SavedCluster> list;
  for (auto& [name, cluster] : clusters) list.push_back(std::move(cluster));
  return list;
}

absl::StatusOr<SavedCluster> SavedClusters::Find(std::string_view name) const {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<SavedCluster> clusters, List());
  for (const SavedCluster& cluster : clusters)
    if (cluster.name == name) return cluster;
  const std::string known =
      clusters.empty() ? "no names are saved; add one with 'appendfs cluster-name add NAME HOST'"
                       : StrCat("the saved names are ", Names(clusters));
  return MakeError(v1::NO_ENTRY, StrCat("there is no saved cluster ", Quoted(name), ": ", known));
}

}  // namespace appendfs
