// appendfs-chunkserver: stores chunk replicas in data directories, and orders the appends to the
// chunks for which it is the primary.
#include "chunkserver/chunkserver_main.h"

int main(int argc, char** argv) { return appendfs::ChunkserverMain(argc, argv); }
