#pragma once

#include <cstdint>
#include <string>

#include "cli/console/lazy_client.h"
#include "common/http/http_server.h"
#include "common/ids.h"

namespace appendfs::cli {

// Handles /text?path=&after=&cursor=: the tail section of a file's page.
HttpServer::Page ShowTail(LazyClient& files, const HttpServer::Query& query);

// Handles /lines?path=&inode=&offset=: the line at that offset and its context, which continues
// in the other files of its log. The page finds a file that was rotated or renamed within its
// directory, and never takes another file that has got the name for it.
HttpServer::Page ShowLines(LazyClient& files, const HttpServer::Query& query);
// Handles /entry with the same parameters: a JSON object with the text "before" and "after" the
// line within its entry, and an "id" that all lines of the entry share.
HttpServer::Page ShowEntry(LazyClient& files, const HttpServer::Query& query);
// Returns the relative URL of one of these pages.
std::string LinesUrl(const std::string& path, InodeId inode, uint64_t offset,
                     std::string_view page = "lines");

}  // namespace appendfs::cli
