// Restricts a statically linked program to the name services that are built into glibc. Otherwise
// it would load the modules that the host's nsswitch.conf names, and crash if they belong to
// another version of glibc.

#include <nss.h>

namespace {

__attribute__((constructor)) void UseBuiltinNameServices() {
  __nss_configure_lookup("hosts", "files dns");
  __nss_configure_lookup("passwd", "files");
  __nss_configure_lookup("group", "files");
  __nss_configure_lookup("services", "files");
}

}  // namespace
