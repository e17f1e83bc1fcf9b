package main

// static void call(void (*body)(void*), void* argument) { body(argument); }
import "C"

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const (
	// A master has five threads in runOnThread. The others are for the garbage collector, and for
	// calls from threads that Go has not started.
	minProcessors   = 8
	spareProcessors = 3
	// Linux's default, in nanoseconds.
	normalTimerSlack = 50000
	// How long init waits for all processors. On two loaded cores, 14,000 loads of the library took
	// 0.3 s in the median and 0.9 s at most.
	maxResetWait = time.Second
)

// The number of runOnThread calls in progress.
var hosted struct {
	sync.Mutex
	count int
}

// The runtime's first threads have inherited a long timer slack that is meant only for its monitor
// (raft_library.cc). A thread that overslept while it held a processor would delay a garbage
// collection, and with it all of Raft. So this occupies all processors at once, which takes every
// idle thread, and resets the slack on each. Later threads inherit it from these.
//
// The runtime does not promise to run all these goroutines at once: it occasionally leaves one
// queued, and a garbage collection stops some while it waits for the others. So the loop needs a
// deadline, and a call at which it can be preempted, which RawSyscall is not. time.Since gives both.
func init() {
	runtime.GOMAXPROCS(minProcessors)
	var arrived int32
	start := time.Now()
	reset := func() {
		syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, normalTimerSlack, 0)
		atomic.AddInt32(&arrived, 1)
		for atomic.LoadInt32(&arrived) < minProcessors && time.Since(start) < maxResetWait {
			syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		}
	}
	for i := 1; i < minProcessors; i++ {
		go reset()
	}
	reset()
}

// Each hosted thread keeps its processor while it waits for a disk or a socket, until the monitor
// takes it away. Without a processor to spare, a call into Go would wait for that.
func addHosted(change int) {
	hosted.Lock()
	defer hosted.Unlock()
	hosted.count += change
	if needed := hosted.count + spareProcessors; runtime.GOMAXPROCS(0) < needed {
		runtime.GOMAXPROCS(needed)
	}
}

// Runs body in a goroutine, and so on a Go thread. Calls from body back into Go stay on that
// thread.
func runOnThread(body, argument unsafe.Pointer) {
	addHosted(1)
	defer addHosted(-1)
	done := make(chan struct{})
	go func() {
		C.call((*[0]byte)(body), argument)
		close(done)
	}()
	<-done
}
