// Precompiled for the fuzzing build: nearly every source includes these.
#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>

#include "absl/strings/str_split.h"
#include "common/status.h"
#include "common/str_cat.h"
