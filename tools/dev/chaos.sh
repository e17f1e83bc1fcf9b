# Sourced by ./dev: faults of all kinds on a cluster of real processes.

# Where a build has servers that lose whatever was not synced when they are killed, as when the
# power fails.
POWER_LOSS=tests/power_loss

# --power-loss takes the servers above; --plant BUG puts a known bug into them, which
# the run should find.
verb_chaos() {
  local options=() power_loss='' planted='' sanitizer=''
  while [ $# -gt 0 ]; do
    case $1 in
      --power-loss) power_loss=yes ;;
      --plant | --plant=*) planted=yes options+=("$1") ;;
      --sanitizer)
        sanitizer=${2:?chaos: --sanitizer needs a value: asan or tsan}
        shift
        ;;
      *) options+=("$1") ;;
    esac
    shift
  done
  [ -z "$planted" ] || [ -n "$power_loss" ] || die "chaos: --plant needs --power-loss"
  if [ -n "$sanitizer" ]; then
    [ -z "$power_loss" ] || die "chaos: --sanitizer cannot be combined with --power-loss"
    sanitized_chaos "$sanitizer" "${options[@]}"
    return
  fi
  prepare
  if [ -n "$planted" ]; then
    configure "$BUILD/planted" -Dplanted=true
    compile "$BUILD/planted" $POWER_LOSS/appendfs-{master,chunkserver}
    options+=(--power-loss "$PWD/$BUILD/planted/$POWER_LOSS")
  elif [ -n "$power_loss" ]; then
    options+=(--power-loss "$PWD/$BUILD/$POWER_LOSS")
  fi
  run_chaos "$PWD/$STAGE" "${options[@]}"
}

# run_chaos STAGE OPTION...
run_chaos() {
  APPENDFS_STAGE=$1 PYTHONPATH=$PWD/tests/system PYTHONDONTWRITEBYTECODE=1 $PYTHON -m chaos "${@:2}"
}

# With --stage, it explores the programs of another installed tree, and builds nothing.
verb_explore() {
  local options=() stage='' top=$PWD
  while [ $# -gt 0 ]; do
    case $1 in
      --stage)
        [ $# -gt 1 ] || die "explore: --stage needs a directory"
        stage=$2
        shift
        ;;
      --stage=*) stage=${1#*=} ;;
      -h | --help)
        verb_help explore
        return
        ;;
      *) options+=("$1") ;;
    esac
    shift
  done
  if [ -z "$stage" ]; then
    prepare
    stage=$top/$STAGE
  fi
  cd "$CALLER" || return
  [ -x "$stage/bin/appendfs" ] || die "explore: $stage is not an installed tree: it has no bin/appendfs"
  APPENDFS_STAGE=$(realpath "$stage") PYTHONPATH=$top/tests/system PYTHONDONTWRITEBYTECODE=1 \
    exec "$PYTHON" -m explore "${options[@]}"
}
