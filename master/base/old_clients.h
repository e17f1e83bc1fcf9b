#pragma once

#include <cstdint>

namespace appendfs {}  // namespace appendfs
