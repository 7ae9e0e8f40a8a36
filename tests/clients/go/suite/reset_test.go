package suite

import (
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
)

// Go runs the files in the order of their names, so this test follows the failover.
func TestNextTestHasACleanCluster(t *testing.T) {
	fault(t, "RESET")
	client := connect(t)
	if got := client.Get(t.Context(), "cart"); got.Err() != redis.Nil {
		t.Fatal(got)
	}
	owner, err := client.MasterForKey(t.Context(), "cart")
	if err != nil || !slices.Contains(servers.Nodes[:3], owner.Options().Addr) {
		t.Fatal(owner, err)
	}
}
