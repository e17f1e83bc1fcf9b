package main

// static void call(void (*body)(void*), void* argument) { body(argument); }
import "C"

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

const (
	// A master has five threads in runOnThread. The others are for the garbage collector, and for
	// calls from threads that Go has not started.
	minProcessors   = 8
	spareProcessors = 3
	// Linux's default, in nanoseconds.
	normalTimerSlack = 50000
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
func init() {
	runtime.GOMAXPROCS(minProcessors)
	var arrived int32
	reset := func() {
		syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, normalTimerSlack, 0)
		for atomic.AddInt32(&arrived, 1); atomic.LoadInt32(&arrived) < minProcessors; {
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
