#!/usr/bin/env bash
# usage: run_idle.sh COMMAND...
# Runs a command on the CPU time that other processes leave.
#
# With autogroup scheduling (sched(7)), the idle policy yields only to processes of the same
# session, and each server of a test cluster has its own. So the command gets a session of its own
# too, with the lowest weight.
setsid sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"' sh "$@" &
job=$!
# Signals to the caller's process group do not reach another session.
trap 'kill -- "-$job" 2>/dev/null' EXIT
wait "$job"
