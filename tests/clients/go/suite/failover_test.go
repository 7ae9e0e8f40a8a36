package suite

import "testing"

func TestValueOutlivesItsPrimary(t *testing.T) {
	fault(t, "RESET")
	if err := connect(t).Set(t.Context(), "cart", "3 apples", 0).Err(); err != nil {
		t.Fatal(err)
	}
	fault(t, "WAIT") // until the replica has the key

	primary := fault(t, "NODES", "KEY", "cart").([]any)[0].(map[any]any)
	fault(t, "NODE", primary["address"], "KILL")
	fault(t, "WAIT") // until the replica has taken over
	if got := connect(t).Get(t.Context(), "cart"); got.Val() != "3 apples" {
		t.Fatal(got)
	}
}
