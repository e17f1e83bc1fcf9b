#pragma once

// The list of planted bugs (common/planted.h). Each bug changes one branch, and its text describes
// the effect. The number is how many recoveries of a file are needed before the bug can show (0 if
// unspecified); ./dev sim --planted makes sure that they happen.

// clang-format off
#define APPENDFS_PLANTED_BUGS(X) \
  X(kAckAfterOneVote, 0, "acknowledge after one vote") \
  X(kVoteOfTheLost, 0, "count a lagging replica as if it had voted") \
  X(kVoteBeforeSync, 0, "vote for unsynced data") \
  X(kSkipFence, 0, "acknowledge a fence without promising its epoch") \
  X(kAgreeOnShortest, 0, "agree on the shortest length") \
  X(kTruncateInMiddle, 0, "truncate the journal at a damaged group in its middle") \
  X(kTrustLostWrites, 0, "count the answer of a replica whose disk has lost writes") \
  X(kTrustLagReports, 0, "blame the replicas for the broken links of their primary") \
  X(kIgnoreClientLinks, 0, "keep a primary that a client cannot reach") \
  X(kGrantUnfenced, 0, "grant a lost lock without fencing its holder") \
  X(kTailAfterLockLost, 0, "give a tail to the former holder of a lock") \
  X(kRetakePassedLock, 0, "give a lapsed lock back after another client has held it") \
  X(kUnlockUndelivered, 0, "release a lock before its appends have completed") \
  X(kReviveDeleted, 0, "let a late create revive a deleted chunk") \
  X(kOldConfirm, 0, "confirm a length with a stale round") \
  X(kSealBeforeTwo, 0, "seal before two replicas hold the length") \
  X(kAcceptOldEpoch, 0, "accept and vote for batches of an old epoch") \
  X(kForgetOnRoll, 0, "drop the dedup table when a new chunk starts") \
  X(kShowUncommitted, 0, "show durable bytes as committed") \
  X(kIgnoreReplayCrc, 0, "replay batches whose checksum is wrong") \
  X(kDuplicateNewOffset, 0, "append a duplicate batch again") \
  X(kTooFewAnswers, 0, "recover with one response too few") \
  X(kAcceptAfterGap, 0, "accept a batch whose predecessor is missing") \
  X(kDefiniteWhenFenced, 0, "report a definite result for pending batches when fenced") \
  X(kOldVote, 0, "confirm a length with a stale vote") \
  X(kTakeOutOfOrder, 0, "store an out-of-order batch at the current end") \
  X(kGrowPastSealed, 0, "seal a longer replica without truncating it") \
  X(kNoDirectorySync, 0, "do not sync directories") \
  X(kCheckpointUnsynced, 0, "trim the journal before chunk files are synced") \
  X(kRecordBeforeBytes, 0, "journal a write before the chunk file is synced") \
  X(kIgnoreFailedSync, 0, "continue after a failed sync") \
  X(kBelieveNextSync, 0, "trust the sync that follows a failed one") \
  X(kReplayStaleTail, 0, "replay stale data in a reused journal segment") \
  X(kVoteForNextInChain, 0, "count a forwarding replica's vote for the next replica too") \
  X(kResendRecut, 0, "change a batch's boundaries when it is resent") \
  X(kRenumberRefused, 0, "send a batch under a new sequence after its grant was refused") \
  X(kRepeatMutation, 0, "apply a retried namespace operation twice") \
  X(kReopenWithAnswered, 0, "reopen with only the replicas that responded") \
  X(kResumePrimary, 0, "resume as primary after a restart") \
  X(kMergeMemories, 2, "merge the dedup tables of all replicas that ever responded") \
  X(kForgetOnReopen, 0, "drop the dedup table on a reopen") \
  X(kForgetTooEarly, 0, "open a tail for a client after dropping its dedup entries") \
  X(kForgetOnPark, 0, "drop the dedup table when a parked chunk is sealed") \
  X(kOpenTwice, 0, "execute a duplicate open command") \
  X(kForgetOlder, 2, "pass on a chunk's own dedup entries but not inherited ones") \
  X(kPromiseOnce, 2, "promise the first fence of a chunk only") \
  X(kOldLength, 0, "return a length that was confirmed before the request") \
  X(kUnheardLength, 0, "acknowledge an append before its invalidations are acked") \
  X(kGoOnAfterEnd, 0, "accept batches past the end reported to the master") \
  X(kMakeUpForTicks, 0, "replay the ticks that a paused master missed") \
  X(kLeaseAfterHandOver, 0, "keep the leader lease after a leadership transfer") \
  X(kHandOverWithLease, 0, "transfer leadership before granted leases expire") \
  X(kForgetVote, 0, "forget which master received the vote") \
  X(kAnswerUnsynced, 0, "reply to the leader before the log is synced") \
  X(kReadWithoutLease, 0, "answer reads without a lease") \
  X(kTrimTooFar, 0, "trim log entries that are not in the tables yet") \
  X(kImageLacksMerges, 0, "omit merged chunks from the next leader's chunk map") \
  X(kVoteAfterStart, 0, "vote for a master right after a start") \
  X(kGrantPastLease, 0, "grant client leases that outlast the leader lease") \
  X(kAnyIncarnation, 0, "apply a change that was meant for another incarnation") \
  X(kDeleteUngreeted, 0, "delete replicas before all chunkservers know the leader") \
  X(kTrimUnderCopy, 0, "trim log entries that a master fetching a snapshot needs") \
  X(kJoinSpooled, 0, "change the boundaries of spooled batches when sending them") \
  X(kMarkUnanswered, 0, "mark spooled data as shipped before it is acknowledged") \
  X(kSpoolUnderNewName, 0, "ship a spool under another client id after a restart") \
  X(kRotateForgetsBatches, 0, "give a successor an empty dedup table") \
  X(kRotateCopiesOffsets, 0, "give a successor the offsets of its predecessor's batches") \
  X(kPreparedSuccessor, 0, "give a successor a first chunk that was prepared for a new file") \
  X(kAppenderPerFile, 0, "append to a successor with an appender of its own") \
  X(kRotateBeforeSeal, 0, "rotate a file before its last chunk is at rest") \
  X(kTailWhileDormant, 0, "give a client a tail that lacks its dedup entry") \
  X(kForgetRemainder, 0, "keep an unfinished line out of the keeper's memory") \
  X(kReplayOnRemainder, 0, "replay a write on the remainder that it has left") \
  X(kRemainderTwice, 0, "restore a remainder that is already in the queue") \
  X(kSyncSkipsRemainder, 0, "acknowledge an fsync without the unfinished line") \
  X(kForgetPosition, 0, "do not save a handle's position after a rotation") \
  X(kRequeueResumed, 0, "queue a write again that the last daemon has queued") \
  X(kRenumberRestored, 0, "give the last daemon's batches new sequence numbers") \
  X(kReleaseUnspooled, 0, "erase a batch from the keeper before the spool has it") \
  X(kWriteDuringMove, 0, "append to a provisional inode after its move") \
  X(kResolveBeforeMove, 0, "mark a path as resolved before its move is durable") \
  X(kMoveKeepsSequences, 0, "keep the provisional sequence numbers of moved batches") \
  X(kResolveOutOfOrder, 0, "resolve a path's entries in any order") \
  X(kBypassPending, 0, "open a file directly although its path is pending") \
  X(kUnsavedEntry, 0, "write to a pending path before its entry is saved") \
  X(kContinueInherited, 0, "append to a pending entry of an earlier mount") \
  X(kTrustLostMove, 0, "trust the outcome of a move that the spool has lost") \
  X(kCatchUpWithoutStamps, 0, "leave out the stamps of the bytes that a replica catches up on") \
  X(kIgnoreRollback, 0, "serve from an old copy of the metadata")

// Bugs in code that the simulator replaces with fakes, or that its busy clients hide. Unit tests
// catch these (tools/dev/sim.sh).
#define APPENDFS_PLANTED_IN_DRIVERS(X) \
  X(kAnswerUnagreed, 0, "acknowledge a change before a quorum of masters has it") \
  X(kStaleSummary, 0, "sift a file by a summary from before its last change") \
  X(kKeepWordsOfOldEpoch, 0, "keep the words of a growing chunk across a recovery") \
  X(kTrustDamagedSegment, 0, "ignore the checksums of the word index") \
  X(kTrustSegmentOfOtherBytes, 0, "use a segment that has another length or checksum for a chunk") \
  X(kExcludeCutLine, 0, "exclude a chunk whose line continues in another frame or chunk") \
  X(kKeepStaleTimes, 0, "keep the append times of a copy from an abandoned recovery") \
  X(kDropQueuedRecovery, 0, "never start a recovery that was queued for the background") \
  X(kFailInDoubt, 0, "report failure for a change that the next leader may have") \
  X(kRefuseInDoubt, 0, "report refusal of a change that the next leader may have") \
  X(kCopyIntoOldTables, 0, "copy another master's tables into the old ones") \
  X(kRepairOutsideCopyset, 0, "re-replicate to a server outside the chunk's copyset") \
  X(kForgetCopysets, 0, "plan new copysets after a failover") \
  X(kExpireGrown, 0, "expire a file that has grown since the scan") \
  X(kExpireOpen, 0, "expire a file that was opened since the scan") \
  X(kExpireCountsTrash, 0, "count the trash for an expiry rule's size limit") \
  X(kGuestOfExpiredLog, 0, "let a guest name any log whose first file is gone") \
  X(kLogFailedUpload, 0, "log an object although its upload has failed") \
  X(kColdUnverified, 0, "make a chunk cold without reading its objects back") \
  X(kSweepNamedObject, 0, "delete an object that an older catalogue names") \
  X(kAddOldObject, 0, "log an object of an earlier round, which a sweep may delete") \
  X(kMergeDropsObjects, 0, "merge chunks without passing their objects on") \
  X(kRestorePastHole, 0, "restore the chunks that follow one that is not in the bucket") \
  X(kForgetLastCopy, 0, "forget the objects of a chunk that has no replicas") \
  X(kTrustLastLength, 0, "take the last known length of a removed log for its final length") \
  X(kCursorDropsPrefix, 0, "leave the start of a line that a rotation has cut out of a cursor") \
  X(kSkipMiddleFiles, 0, "skip the files that were rotated between two checks") \
  X(kMissShortLivedLogs, 0, "miss a log that had a matching name only between two checks") \
  X(kMissFormerPaths, 0, "miss the logs of a directory that was moved") \
  X(kIgnoreForeignMark, 0, "write to a bucket prefix that another cluster has marked")
// clang-format on

namespace appendfs {

struct PlantedBug {
  const char* name;
  const char* what;
  unsigned recoveries;
  bool simulated;
};
#define APPENDFS_PLANTED_ROW(name, recoveries, what) {#name, what, recoveries, true},
#define APPENDFS_DRIVERS_ROW(name, recoveries, what) {#name, what, recoveries, false},
inline constexpr PlantedBug kPlantedBugs[] = {
    APPENDFS_PLANTED_BUGS(APPENDFS_PLANTED_ROW) APPENDFS_PLANTED_IN_DRIVERS(APPENDFS_DRIVERS_ROW)};
#undef APPENDFS_DRIVERS_ROW
#undef APPENDFS_PLANTED_ROW

#define APPENDFS_PLANTED_NAME(name, recoveries, what) name,
enum class Planted {
  kNothing,
  APPENDFS_PLANTED_BUGS(APPENDFS_PLANTED_NAME) APPENDFS_PLANTED_IN_DRIVERS(APPENDFS_PLANTED_NAME)
};
#undef APPENDFS_PLANTED_NAME

}  // namespace appendfs
