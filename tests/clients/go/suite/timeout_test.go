package suite

import (
	"os"
	"testing"
	"time"
)

func TestAFaultThatTimesOutIsSentOnce(t *testing.T) {
	fault(t, "RESET")
	for _, node := range fault(t, "NODES", "KEY", "cart").([]any) {
		fault(t, "NODE", node.(map[any]any)["address"], "KILL")
	}

	before := requestCount()
	err := control.WithTimeout(100*time.Millisecond).Do(t.Context(), "FAULT", "WAIT", 2000).Err()
	if sent := requestCount() - before; !os.IsTimeout(err) || sent != 1 {
		t.Fatalf("sent %d times: %v", sent, err)
	}
}

// Each attempt takes a connection from the pool.
func requestCount() uint32 {
	statistics := control.PoolStats()
	return statistics.Hits + statistics.Misses
}
