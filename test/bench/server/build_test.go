package main

import "testing"

func TestCutsFindTheirLines(t *testing.T) {
	t.Parallel()
	for _, c := range append([]cut{noCopies, profiled}, auditCuts...) {
		if _, err := c.apply("../../.."); err != nil {
			t.Error(err)
		}
	}
}
