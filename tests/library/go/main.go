// This program appends to and follows a log, and cancels blocked calls. It is run by
// tests/system/libraries/test_go.py.
package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"runtime"
	"syscall"
	"time"

	"appendfs"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func mustBe(true bool, what ...any) {
	if !true {
		log.Fatalf("not so: %v", what)
	}
}

func main() {
	ctx := context.Background()
	client, err := appendfs.New(ctx, "", "timeout=20s")
	must(err)
	switch name := os.Args[2] + "/log"; os.Args[1] {
	case "well":
		wholeFiles(ctx, client, name)
		compressed(ctx, client, name+".gz")
		appendAndFollow(ctx, client, name)
		followName(ctx, client, name+"-rotated")
		resumeFromCursor(ctx, client, name+"-host")
		conditional(ctx, client, name+"-wal")
		giveUp(ctx, client, name)
	case "fatal":
		fatal(ctx, client, name)
	case "stalled":
		stalled(ctx, client, name)
	case "spooled":
		spooled(ctx, name, os.Args[3])
	}
	must(client.Close())
}

func wholeFiles(ctx context.Context, client *appendfs.Client, name string) {
	large := make([]byte, 3<<20+5) // more than one record
	must(client.WriteFile(ctx, name+".old", large, 0o640))
	read, err := client.ReadFile(ctx, name+".old")
	mustBe(err == nil && string(read) == string(large), err, len(read))
	err = client.WriteFile(ctx, name+".old", nil, 0o640)
	mustBe(errors.Is(err, fs.ErrExist), err)

	info, err := client.Stat(ctx, name+".old")
	mustBe(err == nil && info.Mode() == 0o640 && info.Size() == int64(len(large)), info, err)
	must(client.DeleteFile(ctx, name+".old"))
	_, err = client.Open(ctx, name+".old")
	var errno syscall.Errno
	mustBe(errors.Is(err, fs.ErrNotExist) && errors.As(err, &errno) && errno == syscall.ENOENT, err)
}

// fatal exits right after its last write, without Sync or Close.
func fatal(ctx context.Context, client *appendfs.Client, name string) {
	file, err := client.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE, 0o644)
	must(err)
	logger := log.New(file, "", 0)
	logger.Print(string(make([]byte, 2<<20))) // more than one record
	logger.Fatal("last words")
}

func conditional(ctx context.Context, client *appendfs.Client, name string) {
	file, err := client.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE, 0o644)
	must(err)
	must(file.AppendAt(ctx, []byte("one\n"), 0))
	err = file.AppendAt(ctx, []byte("stale\n"), 0)
	mustBe(errors.Is(err, appendfs.ErrNotAtEnd), err)
	must(file.AppendAt(ctx, []byte("two\n"), 4))
	must(file.Close())
	read, err := client.ReadFile(ctx, name)
	mustBe(err == nil && string(read) == "one\ntwo\n", string(read), err)
}

// compressed uses gzip and tar, which pass buffers that are fields of structs with Go pointers.
func compressed(ctx context.Context, client *appendfs.Client, name string) {
	file, err := client.OpenFile(ctx, name, os.O_RDWR|os.O_CREATE, 0o644)
	must(err)
	zip := gzip.NewWriter(file)
	archive := tar.NewWriter(zip)
	must(archive.WriteHeader(&tar.Header{Name: "log", Size: 4}))
	_, err = archive.Write([]byte("line"))
	must(err)
	must(archive.Close())
	must(zip.Close())
	must(file.Sync())
	unzip, err := gzip.NewReader(file)
	must(err)
	unpack := tar.NewReader(unzip)
	_, err = unpack.Next()
	must(err)
	read, err := io.ReadAll(unpack)
	mustBe(err == nil && string(read) == "line", string(read), err)

	own := struct {
		file  *appendfs.File
		bytes [4]byte
	}{file: file}
	_, err = file.Append(ctx, own.bytes[:])
	must(err)
	_, err = file.ReadAt(own.bytes[:], 0)
	mustBe(err == nil && own.bytes[0] == 0x1f, own.bytes, err)
	_, err = file.ReadAt(nil, 0)
	must(err)
	must(file.Close())
}

// appendAndFollow prints this program's lines, and then those written through a mount, until it
// reads "enough".
func appendAndFollow(ctx context.Context, client *appendfs.Client, name string) {
	file, err := client.OpenFile(ctx, name, os.O_RDWR|os.O_CREATE, 0o644)
	must(err)
	for number := 0; number < 10000; number++ {
		_, err = fmt.Fprintf(file.QueueWriter(), "line %d\n", number)
		must(err)
	}
	must(file.Sync())
	_, err = file.Seek(-5, io.SeekEnd)
	must(err)
	end, err := io.ReadAll(file)
	mustBe(err == nil && string(end) == "9999\n", string(end), err)
	offset, err := file.Append(ctx, []byte("last\n"))
	mustBe(err == nil && offset == 98890, offset, err)
	offset, err = file.OffsetAtTime(time.Time{})
	mustBe(err == nil && offset == 0, offset, err)
	offset, err = file.OffsetAtTime(time.Now().AddDate(1000, 0, 0))
	mustBe(err == nil && offset == 98895, offset, err)
	must(file.Close())

	lines, err := client.Follow(ctx, name, 0)
	must(err)
	mustBe(lines.Bytes() == nil && lines.Text() == "")
	for lines.Scan() && lines.Text() != "enough" {
		fmt.Println(lines.Text())
	}
	must(lines.Err())
	next := lines.Offset()
	must(lines.Close())
	mustBe(next > offset && lines.Offset() == next, next, lines.Offset())
}

// followName follows a log that does not exist yet across a rotation, until Close cancels it.
func followName(ctx context.Context, client *appendfs.Client, name string) {
	lines, err := client.FollowName(ctx, name, appendfs.End)
	must(err)
	must(client.AppendFile(ctx, name, []byte("one\n")))
	must(client.Rename(ctx, name, name+".1"))
	must(client.AppendFile(ctx, name+".1", []byte("two\n")))
	must(client.AppendFile(ctx, name, []byte("three\n")))
	for _, expected := range []string{"one", "two", "three"} {
		mustBe(lines.Scan() && lines.Text() == expected, lines.Text(), lines.Err())
	}
	closed := make(chan error)
	go func() { closed <- lines.Close() }()
	mustBe(!lines.Scan(), lines.Text())
	must(<-closed)
	mustBe(lines.Offset() == 6, lines.Offset())
}

// resumeFromCursor reads one line at a time from the logs of a pattern, each with a new Follower.
func resumeFromCursor(ctx context.Context, client *appendfs.Client, prefix string) {
	cursor := ""
	for _, line := range []string{"1a", "2a", "1b"} {
		host := line[:1]
		must(client.AppendFile(ctx, prefix+host, []byte(line+"\n")))
		lines, err := client.FollowLogs(ctx, prefix+"?", cursor, 0)
		must(err)
		mustBe(lines.Scan() && lines.Text() == line, lines.Text(), lines.Err())
		mustBe(lines.Path() == prefix+host && lines.Gaps() == 0, lines.Path())
		cursor, err = lines.Cursor(ctx)
		must(err)
		must(lines.Close())
	}
}

// giveUp checks that blocked calls return as soon as their context is done, and leak no goroutines.
func giveUp(ctx context.Context, client *appendfs.Client, name string) {
	before := runtime.NumGoroutine()
	locked, err := client.OpenFile(ctx, name, os.O_WRONLY, 0)
	must(err)
	must(locked.Lock(ctx))
	other, err := client.OpenFile(ctx, name, os.O_WRONLY, 0)
	must(err)
	lines, err := client.Follow(ctx, name, appendfs.End)
	must(err)
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()

	start := time.Now()
	err = other.Lock(short)
	mustBe(errors.Is(err, context.DeadlineExceeded), err)
	_, err = other.Append(short, []byte("never\n"))
	mustBe(errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, appendfs.ErrInDoubt), err)
	go func() {
		time.Sleep(50 * time.Millisecond)
		lines.Close()
	}()
	mustBe(!lines.Scan() && errors.Is(lines.Err(), context.Canceled), lines.Err())
	mustBe(time.Since(start) < 10*time.Second, time.Since(start))

	must(other.Close())
	must(locked.Close())
	for runtime.NumGoroutine() > before {
		mustBe(time.Since(start) < 20*time.Second, runtime.NumGoroutine(), before)
		time.Sleep(time.Millisecond)
	}
}

// stalled prints three lines. After the first the test pauses the chunkservers, after the second
// also the master, and after the third it resumes them all.
func stalled(ctx context.Context, client *appendfs.Client, name string) {
	file, err := client.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE, 0o644)
	must(err)
	_, err = file.Append(ctx, []byte("before\n"))
	must(err)
	fmt.Println("stop the chunkservers")
	fmt.Scanln()

	start := time.Now()
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err = file.Append(short, []byte("in doubt\n"))
	mustBe(errors.Is(err, context.DeadlineExceeded) && errors.Is(err, appendfs.ErrInDoubt), err)
	short, cancel = context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	err = client.AppendFile(short, name, []byte("in doubt, too\n"))
	mustBe(errors.Is(err, context.DeadlineExceeded), err)
	mustBe(time.Since(start) < 10*time.Second, time.Since(start))
	fmt.Println("stop the master, too")
	fmt.Scanln()

	start = time.Now()
	short, cancel = context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err = client.Stat(short, name)
	mustBe(errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, appendfs.ErrInDoubt), err)
	mustBe(time.Since(start) < 10*time.Second, time.Since(start))
	fmt.Println("let them go on")
	fmt.Scanln()

	_, err = file.Append(ctx, []byte("after\n"))
	must(err)
	mustBe(errors.Is(file.Close(), appendfs.ErrInDoubt))
}

func spooled(ctx context.Context, name, spool string) {
	client, err := appendfs.New(ctx, "", "timeout=3s", "spool="+spool)
	must(err)
	file, err := client.OpenFile(ctx, name, os.O_WRONLY|os.O_CREATE, 0o644)
	must(err)
	fmt.Println("stop the chunkservers")
	fmt.Scanln()

	_, err = file.QueueWriter().Write([]byte("spooled\n"))
	must(err)
	err = file.Sync()
	mustBe(errors.Is(err, appendfs.ErrSpooled) && !errors.Is(err, appendfs.ErrInDoubt), err)
	fmt.Println("let them go on")
	fmt.Scanln()

	for errors.Is(err, appendfs.ErrSpooled) {
		err = file.Sync()
	}
	must(err)
	must(file.Close())
	must(client.Close())
}
