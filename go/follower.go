package appendfs

/*
#include <appendfs.h>
*/
import "C"

import (
	"context"
	"io/fs"
	"sync"
	"unsafe"
)

// End is the offset that makes Follow return only lines appended from now on.
const End int64 = -1

// Follower returns the lines of a file, and waits for new ones at its end. Use it like a
// bufio.Scanner, from one goroutine; another goroutine may call Close.
type Follower struct {
	ctx          context.Context
	cancel       context.CancelFunc
	interruption *interruption
	file         *File // nil for FollowName

	mutex  sync.Mutex
	handle *C.appendfs_follower // nil once the Follower is closed
	ended  int64                // offset of the next line at the time of Close
	line   []byte
	path   string
	gaps   int
	err    error
}

// Follow returns a Follower that starts at the offset from, which must be the start of a line or
// End. It runs until the context is done. It keeps following the file if that is renamed.
func (c *Client) Follow(ctx context.Context, name string, from int64) (*Follower, error) {
	file, err := c.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	f := &Follower{file: file}
	f.ctx, f.cancel = context.WithCancel(ctx)
	err = file.on(ctx, func() (bool, error) {
		handle, errno := C.appendfs_follow(file.handle, startOffset(from), '\n')
		f.handle = handle
		return handle != nil, errno
	})
	if err != nil {
		f.cancel()
		file.Close()
		return nil, err
	}
	f.interruption = watch(f.ctx)
	return f, nil
}

// FollowName is like Follow, but follows the name, as tail -F does: after a rotation it continues
// with the new file, and also returns what is still appended to the old one. The file need not
// exist yet. The offset from applies to the file that has the name now, and [Follower.Offset]
// refers to the file that has the name at that time.
func (c *Client) FollowName(ctx context.Context, name string, from int64) (*Follower, error) {
	f := &Follower{}
	err := c.on(ctx, name, func(name *C.char) (bool, error) {
		handle, errno := C.appendfs_follow_name(c.handle, name, startOffset(from), '\n')
		f.handle = handle
		return handle != nil, errno
	})
	if err != nil {
		return nil, err
	}
	f.ctx, f.cancel = context.WithCancel(ctx)
	f.interruption = watch(f.ctx)
	return f, nil
}

// FollowLogs is like FollowName, for a path or all files that match a pattern, including later ones.
// With a cursor from [Follower.Cursor], it continues where that Follower was. With an empty one,
// the files that exist now start at from, which must be 0 or End.
func (c *Client) FollowLogs(ctx context.Context, pattern, cursor string, from int64) (*Follower, error) {
	f := &Follower{}
	saved := append([]byte(cursor), 0)
	err := c.on(ctx, pattern, func(pattern *C.char) (bool, error) {
		handle, errno := C.appendfs_follow_logs(
			c.handle, pattern, (*C.char)(unsafe.Pointer(&saved[0])), startOffset(from), '\n')
		f.handle = handle
		return handle != nil, errno
	})
	if err != nil {
		return nil, err
	}
	f.ctx, f.cancel = context.WithCancel(ctx)
	f.interruption = watch(f.ctx)
	return f, nil
}

func startOffset(from int64) C.uint64_t {
	if from < 0 {
		return C.APPENDFS_END
	}
	return C.uint64_t(from)
}

// Scan waits for the next line. It returns false if the Follower was closed, the context is done,
// or a read failed; see Err. After a failed read it may be called again, and resumes at the same
// offset.
func (f *Follower) Scan() bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return false
	}
	f.err = f.interruption.call(f.ctx, func() (bool, error) {
		var record *C.char
		size, errno := C.appendfs_next(f.handle, &record, -1)
		if size > 0 {
			f.line = C.GoBytes(unsafe.Pointer(record), C.int(size))
			f.path = C.GoString(C.appendfs_record_path(f.handle))
		}
		f.gaps = int(C.appendfs_gaps(f.handle))
		return size > 0, errno
	})
	return f.err == nil
}

// Bytes returns the line from the last Scan, without the newline, or nil if there is none. Later
// calls to Scan do not overwrite it.
func (f *Follower) Bytes() []byte {
	if f.IsPiece() || len(f.line) == 0 {
		return f.line
	}
	return f.line[:len(f.line)-1]
}

// IsPiece reports whether the line from the last Scan continues in the next. FollowName and
// FollowLogs return a line above 16 MiB in pieces.
func (f *Follower) IsPiece() bool { return len(f.line) > 0 && f.line[len(f.line)-1] != '\n' }

// Text returns Bytes as a string.
func (f *Follower) Text() string { return string(f.Bytes()) }

// Offset returns the offset of the next line, even after Close. Pass it to Follow to resume there.
func (f *Follower) Offset() int64 {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return f.ended
	}
	return int64(C.appendfs_position(f.handle))
}

// Path returns the log of the line from the last Scan. It is empty after Follow.
func (f *Follower) Path() string { return f.path }

// Gaps returns how often lines may have been skipped, because a file was removed before it was read
// to its end, or repeated, because a restore has cut a file before the cursor.
func (f *Follower) Gaps() int { return f.gaps }

// GapMessage names the log and the bytes of a gap. The number counts from 0, and is below Gaps. The
// result is empty after Close, and for all but the last 10,000 gaps.
func (f *Follower) GapMessage(number int) string {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return ""
	}
	return C.GoString(C.appendfs_gap_message(f.handle, C.uint64_t(number)))
}

// Cursor returns the position after the last line, for FollowLogs. It also works after the
// Follower's own context is done, but not after Close or for a Follower from Follow.
func (f *Follower) Cursor(ctx context.Context) (cursor string, err error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return "", fs.ErrClosed
	}
	interruption := watch(ctx)
	defer interruption.free()
	err = interruption.call(ctx, func() (bool, error) {
		text, errno := C.appendfs_cursor(f.handle)
		cursor = C.GoString(text)
		return text != nil, errno
	})
	return cursor, err
}

// Err returns the error that made Scan return false.
func (f *Follower) Err() error { return f.err }

// Close cancels a waiting Scan and closes the file.
func (f *Follower) Close() error {
	f.cancel()
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return fs.ErrClosed
	}
	f.ended = int64(C.appendfs_position(f.handle))
	C.appendfs_unfollow(f.handle)
	f.handle = nil
	f.interruption.free()
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}
