// Package appendfs appends to and reads files of an AppendFS cluster, without a mount.
//
//	client, err := appendfs.New(ctx, "logs.example:9400", "timeout=10s")
//	err = client.AppendFile(ctx, "/web/access.log", []byte("GET / 200\n")) // on two disks
//
//	lines, err := client.Follow(ctx, "/web/access.log", 0)
//	for lines.Scan() {
//		fmt.Println(lines.Text())
//	}
//
// [Client.FollowName] also follows a log across rotations.
//
// Paths are absolute, from the root of the cluster's namespace. Files are append-only: they can
// grow, be renamed and be deleted, but not be overwritten.
//
// A call returns as soon as its context is done. It also returns within the option timeout (30
// seconds by default), unless it waits for another client, as Lock and Follow do. Errors are of
// type [*Error], or fs.ErrClosed. errors.Is matches fs.ErrNotExist and similar errors,
// context.Canceled, and [ErrInDoubt] for an operation that may have taken effect. With the option
// "spool=DIR", records outlast an outage on the local disk; see [ErrSpooled].
//
// Client and File are safe for concurrent use by multiple goroutines.
//
// A File is a suitable writer for log and log/slog; see the examples. Each Write waits until its
// data is durable, which takes a round trip and a disk sync. For speed, add a buffer, as for an
// os.File:
//
//	buffered := bufio.NewWriterSize(file, 1<<20)
//	fmt.Fprintln(buffered, "GET / 200")
//	err = buffered.Flush()
//
// A full buffer is written even in the middle of a line. If other writers share the log, flush
// before a line that does not fit, or use [File.QueueWriter], which keeps each Write whole.
//
// The package needs cgo and the C library, from libappendfs-dev or the client tarball. The manual
// page appendfs(3) lists the options. The module path names no real host, so map it to the URL of
// your clone:
//
//	git config --global url.file:///srv/git/appendfs.insteadOf https://appendfs.invalid/appendfs
//	GOPRIVATE=appendfs.invalid go get appendfs.invalid/appendfs.git/go@main
//
// Programs that import the package as "appendfs" replace that path with the installed sources, a
// checkout or the module:
//
//	go mod edit -require appendfs@v0.0.0 -replace appendfs=/usr/share/gocode/src/appendfs
//	go mod edit -require appendfs@v0.0.0 -replace appendfs=appendfs.invalid/appendfs.git/go@main
package appendfs
