package suite

import (
	"encoding/json"
	"log"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

var control *redis.Client
var servers struct {
	ControlURL string   `json:"control_url"`
	Nodes      []string `json:"startup_nodes"`
}

func TestMain(m *testing.M) {
	up := exec.Command("pyredis-cluster", "up", "--port", "auto", "--json", "--end-with-parent",
		"--enable-fault-command", "local", "--cluster-node-timeout", "1000")
	up.Stderr = os.Stderr
	stdin, _ := up.StdinPipe()
	stdout, _ := up.StdoutPipe()
	if err := up.Start(); err != nil {
		log.Fatal(err)
	}
	defer up.Wait()
	defer stdin.Close()
	if err := json.NewDecoder(stdout).Decode(&servers); err != nil {
		log.Fatal("pyredis-cluster has not started: ", err)
	}
	options, err := redis.ParseURL(servers.ControlURL)
	if err != nil {
		log.Fatal(err)
	}
	options.ReadTimeout = 90 * time.Second
	options.MaxRetries = -1 // or a FAULT that times out is sent again
	control = redis.NewClient(options)
	defer control.Close()
	m.Run()
}

func fault(t *testing.T, words ...any) any {
	t.Helper()
	reply, err := control.Do(t.Context(), append([]any{"FAULT"}, words...)...).Result()
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

func connect(t *testing.T) *redis.ClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: servers.Nodes})
	t.Cleanup(func() { client.Close() })
	return client
}
