# Sourced by ./dev: the deterministic simulation (tests/sim).

# Planted bugs in code with threads and disks, for which the simulator has stand-ins: each with the
# unit test that must fail by it.
PLANTED_IN_DRIVERS=(
  'kAnswerUnagreed tests/master/raft/consensus_test Masters.Majority_Gone_*'
  'kKeepStaleTimes tests/chunkserver/engine/chunkserver_engine_test AgreedBytes/StaleCopyTest.*'
  'kStaleSummary tests/master/master_metadata_test SiftPlannerTest.RandomChanges_*'
  'kKeepWordsOfOldEpoch tests/chunkserver/store/chunk_store_test ChunkSifterTest.RandomHistories_*'
  'kTrustDamagedSegment tests/chunkserver/store/chunk_store_test ChunkSifterTest.RandomHistories_*'
  'kTrustSegmentOfOtherBytes tests/chunkserver/store/chunk_store_test ChunkSifterTest.RandomHistories_*'
  'kExcludeCutLine tests/chunkserver/store/chunk_store_test ChunkSifterTest.RandomHistories_*'
  'kDropQueuedRecovery tests/master/chunks/master_chunk_manager_test ManagerQueueTest.AllRestarted_*'
  'kFailInDoubt tests/master/master_metadata_test GroupMetaLogTest.Deposed_ForgetsWhatIsInDoubt*'
  'kRefuseInDoubt tests/master/master_metadata_test GroupMetaLogTest.Deposed_ForgetsWhatIsInDoubt*'
  'kCopyIntoOldTables tests/master/raft/consensus_test CopiedTablesTest.*OfOtherRows*'
  'kRepairOutsideCopyset tests/master/chunks/master_chunk_manager_test ManagerCopysetsTest.ServerIsLost_*'
  'kForgetCopysets tests/master/chunks/master_chunk_manager_test ManagerCopysetsTest.Failover_*'
  'kExpireGrown tests/master/master_jobs_test Seeds/ExpiryModelTest.*'
  'kExpireOpen tests/master/master_jobs_test Seeds/ExpiryModelTest.*'
  'kExpireCountsTrash tests/master/master_jobs_test Seeds/ExpiryModelTest.*'
  'kGuestOfExpiredLog tests/master/master_calls_test GuestLimitsTest.LogWhoseFirstFileIsGone_*'
  'kIgnoreForeignMark tests/master/master_jobs_test ArchiveTest.Twin_*'
  'kLogFailedUpload tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kColdUnverified tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kSweepNamedObject tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kAddOldObject tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kMergeDropsObjects tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kRestorePastHole tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kForgetLastCopy tests/master/master_jobs_test Seeds/ArchiveModelTest.*'
  'kTrustLastLength tests/client/follower_model_test FollowerModel.*'
  'kCursorDropsPrefix tests/client/follower_model_test FollowerModel.*'
  'kSkipMiddleFiles tests/client/follower_model_test FollowerModel.*'
  'kMissShortLivedLogs tests/client/follower_model_test FollowerModel.*'
  'kMissFormerPaths tests/client/follower_model_test FollowerModel.*'
)

# A test that dies, or fails without the bug as well, has caught nothing.
hunt_planted_in_drivers() {
  local directory=$1 line bug program test status code=0
  # The archive's object ids are random, so a seed finds kMergeDropsObjects only one time in ten.
  local -x APPENDFS_MODEL_SEEDS=200
  for line in "${PLANTED_IN_DRIVERS[@]}"; do
    read -r bug program test <<<"$line"
    compile "$directory" "$program"
    status=0
    APPENDFS_PLANT=$bug "$directory/$program" --gtest_filter="$test" &>/dev/null || status=$?
    if [ $status = 1 ] && "$directory/$program" --gtest_filter="$test" &>/dev/null; then
      printf '%-21s caught by %s\n' "$bug" "$test"
    else
      printf '%-21s NOT caught by %s\n' "$bug" "$test"
      code=1
    fi
  done
  return $code
}

verb_sim() {
  local directory=$BUILD options=() code=0
  case " $* " in
    *" --planted "* | *" --plant "*)
      directory=$BUILD/planted
      options=(-Dplanted=true)
      ;;
  esac
  verb_setup
  configure "$directory" "${options[@]}"
  compile "$directory" tests/sim/appendfs-sim
  "$directory/tests/sim/appendfs-sim" "$@" || code=$?
  if [[ " $* " == *" --planted "* && " $* " != *" --plant "* ]]; then
    hunt_planted_in_drivers "$directory" || code=$?
  fi
  return $code
}
