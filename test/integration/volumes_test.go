package integration_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A volumeStatus is what "kmsd status --json" says of volumes.
type volumeStatus struct {
	Volumes []struct {
		Holds                []string
		FreeBytes, SizeBytes uint64
		Full                 time.Time
	}
}

// TestFullDiskForecast gives a node a history of shrinking free space that predicts a full disk in
// about ten days.
func TestFullDiskForecast(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	var before volumeStatus
	f.json(m.readyStatus("--json"), &before)
	if len(before.Volumes) != 1 || fmt.Sprint(before.Volumes[0].Holds) != "[data audit]" || before.Volumes[0].SizeBytes == 0 || !before.Volumes[0].Full.IsZero() {
		t.Fatalf("status says %+v, want one volume, without a forecast", before)
	}
	if got := m.metric("kmsd_volume_full_in_seconds"); got["audit"] != "+Inf" || got["data"] != "+Inf" {
		t.Errorf("the volumes are full in %v seconds", got)
	}
	if err := m.Stop(); err != nil {
		t.Fatal(err)
	}

	const rest = 10 // days
	type note struct {
		Time int64  `json:"time"`
		Free uint64 `json:"free"`
		Size uint64 `json:"size"`
	}
	var notes []note
	now, volume := time.Now(), before.Volumes[0]
	// Only the slope counts. These figures fit even an empty volume, and the last is so recent that the node adds none.
	for hours := 72; hours >= 0; hours-- {
		free := volume.FreeBytes * uint64(hours) / 24 / rest
		notes = append(notes, note{now.Add(-time.Duration(hours) * time.Hour).Unix(), free, volume.SizeBytes})
	}
	text, err := json.Marshal(notes)
	must(t, "writing notes", text, err)
	must(t, "writing notes", 0, os.WriteFile(filepath.Join(m.data, "room-data.json"), text, 0o600))
	m.launch()
	m.awaitReady()

	shown := m.local("status").stdout
	warning := regexp.MustCompile(`Warning +the data directory's volume will be full on (\d{4}-\d\d-\d\d) at the growth rate of the last few days\n`).FindStringSubmatch(shown)
	if warning == nil {
		t.Fatalf("status says\n%s", shown)
	}
	full, err := time.Parse(time.DateOnly, warning[1])
	must(t, "reading the day", full, err)
	if days := full.Sub(now).Hours() / 24; days < rest-3 || days > rest+3 { // others write on this disk, too
		t.Errorf("the disk is to be full in %.1f days, want about %d", days, rest)
	}
	if got := m.metric("kmsd_volume_full_in_seconds"); got["audit"] == "+Inf" || got["data"] != got["audit"] {
		t.Errorf("the volumes are full in %v seconds", got)
	}
}

// metric returns the values of a metric by their one label.
func (m *member) metric(name string) map[string]string {
	t := m.f.t
	t.Helper()
	resp, err := http.Get("http://" + m.metrics + "/metrics")
	must(t, "getting metrics", resp, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, "reading metrics", text, err)
	values := map[string]string{}
	sample := regexp.MustCompile(`^` + name + `\{\w+="(.*)"\} (.*)\n`)
	for line := range strings.Lines(string(text)) {
		if part := sample.FindStringSubmatch(line); part != nil {
			values[part[1]] = part[2]
		}
	}
	return values
}
