// Runs a consumer group with go-redis, by instructions from stdin: go run ./consumers STREAM HOST:PORT...
// ../../README.md describes the instructions.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	group   = "workers"
	timeout = time.Second
)

var ctx = context.Background()

// A producer that adds numbers to the stream, and consumers that process them, until `stop`.
type work struct {
	client               *redis.ClusterClient
	stream               string
	producing, consuming sync.WaitGroup
	ending, hasEnded     atomic.Bool
	mutex                sync.Mutex
	added                []string
	processed            map[string]bool
	acknowledged         map[string]int64
	refused, streak      int
}

func begin(client *redis.ClusterClient, stream string) (*work, error) {
	w := &work{client: client, stream: stream, processed: map[string]bool{}, acknowledged: map[string]int64{}}
	exists, err := client.Exists(ctx, stream).Result()
	if err == nil && exists == 0 {
		err = client.XGroupCreateMkStream(ctx, stream, group, "0").Err()
	}
	if err != nil {
		return nil, err
	}
	w.producing.Add(1)
	go w.produce()
	for _, name := range []string{"anna", "bert"} {
		w.consuming.Add(1)
		go w.consume(name)
	}
	return w, nil
}

func (w *work) refuse() {
	w.mutex.Lock()
	w.refused++
	w.streak = 0
	w.mutex.Unlock()
	time.Sleep(20 * time.Millisecond)
}

func (w *work) produce() {
	defer w.producing.Done()
	defer w.hasEnded.Store(true)
	for number := 0; !w.ending.Load(); number++ {
		text := fmt.Sprint(number)
		if err := w.client.XAdd(ctx, &redis.XAddArgs{Stream: w.stream, Values: []string{"number", text}}).Err(); err == nil {
			w.added = append(w.added, text)
		} else {
			w.refuse()
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// Processes entries until the producer has ended and none are left. After an error, begins with the entries
// that this consumer got but did not acknowledge.
func (w *work) consume(name string) {
	defer w.consuming.Done()
	for after, isDrained := "0", false; ; {
		isLast := w.hasEnded.Load()
		count, err := w.process(name, after)
		switch {
		case err != nil:
			w.refuse()
			after = "0"
		case count == 0 && isDrained:
			return
		case count == 0 && after == ">" && isLast:
			// go-redis may have repeated a read silently, whose first reply left entries pending.
			after, isDrained = "0", true
		case count == 0:
			after = ">"
		}
	}
}

// Reads some entries once and acknowledges them. Returns how many there were.
func (w *work) process(name, after string) (int, error) {
	found, err := w.client.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group: group, Consumer: name, Streams: []string{w.stream, after}, Count: 10, Block: 50 * time.Millisecond,
	}).Result()
	if errors.Is(err, redis.Nil) || (err == nil && len(found) == 0) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	for _, entry := range found[0].Messages {
		w.mutex.Lock()
		w.processed[entry.Values["number"].(string)] = true
		w.mutex.Unlock()
		count, err := w.client.XAck(ctx, w.stream, group, entry.ID).Result()
		if err != nil {
			return 0, err
		}
		w.mutex.Lock()
		w.acknowledged[entry.ID] += count
		w.streak++
		w.mutex.Unlock()
	}
	return len(found[0].Messages), nil
}

func (w *work) progress() string {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return fmt.Sprint(len(w.acknowledged), w.refused, w.streak)
}

// Ends the producer and waits until all entries are processed. Returns the numbers of added entries, errors,
// lost entries and repeated acknowledgements.
func (w *work) stop() string {
	w.ending.Store(true)
	w.producing.Wait()
	w.consuming.Wait()
	lost, again := 0, int64(0)
	for _, number := range w.added {
		if !w.processed[number] {
			lost++
		}
	}
	for _, count := range w.acknowledged {
		again += max(count-1, 0)
	}
	return fmt.Sprint(len(w.added), w.refused, lost, again)
}

func main() {
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:                      os.Args[2:],
		ReadTimeout:                timeout,
		ClusterStateReloadInterval: timeout,
	})
	defer client.Close()
	fmt.Println("go-redis", redis.Version())
	var current *work
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		answer := ""
		switch lines.Text() {
		case "write":
			var err error
			answer = "writing"
			if current, err = begin(client, os.Args[1]); err != nil {
				answer = fmt.Sprintf("! %T: %v", err, err)
			}
		case "progress":
			answer = current.progress()
		case "stop":
			answer = current.stop()
		}
		fmt.Println(strings.ReplaceAll(answer, "\n", " "))
	}
}
