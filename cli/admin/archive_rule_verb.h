#pragma once

#include "cli/support/context.h"

namespace appendfs::cli {

// Adds `appendfs archive [DIR]`, which shows and sets rules. The caller adds its subcommands.
CLI::App* AddArchiveRuleVerb(CLI::App& app, Context& context);

}  // namespace appendfs::cli
