// Increments counters with go-redis while the driver replaces a node.
//
// Arguments: "single" or "cluster", "on" or "off" for maintenance notifications, and an address.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// One key on each node, so that each writer keeps its connection.
var keys = [...]string{"a", "b", "c"}

func connect(mode, notifications, address string) redis.UniversalClient {
	config := &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	if notifications == "on" {
		config.Mode = maintnotifications.ModeEnabled
	}
	return redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs:                    []string{address},
		IsClusterMode:            mode == "cluster",
		Protocol:                 3,
		ReadTimeout:              time.Second,
		MaxRetries:               -1,
		MaxRedirects:             1,
		MaintNotificationsConfig: config,
	})
}

func main() {
	ctx := context.Background()
	client := connect(os.Args[1], os.Args[2], os.Args[3])
	var acknowledged [len(keys)]atomic.Int64
	var errors atomic.Int64
	var firstError error
	var stop atomic.Bool
	var writers sync.WaitGroup
	for at, key := range keys {
		writers.Go(func() {
			for !stop.Load() {
				if err := client.Incr(ctx, key).Err(); err == nil {
					acknowledged[at].Add(1)
				} else if errors.Add(1) == 1 {
					firstError = err
				}
			}
		})
	}
	fmt.Println("go-redis", redis.Version())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan() && lines.Text() == "progress"; {
		fmt.Println(acknowledged[0].Load(), acknowledged[1].Load(), acknowledged[2].Load())
	}
	stop.Store(true)
	writers.Wait()
	var total, stored int64
	for at, key := range keys {
		count, err := client.Get(ctx, key).Int64()
		if err != nil {
			log.Fatal(err)
		}
		total += acknowledged[at].Load()
		stored += count
	}
	fmt.Println(total, stored, errors.Load(), firstError)
}
