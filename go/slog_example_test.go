//go:build go1.21

package appendfs

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
)

// The handlers of log/slog call Write once for each log record, and a File appends each Write
// atomically. Any number of goroutines, processes and hosts can therefore share one log.
func Example_slog() {
	ctx := context.Background()
	client, err := New(ctx, "")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	file, err := client.OpenFile(ctx, "/slog.jsonl", os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		log.Fatal(err)
	}

	logger := slog.New(slog.NewJSONHandler(file, nil))
	logger.Info("request", "status", 200)
	logger.Error("upstream\nfailed", "status", 502)

	// A Logger ignores write errors. Sync and Close return the first of them.
	if err := file.Close(); err != nil {
		log.Fatal(err)
	}

	lines, err := client.Follow(ctx, "/slog.jsonl", 0)
	if err != nil {
		log.Fatal(err)
	}
	defer lines.Close()
	for count := 0; count < 2 && lines.Scan(); count++ {
		var record map[string]any
		if err := json.Unmarshal(lines.Bytes(), &record); err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s %q %v\n", record["level"], record["msg"], record["status"])
	}
	// Output:
	// INFO "request" 200
	// ERROR "upstream\nfailed" 502
}
