# -Og compiles almost as fast as -O0, in half the time of -O2. Tests that try thousands of cases
# are optimized like the programs.
test_options = get_option('optimization') == '0' ? [] : ['optimization=g']
# gold links the test programs faster than the default linker, and more so without line tables.
test_linker = declare_dependency(link_args: cpp.get_supported_link_arguments('-fuse-ld=gold'))
if not get_option('debug') and get_option('b_sanitize') == 'none'
  test_linker = declare_dependency(dependencies: test_linker, compile_args: '-g0', link_args: '-Wl,-S')
endif
gtest = declare_dependency(dependencies: [gtest, test_linker])
if get_option('planted')
  gtest = declare_dependency(dependencies: gtest, sources: files('plant_from_environment.cc'))
endif
# The master's tables in memory.
memory_tables_lib = static_library('appendfs_memory_tables', 'master/memory_tables.cc',
  include_directories: root, dependencies: master_metadata)
memory_tables = declare_dependency(link_with: memory_tables_lib, dependencies: master_metadata)
subdir('bench')
subdir('emulation')
subdir('common')
subdir('power_loss')
subdir('common/search')
subdir('include_rule')
subdir('references')
subdir('cli')
subdir('fuse')
subdir('master')
subdir('client')
subdir('library')
subdir('chunkserver/engine')
subdir('chunkserver/process')
subdir('chunkserver/search')
subdir('sim')
subdir('client/spool')
subdir('chunkserver/store')
subdir('fuzz')
