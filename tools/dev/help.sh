# Sourced by ./dev: `./dev help` and `./dev COMMAND --help`.

# verb_help [COMMAND]
verb_help() {
  if [ $# -gt 0 ]; then
    command_help "$1"
    return
  fi
  cat <<'TEXT'
usage: ./dev COMMAND [OPTION...]          `./dev COMMAND --help` describes the options

  up, down        start a cluster on this machine and mount it; stop it
  setup           install the packages for building and testing (as root)
  build, compile  compile everything and install it into build/stage; compile some targets
  deb, dist       build the Debian packages; build the self-contained client
  suite           run a command of ./dev in a tree of another Debian release

  test            run the unit tests, the simulator and the system tests
  check           run the static checks
  sim             simulate clusters under faults
  chaos           inject faults into a cluster of real processes
  explore         try random combinations of features, actions and faults against a model
  soak            run log software while servers restart
  asan, tsan      run the unit tests under sanitizers
  fuzz            fuzz the parsers
  matrix          run the fault matrix, and the tests of packages and other systems
  kubernetes      test the Helm chart on a local kube-apiserver
  manifests       render packaging/kubernetes from the Helm chart
  release-tests   run all that a release needs besides `test --checks`
  bench           run a benchmark

Commands install what they need and build first. APPENDFS_JOBS limits the parallel compilers.
TEXT
}

command_help() {
  case $1 in
    up | down)
      cat <<'TEXT'
usage: ./dev up [--closed=false] [--masters 3] [--dir D] [--mount M] [--mount2 M2]
       ./dev down [--dir D]

`up` builds the four programs of a cluster, starts one on this machine and mounts it. A new
cluster requires authentication, unless --closed=false. D defaults to build/cluster, and M to D/mnt.
`down` unmounts and stops the cluster; its files stay.
TEXT
      ;;
    setup) echo "usage: ./dev setup    installs the packages for building and testing (as root)" ;;
    build | compile)
      cat <<'TEXT'
usage: ./dev build              compile everything, and install a runnable tree into build/stage
       ./dev build programs     the same without tests and benchmarks
       ./dev compile TARGET...  compile only these Ninja targets
TEXT
      ;;
    deb)
      cat <<'TEXT'
usage: ./dev deb [--quick] [--suite SUITE]

Builds the Debian packages and their symbol packages in build/deb.
  --quick        neither compress nor check them, and make no symbol packages
  --suite SUITE  build for that Debian release, in build-SUITE/build/deb
TEXT
      ;;
    dist) echo "usage: ./dev dist    builds the client's tarball and wheel in build/dist" ;;
    suite) echo "usage: ./dev suite SUITE COMMAND...    runs it in a debootstrap tree, such as trixie" ;;
    test)
      cat <<'TEXT'
usage: ./dev test --smoke   the POSIX suite and four faults; needs only the build of `up`
       ./dev test --quick   that, the unit tests and the simulator's known seeds
       ./dev test           that, the guarantees and all other system tests that are not slow
       ./dev test --checks  `check` and `test`, as CI does
       ./dev test --long    the rest: slow tests, chaos, fresh seeds and a short explorer run
       ./dev test FILTER    a directory of tests/system, or all tests with FILTER in their name

APPENDFS_TEST_SEED=N sets the seed of the random tests; only --long draws one.
APPENDFS_TEST_PAUSES=1 pauses at random between the lines of each system test, to find races.
TEXT
      ;;
    check)
      printf '%s\n' "usage: ./dev check [CHECK]" "" "By default it runs: ${CHECKS[*]}" \
        "The check thread-safety compiles each source alone, and runs only by name."
      ;;
    sim)
      cat <<'TEXT'
usage: ./dev sim --seeds N [--from S] [--plot NAME]  search for failures, or in one fault scenario
       ./dev sim --seed S                            replay one run and print its trace
       ./dev sim --planted [--plant BUG]             check that the planted bugs are caught

tests/sim/scenarios.cc lists the scenarios, and common/planted_bugs.h the bugs.
TEXT
      ;;
    chaos)
      cat <<'TEXT'
usage: ./dev chaos [--minutes N] [--seed S] [--masters N] [--chunkservers N] [--racks N] [OPTION...]

Injects faults into a cluster while clients write and read, and verifies all acknowledged lines.
  --fleet            use the README's setup: a directory for each host, logger, rotation
  --closed           use TLS, and make one mount a guest
  --spool            give each mount a spool
  --archive          add a bucket that has outages, and make chunks cold
  --no-keeper        mount without a keeper, and kill no mount daemon
  --distance MS      add a round trip of MS milliseconds between hosts
  --power-loss       make killed servers lose unsynced data
  --plant BUG        with --power-loss: enable a known bug (common/planted_bugs.h)
  --sanitizer NAME   run programs built with asan or tsan; any report fails the run
TEXT
      ;;
    explore)
      cat <<'TEXT'
usage: ./dev explore [--seed S] [--minutes N] [--jobs N] [--stage DIR] [--shrink-minutes N]
       ./dev explore --replay FILE [--stage DIR]
       ./dev explore --habits [A,B] [--events A,B] [--seed S] [--minutes N] [--jobs N] [--stage DIR]
       ./dev explore --readers [A,B] and the same options
       ./dev explore --storms [logger,plain] and the same options
       ./dev explore --hosts [daemon,job] and the same options

Runs short episodes with random features, actions and faults on real processes and mounts, and
checks them against a model of the documented promises. A failure is shrunk to a list of steps.
  --seed S             the first seed; without --minutes, run only that episode
  --minutes N          start episodes for this long (default: 10)
  --jobs N             episodes at a time (default: 4)
  --stage DIR          test the programs of this installed tree, such as an older release
  --shrink-minutes N   the time for shrinking all failures (default: 5)
  --replay FILE        run the steps in this file, and show each

A seed means the same steps only until an action is added. The format of FILE is as in
tests/system/explore/regressions; each step calls the function of its name.

With --habits or --events, it runs programs that write logs through each ordered pair of events, and
then through random sequences for --minutes (default: 2), and compares them with a local disk.
  --habits [A,B]       the programs (default: all)
  --events A,B         run only this sequence; may be repeated
  --seed S             skip the pairs; without --minutes, run only the sequence of this seed

--readers does the same with reading commands and library followers. They are stopped during the
events, and must print the whole log or name what is missing. A plain run without --seed gives them
a fifth of its time.

--storms floods a log on each of the given mounts, beside quiet logs, while quotas and disks fill
up. It starts with each single event instead of the pairs. A job needs about 2 GiB of memory.

--hosts adds, cuts off, reinstalls and destroys hosts that share logs, and replaces masters. Each
synced line must be in the cluster, or the cluster must name its host. It starts with single events.
TEXT
      ;;
    soak)
      cat <<'TEXT'
usage: ./dev soak [--minutes N] [--seed S]

Runs log software on two mounts while servers restart, and watches for errors and for leaks of
memory and descriptors.
TEXT
      ;;
    asan | tsan)
      cat <<'TEXT'
usage: ./dev asan [FILTER]  run the unit tests under AddressSanitizer and UBSan
       ./dev tsan [FILTER]  run them under ThreadSanitizer
TEXT
      ;;
    fuzz)
      cat <<'TEXT'
usage: ./dev fuzz [TARGET...] [--minutes N | --seconds N]

Fuzzes the parsers with libFuzzer, ASan and UBSan, each target for ten minutes by default.
Targets: link_frame journal sidecar seek_table word_table spool backup join_token bucket config
TEXT
      ;;
    matrix) printf '%s\n' "usage: ./dev matrix [JOB...]" "" "Jobs: ${MATRIX_JOBS[*]} (HACKING.md)" ;;
    kubernetes)
      cat <<'TEXT'
usage: ./dev kubernetes [FILTER]

Installs the Helm chart on a local kube-apiserver, and runs its command lines. Needs micromamba.
TEXT
      ;;
    manifests)
      printf '%s\n' "usage: ./dev manifests" "" "Renders packaging/kubernetes from the Helm chart. Needs micromamba."
      ;;
    release-tests)
      printf '%s\n' "usage: ./dev release-tests" "" "Runs these commands, which takes several hours:"
      printf '  ./dev %s\n' "${RELEASE_STEPS[@]}"
      ;;
    bench) bench_help ;;
    *) die "help: no such command: $1" ;;
  esac
}

bench_help() {
  cat <<'TEXT'
usage: ./dev bench [--closed | --chunkservers N] [OPTION...]
       ./dev bench NAME [OPTION...]       `./dev bench NAME --help` lists the options

Without a name, it compares a one-machine cluster with a local directory, a closed cluster with an
open one, or N chunkservers with three.

  aged         a cluster after a year of daily rotations: scans, size limits, memory and starts
  archive      appends while archiving, the age of the archive, cold reads, and a restore
  churn        memory, descriptors and disk after one and ten rounds of files, hosts and rotations
  clients      a master with 1,000 clients: memory, and the time to serve all after a restart
  compression  the space that logs take, and reads of raw and compressed data
  consensus    metadata operations on three masters and on one
  distance     round trips and bytes of operations between distant hosts
  expiry       the latency of metadata operations while files expire
  fleet        three masters with simulated chunkservers and clients: memory, takeover, healing
  follow       tail -F on 1,000 and 10,000 logs: threads, memory, requests and delay
  grep         a search for many fixed strings, beside GNU grep
  healing      re-replication after the loss of a chunkserver
  host-rules   the leader's time and memory for a size limit on 1,000 and 10,000 hosts
  inotify      the delay and the cost of inotify events across mounts
  keeper       small writes on mounts with and without a keeper
  log-handler  appendfs.LogHandler beside logging.FileHandler
  master       a master with a million files: memory, restart, chunk reports
  masters      a failover among three masters
  old-files    the master's work for grep --since and tail -F, with 1 and 100 rotated files per log
  peers        MooseFS, GlusterFS, CephFS and NATS, one at a time; installs them and needs root
  read-tools   what tail, grep, sed, cut and awk lose on a growing log
  reads        first and repeated reads of sealed and unsealed files
  rotation     the pause of a writer, 10,000 logs that are due at once, the cost of -o lines
  search       searches of 1 and 5 GB, beside ripgrep and VictoriaLogs if they are in PATH
  spool        logging to a mount with a spool while the cluster is down
  stalls       the pause of a writer when a chunkserver or its disk fails
  steady       the cost of 1, 8 and 30 hosts that each log 100 lines a second, beside rsyslog
  storm        a quiet writer's fsync beside a log storm, on the same mount and on another
  stream       a large stream over links of limited speed
  tails        appends to a very large file, to slow logs, and after all servers were killed
  time-range   reading one minute of a large log
TEXT
}
