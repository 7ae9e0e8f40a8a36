// Kills and starts a server through the control address, with the default settings of go-redis.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/redis/go-redis/v9"
)

func fault(control *redis.Client, words ...any) any {
	reply, err := control.Do(context.Background(), append([]any{"FAULT"}, words...)...).Result()
	if err != nil {
		log.Fatal(err)
	}
	return reply
}

func firstNode(control *redis.Client) map[any]any {
	return fault(control, "NODES").([]any)[0].(map[any]any)
}

func main() {
	options, err := redis.ParseURL(os.Getenv("REDIS_CONTROL_URL"))
	if err != nil {
		log.Fatal(err)
	}
	control := redis.NewClient(options)
	defer control.Close()
	address := firstNode(control)["address"]
	for _, action := range []string{"KILL", "START"} {
		fault(control, "NODE", address, action)
		fmt.Println(action, firstNode(control)["running"])
	}
}
