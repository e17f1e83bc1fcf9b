package appendfs

import (
	"context"
	"errors"
	"syscall"
)

// ErrInDoubt matches, with errors.Is, the error of an operation with an unknown outcome: an append
// that may be in the file (at most once), or another change that may have been applied. Retrying
// the operation may apply it twice.
var ErrInDoubt = errors.New("the operation may have taken effect")

// ErrSpooled matches, with errors.Is, the error of an append, Sync or Close that timed out on a
// client with the option spool. The records are on the local disk and will be appended later, so
// they must not be written again.
var ErrSpooled = errors.New("the records are in the spool and will be appended later")

// ErrNotAtEnd matches, with errors.Is, the error of an AppendAt that has appended nothing, because
// the file does not end at the given offset.
var ErrNotAtEnd = errors.New("the file does not end at this offset")

// Error describes a failed call.
type Error struct {
	Errno   syscall.Errno // the errno that a mount would return
	Words   string        // a one-line message: object, cause and remedy
	InDoubt bool          // the operation may have taken effect; see ErrInDoubt
	spooled bool          // the records will be appended later; see ErrSpooled
	misfit  bool          // the file ends elsewhere; see ErrNotAtEnd
	cause   error         // the context's error, if it cancelled the call
}

func newError(ctx context.Context, errno error, words, reason string) *Error {
	e := &Error{Words: words, InDoubt: reason == "in doubt", spooled: reason == "spooled"}
	e.misfit = reason == "not at end of file"
	errors.As(errno, &e.Errno)
	if e.Errno == syscall.EINTR || e.InDoubt {
		e.cause = ctx.Err()
	}
	return e
}

func (e *Error) Error() string { return e.Words }

// Is lets errors.Is match ErrInDoubt, ErrSpooled, ErrNotAtEnd, and the error of the context that
// cancelled the call.
func (e *Error) Is(target error) bool {
	return e.InDoubt && target == ErrInDoubt || e.spooled && target == ErrSpooled ||
		e.misfit && target == ErrNotAtEnd || e.cause != nil && target == e.cause
}

// Unwrap returns the errno, so that errors.Is matches fs.ErrNotExist and similar errors.
func (e *Error) Unwrap() error {
	if e.Errno == 0 {
		return e.cause
	}
	return e.Errno
}
