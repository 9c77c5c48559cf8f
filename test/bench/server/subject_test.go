package main

import (
	"testing"
	"time"
)

func TestProcessesIgnoreOtherClusters(t *testing.T) {
	for _, name := range []string{"KMSD_ENDPOINT", "KMSD_DATA", "KMSD_CONFIG", "AWS_ENDPOINT_URL", "AWS_PROFILE", "OTHER"} {
		t.Setenv(name, "inherited")
	}
	own := []string{"KMSD_CONFIG=own"}
	const script = `test "$KMSD_ENDPOINT$KMSD_DATA$AWS_ENDPOINT_URL$AWS_PROFILE,$KMSD_CONFIG,$OTHER" = ,own,inherited`
	if _, err := output(t.Context(), own, "sh", "-c", script); err != nil {
		t.Errorf("a command has the wrong variables: %v", err)
	}
	var s subject
	if err := s.run(t.Context(), own, "sh", "-c", script); err != nil {
		t.Fatal(err)
	}
	if code, err := s.processes[0].Wait(time.Minute); code != 0 || err != nil {
		t.Errorf("a server has the wrong variables: exit code %d, %v", code, err)
	}
}
