#include "master/server/master_main.h"

int main(int argc, char** argv) { return appendfs::MasterMain(argc, argv); }
