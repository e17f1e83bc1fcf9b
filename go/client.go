package appendfs

/*
#include <appendfs.h>
#include <stdlib.h>
*/
import "C"

import (
	"context"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"unsafe"
)

// Client is a connection to a cluster. A program needs only one for all its files.
type Client struct {
	mutex  sync.RWMutex // guards handle; Close takes the write lock
	handle *C.appendfs_client
}

// New connects to a cluster. The master is host[:port] or a comma-separated list of them; "" means
// the environment variable APPENDFS_MASTER, or else localhost:9400. The options are those of
// appendfs(3), such as "timeout=10s".
func New(ctx context.Context, master string, options ...string) (*Client, error) {
	var at *C.char
	if master != "" {
		at = C.CString(master)
		defer C.free(unsafe.Pointer(at))
	}
	list := C.CString(strings.Join(options, ","))
	defer C.free(unsafe.Pointer(list))
	c := &Client{}
	err := call(ctx, func() (bool, error) {
		handle, errno := C.appendfs_connect(at, list)
		c.handle = handle
		return handle != nil, errno
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Close disconnects. Open files remain usable until they are closed.
func (c *Client) Close() error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.handle == nil {
		return fs.ErrClosed
	}
	C.appendfs_disconnect(c.handle)
	c.handle = nil
	return nil
}

// on runs a library call that takes one path.
func (c *Client) on(ctx context.Context, name string, f func(name *C.char) (bool, error)) error {
	return c.onTwo(ctx, name, "", func(name, _ *C.char) (bool, error) { return f(name) })
}

func (c *Client) onTwo(
	ctx context.Context, name, other string, f func(name, other *C.char) (bool, error),
) error {
	if strings.IndexByte(name+other, 0) >= 0 {
		return &Error{Errno: syscall.EINVAL, Words: "a name cannot contain a NUL byte"}
	}
	c.mutex.RLock()
	defer c.mutex.RUnlock()
	if c.handle == nil {
		return fs.ErrClosed
	}
	first, second := C.CString(name), C.CString(other)
	defer C.free(unsafe.Pointer(first))
	defer C.free(unsafe.Pointer(second))
	return call(ctx, func() (bool, error) { return f(first, second) })
}

// WriteFile creates a file with the given data, which is durable when it returns. It fails with
// fs.ErrExist if the file exists. After any other failure, the file may hold a prefix of the data.
func (c *Client) WriteFile(ctx context.Context, name string, data []byte, perm fs.FileMode) error {
	file, err := c.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	if _, err := file.queue(ctx, data); err != nil {
		file.close(ctx)
		return err
	}
	return file.close(ctx)
}

// AppendFile appends one record atomically, even with concurrent writers, and returns when it is
// durable on two servers. A missing file is created with mode 0644, less the umask. For frequent
// appends, keep the file open with [Client.OpenFile].
func (c *Client) AppendFile(ctx context.Context, name string, record []byte) error {
	file, err := c.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer file.close(ctx)
	_, err = file.Append(ctx, record)
	return err
}

// ReadFile returns the durable contents of the file.
func (c *Client) ReadFile(ctx context.Context, name string) ([]byte, error) {
	file, err := c.OpenFile(ctx, name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.close(ctx)
	size, err := file.size(ctx)
	if err != nil {
		return nil, err
	}
	data := make([]byte, size)
	read, err := file.readAt(ctx, data, 0)
	return data[:read], err
}

// DeleteFile removes a file or symbolic link.
func (c *Client) DeleteFile(ctx context.Context, name string) error {
	return c.on(ctx, name, func(name *C.char) (bool, error) {
		result, errno := C.appendfs_unlink(c.handle, name)
		return result == 0, errno
	})
}

// Rename renames from to to, and replaces to if it exists.
func (c *Client) Rename(ctx context.Context, from, to string) error {
	return c.onTwo(ctx, from, to, func(from, to *C.char) (bool, error) {
		result, errno := C.appendfs_rename(c.handle, from, to)
		return result == 0, errno
	})
}

// Mkdir creates a directory.
func (c *Client) Mkdir(ctx context.Context, name string, perm fs.FileMode) error {
	return c.on(ctx, name, func(name *C.char) (bool, error) {
		result, errno := C.appendfs_mkdir(c.handle, name, C.mode_t(perm.Perm()))
		return result == 0, errno
	})
}

// Rmdir removes an empty directory.
func (c *Client) Rmdir(ctx context.Context, name string) error {
	return c.on(ctx, name, func(name *C.char) (bool, error) {
		result, errno := C.appendfs_rmdir(c.handle, name)
		return result == 0, errno
	})
}

// Symlink creates a symbolic link at name. Its target need not exist.
func (c *Client) Symlink(ctx context.Context, target, name string) error {
	return c.onTwo(ctx, target, name, func(target, name *C.char) (bool, error) {
		result, errno := C.appendfs_symlink(c.handle, target, name)
		return result == 0, errno
	})
}

// Readlink returns the target of a symbolic link.
func (c *Client) Readlink(ctx context.Context, name string) (string, error) {
	var target [4096]C.char // longer than any symlink target
	var size C.ssize_t
	err := c.on(ctx, name, func(name *C.char) (bool, error) {
		length, errno := C.appendfs_readlink(c.handle, name, &target[0], C.size_t(len(target)))
		size = length
		return length >= 0, errno
	})
	if err != nil {
		return "", err
	}
	return C.GoStringN(&target[0], C.int(size)), nil
}
