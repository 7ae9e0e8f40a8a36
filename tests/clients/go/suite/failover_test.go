// A suite for `pyredis-cluster run -- go test ./suite`.
package suite

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

var nodes = strings.Split(os.Getenv("REDIS_NODES"), ",")
var control = redis.NewClient(&redis.Options{Addr: nodes[0], ReadTimeout: time.Minute})

func fault(t *testing.T, words ...any) {
	if err := control.Do(t.Context(), append([]any{"FAULT"}, words...)...).Err(); err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T) *redis.ClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes})
	t.Cleanup(func() { client.Close() })
	return client
}

func TestFailover(t *testing.T) {
	fault(t, "RESET")
	connect(t).Set(t.Context(), "c", "kept", 0) // on the second node
	fault(t, "NODE", strings.Split(nodes[1], ":")[1], "KILL")
	fault(t, "WAIT")
	if got := connect(t).Get(t.Context(), "c"); got.Val() != "kept" {
		t.Fatal(got)
	}
}

func TestCleanCluster(t *testing.T) {
	fault(t, "RESET")
	client := connect(t)
	if got := client.Get(t.Context(), "c"); got.Err() != redis.Nil {
		t.Fatal(got)
	}
	if owner, err := client.MasterForKey(t.Context(), "c"); err != nil || owner.Options().Addr != nodes[1] {
		t.Fatal(owner, err)
	}
}
