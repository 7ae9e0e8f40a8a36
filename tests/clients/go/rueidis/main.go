// Kills and starts a server through the control address, with the default settings of rueidis.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/redis/rueidis"
)

func fault(control rueidis.Client, words ...string) any {
	reply, err := control.Do(context.Background(), control.B().Arbitrary("FAULT").Args(words...).Build()).ToAny()
	if err != nil {
		log.Fatal(err)
	}
	return reply
}

func firstNode(control rueidis.Client) map[string]any {
	return fault(control, "NODES").([]any)[0].(map[string]any)
}

func main() {
	control, err := rueidis.NewClient(rueidis.MustParseURL(os.Getenv("REDIS_CONTROL_URL")))
	if err != nil {
		log.Fatal(err)
	}
	defer control.Close()
	address := firstNode(control)["address"].(string)
	for _, action := range []string{"KILL", "START"} {
		fault(control, "NODE", address, action)
		fmt.Println(action, firstNode(control)["running"])
	}
}
