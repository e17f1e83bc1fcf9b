// The examples do not import the package, because programs know it under two import paths and
// "go mod tidy" resolves the imports of tests too.

package appendfs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"time"
)

// The master's address comes from the environment variable APPENDFS_MASTER.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := New(ctx, "", "timeout=10s")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	if err := client.AppendFile(ctx, "/example.log", []byte("one\n")); err != nil {
		log.Fatal(err)
	}
	data, err := client.ReadFile(ctx, "/example.log")
	fmt.Printf("%q %v\n", data, err)

	err = client.DeleteFile(ctx, "/example.log")
	fmt.Println("deleted:", err == nil)
	_, err = client.ReadFile(ctx, "/example.log")
	fmt.Println(errors.Is(err, fs.ErrNotExist), err)
	// Output:
	// "one\n" <nil>
	// deleted: true
	// true '/example.log': no such file or directory
}

// A log.Logger can write to a File. A buffer saves it the wait for each line.
func ExampleClient_OpenFile() {
	ctx := context.Background()
	client, err := New(ctx, "")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	file, err := client.OpenFile(ctx, "/logger.log", os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	buffered := bufio.NewWriterSize(file, 1<<20)
	logger := log.New(buffered, "", 0)
	for request := 1; request <= 1000; request++ {
		logger.Println("request", request)
	}
	if err := buffered.Flush(); err != nil { // nil means that all lines are durable
		log.Fatal(err)
	}
	if err := file.Close(); err != nil {
		log.Fatal(err)
	}

	lines, err := client.Follow(ctx, "/logger.log", 0)
	if err != nil {
		log.Fatal(err)
	}
	defer lines.Close()
	for lines.Scan() && lines.Text() != "request 3" {
		fmt.Println(lines.Text())
	}
	// Output:
	// request 1
	// request 2
}
