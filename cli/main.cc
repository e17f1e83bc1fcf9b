// The `appendfs` command. Each group of subcommands is implemented in a *_verbs.cc file.

#include "cli/cli_main.h"

int main(int argc, char** argv) { return appendfs::CliMain(argc, argv); }
