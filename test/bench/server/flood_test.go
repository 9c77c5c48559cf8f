package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestCountElections(t *testing.T) {
	t.Parallel()
	var added atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "# TYPE kmsd_cluster_term gauge\nkmsd_cluster_term %d\n", 3+added.Load())
	}))
	defer node.Close()
	counts := []int{0}
	err := countElections([]*subject{{metrics: []string{node.Listener.Addr().String()}}}, counts, func() error {
		added.Add(2)
		return nil
	})
	if err != nil || counts[0] != 2 {
		t.Errorf("got %d elections and %v, want 2", counts[0], err)
	}
}
