// Wraps etcd's raft library as a state machine for EtcdRaftNode. raft.h defines the interface.
package main

// #include "raft.h"
import "C"

import (
	"fmt"
	"math/rand"
	"runtime/cgo"
	"runtime/debug"
	"sync"
	"unsafe"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/raft/tracker"
)

const (
	electionTicks  = 10
	heartbeatTicks = 5 // the leader lease uses the master's own heartbeats, not these
	messageBytes   = 1 << 20
	// The limit on unacknowledged messages per follower. Any more would only pile up in one Ready.
	messagesOnTheWay = 16
	// A group commit is about 128 KiB (master/server/leader_state.cc), so this limit is never reached.
	uncommittedBytes = 16 << 20
	// The limit on entries that a follower buffers for its next write: twice what a leader should have
	// in flight.
	maxBacklogBytes = 2 * messagesOnTheWay * messageBytes
)

type engine struct {
	raw     *raft.RawNode
	storage *raft.MemoryStorage
	members raftpb.ConfState
	ready   raft.Ready
	kept    raftpb.HardState // the hard state that is on disk
	last    uint64           // last index taken in a Ready or, on the leader, proposed

	answered     map[uint64]bool // members that replied to a heartbeat since the last Ready
	backlogBytes int             // size of the entries received since the last Ready
	election     electionTimer
	log          logger

	// Raft silently drops a membership change until entry memberChange is applied. ledTerm is the
	// latest term in which this node was the leader.
	ledTerm, memberChange uint64
}

// Mirrors the type of raft's random source for election timeouts.
type lockedRand struct {
	mu   sync.Mutex
	rand *rand.Rand
}

//go:linkname globalRand go.etcd.io/etcd/raft.globalRand
var globalRand *lockedRand

func init() {
	raft.SetLogger(&logger{}) // only MemoryStorage uses the global logger, and only to panic
	// The heap is mostly the long-lived log, so the default of doubling it between collections would
	// waste memory.
	debug.SetGCPercent(25)
}

// Returns a slice that aliases C memory, and is valid only during the current call.
func view(b C.RaftBytes) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(b.data)), int(b.size))
}

func numbers(first *C.uint64_t, count C.size_t) []uint64 {
	return append([]uint64(nil), unsafe.Slice((*uint64)(unsafe.Pointer(first)), int(count))...)
}

func toConfState(m *C.RaftMembers) raftpb.ConfState {
	return raftpb.ConfState{
		Voters:   numbers(m.voters, m.voter_count),
		Learners: numbers(m.learners, m.learner_count),
	}
}

func find(handle C.uint64_t) *engine { return cgo.Handle(handle).Value().(*engine) }

// Fills in the state for the caller. It must be deferred, so that it can turn a panic into a
// failure that the C++ side reports.
func (e *engine) tell(state *C.RaftState) {
	if len(e.log.warnings) > 0 {
		state.warnings = C.CString(e.log.take())
	}
	if failure := recover(); failure != nil {
		state.failure = C.CString(fmt.Sprint(failure))
		return
	}
	now := e.raw.BasicStatus()
	leads := now.RaftState == raft.StateLeader
	if leads && e.ledTerm != now.Term {
		e.ledTerm = now.Term
		e.last = e.progressOf(now.ID).Match
		e.memberChange = e.last - 1
	}
	state.term = C.uint64_t(now.Term)
	state.leader = C.uint64_t(now.Lead)
	state.committed = C.uint64_t(now.Commit)
	state.applied = C.uint64_t(now.Applied)
	state.last = C.uint64_t(e.last)
	state.leads = flag(leads)
	state.has_ready = flag(e.hasReady())
}

func (e *engine) hasReady() bool { return e.election.resend || e.raw.HasReady() }

func flag(is bool) C.uint8_t {
	if is {
		return 1
	}
	return 0
}

func (e *engine) progressOf(member uint64) (found tracker.Progress) {
	e.raw.WithProgress(func(id uint64, _ raft.ProgressType, progress tracker.Progress) {
		if id == member {
			found = progress
		}
	})
	return found
}

//export raft_seed
func raft_seed(seed C.int64_t) {
	globalRand.mu.Lock()
	defer globalRand.mu.Unlock()
	globalRand.rand = rand.New(rand.NewSource(int64(seed)))
}

//export raft_run
func raft_run(body, argument unsafe.Pointer) { runOnThread(body, argument) }

//export raft_close
func raft_close(handle C.uint64_t) { cgo.Handle(handle).Delete() }

//export raft_tick
func raft_tick(handle C.uint64_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	e.tick()
}

//export raft_step
func raft_step(handle C.uint64_t, message C.RaftBytes, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	var m raftpb.Message
	if m.Unmarshal(view(message)) == nil {
		e.step(m)
	}
}

func (e *engine) step(m raftpb.Message) {
	switch m.Type {
	case raftpb.MsgHeartbeatResp:
		e.answered[m.From] = true
	case raftpb.MsgApp:
		// Raft 3.4 exceeds its in-flight limit by one message per heartbeat, so a follower would run
		// out of memory while its disk hangs. The leader sends dropped entries again.
		if e.backlogBytes >= maxBacklogBytes {
			return
		}
		for i := range m.Entries {
			e.backlogBytes += len(m.Entries[i].Data)
		}
	case raftpb.MsgAppResp:
		// A delayed rejection would make raft 3.4 go back behind what the follower has acknowledged.
		if m.Reject && m.Term == e.raw.BasicStatus().Term && m.RejectHint < e.progressOf(m.From).Match {
			return
		}
	case raftpb.MsgTimeoutNow:
		transfer := m
		e.election.transfer = &transfer
		e.resumeTransfer()
		return
	}
	e.election.onReceive(&m)
	e.raw.Step(m)
}

// Marks raft's replies to the master's own heartbeats. They are dropped, because the master has
// already replied.
var beat = []byte("beat")

//export raft_beat
func raft_beat(handle, from, term C.uint64_t, isAnswer C.uint8_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	m := raftpb.Message{Type: raftpb.MsgHeartbeat, From: uint64(from), Term: uint64(term), Context: beat}
	if isAnswer != 0 {
		m.Type, m.Context = raftpb.MsgHeartbeatResp, nil
	}
	e.step(m)
}

// Passes a fetched snapshot to raft as if the current leader had sent it. The leader may have
// changed during the long transfer, but committed state is valid in any term.
//
//export raft_copied
func raft_copied(handle C.uint64_t, place C.RaftPlace, members *C.RaftMembers, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	now := e.raw.BasicStatus()
	e.raw.Step(raftpb.Message{Type: raftpb.MsgSnap, From: now.Lead, Term: now.Term,
		Snapshot: raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{
			ConfState: toConfState(members), Index: uint64(place.index), Term: uint64(place.term)}}})
	if committed := e.raw.BasicStatus().Commit; committed > now.Commit {
		e.election.snapshot = committed
	}
}

//export raft_propose
func raft_propose(handle C.uint64_t, data C.RaftBytes, state *C.RaftState) C.uint8_t {
	e := find(handle)
	defer e.tell(state)
	if e.raw.Propose(append([]byte(nil), view(data)...)) != nil {
		return 0
	}
	e.last++
	return 1
}

var changes = [...]raftpb.ConfChangeType{
	C.kRaftAddVoter:   raftpb.ConfChangeAddNode,
	C.kRaftAddLearner: raftpb.ConfChangeAddLearnerNode,
	C.kRaftRemove:     raftpb.ConfChangeRemoveNode,
}

//export raft_propose_member
func raft_propose_member(handle C.uint64_t, change C.uint32_t, member C.uint64_t, data C.RaftBytes,
	state *C.RaftState) C.uint8_t {
	e := find(handle)
	defer e.tell(state)
	if e.memberChange > e.raw.BasicStatus().Applied || !e.makesSense(change, uint64(member)) {
		return 0
	}
	if e.raw.ProposeConfChange(raftpb.ConfChange{Type: changes[change], NodeID: uint64(member),
		Context: append([]byte(nil), view(data)...)}) != nil {
		return 0
	}
	e.last++
	e.memberChange = e.last
	return 1
}

// Reports whether a membership change is valid. Every member would panic when applying an invalid
// one.
func (e *engine) makesSense(change C.uint32_t, member uint64) bool {
	votes := false
	for _, voter := range e.members.Voters {
		votes = votes || voter == member
	}
	switch change {
	case C.kRaftRemove:
		return !votes || len(e.members.Voters) > 1
	case C.kRaftAddLearner:
		return member != raft.None && !votes
	}
	return member != raft.None
}

//export raft_order
func raft_order(handle C.uint64_t, order C.uint32_t, member C.uint64_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	switch order {
	case C.kRaftCampaign:
		e.raw.Campaign()
	case C.kRaftHandOver:
		e.raw.TransferLeader(uint64(member))
	case C.kRaftStepDown:
		now := e.raw.BasicStatus()
		e.raw.Step(raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: now.ID, Term: now.Term + 1})
	case C.kRaftRetryCopy:
		e.raw.ReportSnapshot(uint64(member), raft.SnapshotFailure)
	}
}

//export raft_advance
func raft_advance(handle C.uint64_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	if !raft.IsEmptySnap(e.ready.Snapshot) {
		e.members = e.ready.Snapshot.Metadata.ConfState
		e.last = e.ready.Snapshot.Metadata.Index
		if err := e.storage.ApplySnapshot(e.ready.Snapshot); err != nil {
			panic(err)
		}
	}
	if err := e.storage.Append(e.ready.Entries); err != nil {
		panic(err)
	}
	e.raw.Advance(e.ready)
	e.ready = raft.Ready{}
	e.election.writing = false
	e.resumeTransfer()
}

//export raft_apply_member
func raft_apply_member(handle C.uint64_t, change C.uint32_t, member C.uint64_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	e.members = *e.raw.ApplyConfChange(
		raftpb.ConfChange{Type: changes[change], NodeID: uint64(member)})
}

//export raft_trim
func raft_trim(handle C.uint64_t, index C.uint64_t, state *C.RaftState) {
	e := find(handle)
	defer e.tell(state)
	if first, _ := e.storage.FirstIndex(); uint64(index) < first {
		return
	}
	if _, err := e.storage.CreateSnapshot(uint64(index), &e.members, nil); err != nil {
		panic(err)
	}
	if err := e.storage.Compact(uint64(index)); err != nil {
		panic(err)
	}
}

//export raft_layout
func raft_layout() C.uint64_t {
	return C.kRaftLayout
}

//export raft_term_of
func raft_term_of(handle, index C.uint64_t) C.uint64_t {
	term, _ := find(handle).storage.Term(uint64(index))
	return C.uint64_t(term)
}

//export raft_progress
func raft_progress(handle C.uint64_t, members *C.RaftProgress, room C.size_t) (count C.size_t) {
	into := unsafe.Slice(members, int(room))
	e := find(handle)
	// Between two snapshot attempts a member is not in StateSnapshot, but still needs entries that
	// have been trimmed.
	first, _ := e.storage.FirstIndex()
	e.raw.WithProgress(
		func(id uint64, kind raft.ProgressType, progress tracker.Progress) {
			if count < room {
				into[count] = C.RaftProgress{
					member:    C.uint64_t(id),
					confirmed: C.uint64_t(progress.Match),
					votes:     flag(kind == raft.ProgressTypePeer),
					copies:    flag(progress.State == tracker.StateSnapshot || progress.Next < first),
				}
			}
			count++
		})
	return count
}

func main() {}
