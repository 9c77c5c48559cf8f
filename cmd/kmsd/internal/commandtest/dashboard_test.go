package commandtest

import (
	"encoding/json"
	"os"
	"regexp"
	"testing"
)

// TestDashboard checks that the Grafana dashboard uses only existing metrics, that each panel has a
// description, and that no panels overlap.
func TestDashboard(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../../deploy/grafana/kmsd.json")
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			ID                       int
			Type, Title, Description string
			GridPos                  struct{ X, Y, W, H int }
			Targets                  []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil || len(board.Panels) < 20 {
		t.Fatalf("got %d panels, %v", len(board.Panels), err)
	}
	exposed, ids, taken := exposedMetrics(t), map[int]string{}, map[[2]int]string{}
	for _, panel := range board.Panels {
		if other, ok := ids[panel.ID]; ok || panel.Title == "" {
			t.Errorf("the panel %q has the id of %q", panel.Title, other)
		}
		ids[panel.ID] = panel.Title
		at := panel.GridPos
		for x := at.X; x < at.X+at.W; x++ {
			for y := at.Y; y < at.Y+at.H; y++ {
				if other, ok := taken[[2]int{x, y}]; ok || x >= 24 {
					t.Fatalf("the panel %q overlaps %q or the border", panel.Title, other)
				}
				taken[[2]int{x, y}] = panel.Title
			}
		}
		if panel.Type != "row" && (panel.Description == "" || len(panel.Targets) == 0) {
			t.Errorf("the panel %q lacks a description or a query", panel.Title)
		}
		for _, target := range panel.Targets {
			labels := wantExposed(t, panel.Title, target.Expr, exposed)
			for _, label := range regexp.MustCompile(`{{(\w+)}}`).FindAllStringSubmatch(target.LegendFormat, -1) {
				wantLabels(t, panel.Title, labels, label[1])
			}
		}
	}
}
