#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>

#include "absl/strings/str_join.h"
#include "cli/admin/cluster_names.h"
#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/config/saved_clusters.h"

namespace appendfs::cli {
namespace {

struct NameArguments {
  std::string name;
  std::vector<std::string> masters;
  bool for_all = false;
};

Json ToJson(const SavedCluster& cluster) {
  return {{"name", cluster.name}, {"master", cluster.master}, {"file", cluster.file}};
}

ExitCode PrintAlias(const Context& context, const absl::StatusOr<SavedCluster>& cluster,
                    std::string_view what) {
  if (!cluster.ok()) return context.Report(cluster.status());
  if (context.json)
    std::cout << ToText(ToJson(*cluster)) << "\n";
  else
    std::cout << cluster->name << " " << what << " the cluster at " << cluster->master << " ("
              << cluster->file << ")\n";
  return ExitCode::kDone;
}

ExitCode ListClusterNames(const Context& context) {
  const absl::StatusOr<std::vector<SavedCluster>> clusters = SavedClusters::OfThisUser().List();
  if (!clusters.ok()) return context.Report(clusters.status());
  Json list = Json::array();
  Table table("lll");
  table.Add({"NAME", "MASTER", "FILE"});
  for (const SavedCluster& cluster : *clusters) {
    list.push_back(ToJson(cluster));
    table.Add({cluster.name, cluster.master, PrintableName(cluster.file)});
  }
  if (context.json)
    std::cout << ToPrettyText(list) << "\n";
  else if (clusters->empty())
    std::cout
        << "no cluster aliases are saved; add one with 'appendfs cluster-name add NAME HOST'\n";
  else
    std::cout << table.Render();
  return ExitCode::kDone;
}

}  // namespace

void AddClusterNameVerbs(CLI::App& app, Context& context) {
  CLI::App* names = app.add_subcommand("cluster-name", "Manage cluster aliases for --cluster NAME");
  names->fallthrough();
  names->require_subcommand(1);

  const auto add_options = [](CLI::App* verb, const std::shared_ptr<NameArguments>& arguments) {
    verb->add_option("NAME", arguments->name, "The alias, as used in --cluster NAME")->required();
    verb->add_flag("--all-users", arguments->for_all,
                   "Use the system-wide file /etc/appendfs/clusters.conf");
  };
  auto add = std::make_shared<NameArguments>();
  CLI::App* verb = AddVerb(*names, context, "add", "Save an alias for a cluster", [&context, add] {
    ClusterNames names(SavedClusters::OfThisUser());
    return PrintAlias(context, names.Add(add->name, absl::StrJoin(add->masters, ","), add->for_all),
                      "refers to");
  });
  add_options(verb, add);
  verb->add_option("MASTER", add->masters, "HOST:PORT, or several separated by commas")->required();

  AddVerb(*names, context, "list", "List the aliases and the files that define them",
          [&context] { return ListClusterNames(context); });

  auto remove = std::make_shared<NameArguments>();
  verb = AddVerb(*names, context, "remove", "Remove an alias; the cluster is not affected",
                 [&context, remove] {
                   ClusterNames names(SavedClusters::OfThisUser());
                   return PrintAlias(context, names.Remove(remove->name, remove->for_all),
                                     "no longer refers to");
                 });
  add_options(verb, remove);
}

}  // namespace appendfs::cli
