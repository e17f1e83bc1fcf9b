package appendfs

/*
#include <appendfs.h>
#include <stdlib.h>
#include <sys/file.h>
*/
import "C"

import (
	"context"
	"io"
	"io/fs"
	"math"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// File is an open file. It is an io.Reader, io.ReaderAt, io.Seeker, io.Writer and io.Closer.
type File struct {
	name     string
	appends  bool
	mutex    sync.RWMutex // guards handle; Close takes the write lock
	handle   *C.appendfs_file
	reading  sync.Mutex
	position int64 // offset of the next Read; guarded by reading
}

// Open opens a file for reading.
func (c *Client) Open(ctx context.Context, name string) (*File, error) {
	return c.OpenFile(ctx, name, os.O_RDONLY, 0)
}

// OpenFile opens a file with the flags of os.OpenFile. Every write is an append, with or without
// O_APPEND. O_TRUNC fails with fs.ErrPermission, because files are append-only. The context applies
// only to this call, not to the returned File.
func (c *Client) OpenFile(
	ctx context.Context, name string, flag int, perm fs.FileMode,
) (*File, error) {
	f := &File{name: name, appends: flag&(os.O_WRONLY|os.O_RDWR) != 0}
	err := c.on(ctx, name, func(name *C.char) (bool, error) {
		handle, errno := C.appendfs_open(c.handle, name, C.int(flag), C.mode_t(perm.Perm()))
		f.handle = handle
		return handle != nil, errno
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (f *File) on(ctx context.Context, do func() (bool, error)) error {
	f.mutex.RLock()
	defer f.mutex.RUnlock()
	if f.handle == nil {
		return fs.ErrClosed
	}
	return call(ctx, do)
}

// Name returns the name with which the file was opened.
func (f *File) Name() string { return f.name }

// Append appends one record atomically, even with concurrent writers, and returns its offset once
// it is durable on two servers. A record is limited to 1 MiB, or to the chunk size if that is
// smaller.
func (f *File) Append(ctx context.Context, record []byte) (int64, error) {
	var offset C.uint64_t
	err := f.on(ctx, func() (bool, error) {
		result, errno := C.appendfs_append(
			f.handle, unsafe.Pointer(&some(record)[0]), C.size_t(len(record)), &offset)
		return result == 0, errno
	})
	return int64(offset), err
}

// AppendAt is like Append, but appends only if the file ends at offset at that moment. Otherwise its
// error matches ErrNotAtEnd. It is not for a client with the option spool.
func (f *File) AppendAt(ctx context.Context, record []byte, offset int64) error {
	return f.on(ctx, func() (bool, error) {
		result, errno := C.appendfs_append_at(
			f.handle, unsafe.Pointer(&some(record)[0]), C.size_t(len(record)), C.uint64_t(offset))
		return result == 0, errno
	})
}

// Write appends p as one record, or as several if it exceeds the maximum record size, and waits
// until it is durable on two servers. The data therefore survives log.Fatal and os.Exit. After
// ErrInDoubt or ErrSpooled, one more record than the count includes may still reach the file.
func (f *File) Write(p []byte) (int, error) {
	return f.writeRecords(context.Background(), p, func(record []byte) (bool, error) {
		result, errno := C.appendfs_append(
			f.handle, unsafe.Pointer(&some(record)[0]), C.size_t(len(record)), nil)
		return result == 0, errno
	})
}

// QueueWriter returns a writer that only queues its records, and so is many times faster than the
// File. It blocks only while more is queued than the option queue allows. The records stay queued
// through an outage of any length, but are lost if the program exits before Sync or Close, as it
// does in log.Fatal. Those two report failures.
func (f *File) QueueWriter() io.Writer { return queueWriter{f} }

type queueWriter struct{ file *File }

func (w queueWriter) Write(p []byte) (int, error) { return w.file.queue(context.Background(), p) }

func (f *File) queue(ctx context.Context, p []byte) (int, error) {
	return f.writeRecords(ctx, p, func(record []byte) (bool, error) {
		result, errno := C.appendfs_append_async(
			f.handle, unsafe.Pointer(&some(record)[0]), C.size_t(len(record)), nil, nil)
		return result == 0, errno
	})
}

// writeRecords splits p into records, and passes each to the library call write.
func (f *File) writeRecords(
	ctx context.Context, p []byte, write func(record []byte) (bool, error),
) (int, error) {
	written := 0
	err := f.on(ctx, func() (bool, error) {
		limit := int(C.appendfs_record_limit(f.handle))
		for written < len(p) {
			record := p[written:]
			if len(record) > limit {
				record = record[:limit]
			}
			if ok, errno := write(record); !ok {
				return false, errno
			}
			written += len(record)
		}
		return true, nil
	})
	return written, err
}

// Sync waits until all queued data is durable. It returns the first failure since the last Sync,
// even one that Write or Append has already returned. After the timeout its error matches
// ErrInDoubt or ErrSpooled, and the data stays queued.
func (f *File) Sync() error { return f.sync(context.Background()) }

func (f *File) sync(ctx context.Context) error {
	return f.on(ctx, func() (bool, error) {
		result, errno := C.appendfs_flush(f.handle)
		return result == 0, errno
	})
}

// Close syncs the file if it was opened for writing, and releases the file and its lock. It waits
// for calls in progress.
func (f *File) Close() error { return f.close(context.Background()) }

func (f *File) close(ctx context.Context) error {
	var synced error
	if f.appends {
		synced = f.sync(ctx)
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.handle == nil {
		return fs.ErrClosed
	}
	handle := f.handle
	f.handle = nil
	i := watch(ctx)
	defer i.free()
	closed := i.callAnyway(ctx, func() (bool, error) {
		result, errno := C.appendfs_close(handle)
		return result == 0, errno
	})
	if synced != nil {
		return synced
	}
	return closed
}

// Size returns the number of durable bytes.
func (f *File) Size() (int64, error) { return f.size(context.Background()) }

func (f *File) size(ctx context.Context) (int64, error) {
	var size C.int64_t
	err := f.on(ctx, func() (bool, error) {
		bytes, errno := C.appendfs_size(f.handle)
		size = bytes
		return bytes >= 0, errno
	})
	return int64(size), err
}

// OffsetAtTime returns the offset of the first record that was written at t or later, or the size
// of the file if there is none. Older records that arrived late may follow it. The resolution is one
// millisecond. Among bytes whose times are lost, the result may be too early.
func (f *File) OffsetAtTime(t time.Time) (int64, error) {
	// UnixNano is undefined for times such as the zero Time.
	nanos := int64(math.MaxInt64)
	if t.Unix() < 0 {
		nanos = 0
	} else if t.Before(time.Unix(0, math.MaxInt64)) {
		nanos = t.UnixNano()
	}
	var offset C.int64_t
	err := f.on(context.Background(), func() (bool, error) {
		found, errno := C.appendfs_offset_at_time(f.handle, C.int64_t(nanos), nil)
		offset = found
		return found >= 0, errno
	})
	return int64(offset), err
}

// ReadAt reads durable bytes; at the end of the file it returns io.EOF.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	read, err := f.readAt(context.Background(), p, offset)
	if err == nil && read < len(p) {
		err = io.EOF
	}
	return read, err
}

func (f *File) readAt(ctx context.Context, p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, errNegative
	}
	read := 0
	err := f.on(ctx, func() (bool, error) {
		size, errno := C.appendfs_read(
			f.handle, unsafe.Pointer(&some(p)[0]), C.size_t(len(p)), C.uint64_t(offset))
		if size > 0 {
			read = int(size)
		}
		return size >= 0, errno
	})
	return read, err
}

// Read continues where the last Read ended. Writes do not move that position.
func (f *File) Read(p []byte) (int, error) {
	f.reading.Lock()
	defer f.reading.Unlock()
	read, err := f.ReadAt(p, f.position)
	f.position += int64(read)
	if read > 0 && err == io.EOF {
		err = nil
	}
	return read, err
}

// Seek sets the offset of the next Read. Writes always go to the end of the file.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	f.reading.Lock()
	defer f.reading.Unlock()
	switch whence {
	case io.SeekCurrent:
		offset += f.position
	case io.SeekEnd:
		size, err := f.Size()
		if err != nil {
			return 0, err
		}
		offset += size
	}
	if offset < 0 {
		return 0, errNegative
	}
	f.position = offset
	return offset, nil
}

// Lock takes an exclusive lock, like flock(2), across all clients and mounts of the cluster. It
// waits until it has the lock or the context is done. The lock belongs to this File.
func (f *File) Lock(ctx context.Context) error {
	return f.on(ctx, func() (bool, error) {
		result, errno := C.appendfs_lock(f.handle, C.LOCK_EX, -1)
		return result == 0, errno
	})
}

// Unlock waits until written data is durable, and releases the lock.
func (f *File) Unlock() error {
	return f.on(context.Background(), func() (bool, error) {
		result, errno := C.appendfs_lock(f.handle, C.LOCK_UN, 0)
		return result == 0, errno
	})
}

var errNegative = &Error{Errno: syscall.EINVAL, Words: "negative offset"}

// some returns p, or a one-byte slice if p is empty. The cgo call must contain the expression
// &some(p)[0] itself. For any other form of pointer, cgo checks the whole object that contains p
// for Go pointers, and panics if it finds any.
func some(p []byte) []byte {
	if len(p) == 0 {
		return make([]byte, 1)
	}
	return p
}
