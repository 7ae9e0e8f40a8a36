// Package scenario is a test that passes only if no other package has used its cluster.
package scenario

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// UseClusterAlone claims a key of an empty cluster, and reads it after its primary is gone.
func UseClusterAlone(t *testing.T, name string) {
	nodes := strings.Split(os.Getenv("REDIS_NODES"), ",")
	options, err := redis.ParseURL(os.Getenv("REDIS_CONTROL_URL"))
	if err != nil {
		t.Fatal(err)
	}
	options.ReadTimeout = 90 * time.Second
	control := redis.NewClient(options)
	defer control.Close()
	connect := func() *redis.ClusterClient {
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[0]}})
		t.Cleanup(func() { client.Close() })
		return client
	}
	fault := func(words ...any) {
		if err := control.Do(t.Context(), append([]any{"FAULT"}, words...)...).Err(); err != nil {
			t.Fatal(err)
		}
	}

	if claimed := connect().SetNX(t.Context(), "c", name, 0); !claimed.Val() { // on the second node
		t.Fatal(claimed)
	}
	fault("FAILOVER", strings.Split(nodes[4], ":")[1])
	fault("WAIT")
	fault("NODE", strings.Split(nodes[1], ":")[1], "KILL")
	if got := connect().Get(t.Context(), "c"); got.Val() != name {
		t.Fatal(got)
	}
}
