# The HTTP port of the servers (metrics and health), and that of `appendfs console`.
http_lib = static_library('appendfs_http',
  'http_server.cc',
  'allowed_hosts.cc',
  'rpc_metrics.cc',
  'http_listener.cc',
  'loopback_server.cc',
  include_directories: root,
  dependencies: [common, security, prometheus, httplib, glog])
http = declare_dependency(link_with: http_lib, dependencies: [common, security, prometheus])
