package doctorcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// A bundle is a support bundle. It is built from allowlists, so a new setting or status field is absent
// until it is added here. It has no error messages, paths, URLs, logs or environment variables, any of
// which can contain a secret that was put in the wrong place.
type bundle struct {
	Created  time.Time        `json:"created"`
	Program  version.Info     `json:"program"`
	CPUs     int              `json:"cpus"`
	Findings []Finding        `json:"findings"`
	Restore  *Restored        `json:"restore,omitempty"`
	Settings map[string]any   `json:"settings,omitempty"`
	Status   map[string]any   `json:"status,omitempty"`
	Members  []map[string]any `json:"members,omitempty"`
}

var (
	statusFields = []string{
		"ClusterID", "NodeID", "Name", "Release", "ClusterVersion", "SupportedVersion", "Ready", "Role", "LeaderID", "Quorum",
		"Term", "Applied", "Stable", "Starts", "Seal", "Volumes", "WallOffset", "CertificateExpires", "APICertificateExpires",
		"LastBackup", "Unbacked", "OnlyOnNodes", "RootKeyRotation", "FIPSMode", "FIPSModule",
	}
	memberFields = []string{
		"MemberID", "Name", "Address", "APIAddress", "Role", "Healthy", "LastContact", "Lag", "Lease", "Version", "Release", "Volumes",
	}
	// textSettings are the strings that are shown, once validation has confirmed their format.
	textSettings = []string{
		"name", "cluster.listen", "cluster.advertise", "cluster.peers", "api.listen", "api.advertise", "api.proxy-protocol",
		"metrics.listen", "audit.durability", "audit.keep", "audit.unsent", "log.level", "log.format",
	}
)

func (e *examination) writeBundle(f *os.File) error {
	b := bundle{Created: e.now().UTC(), Program: version.Current(), CPUs: runtime.NumCPU(), Restore: e.report.Restore}
	for _, finding := range e.report.Findings {
		result := admin.CheckResult{Check: finding.Check, Level: finding.Level, Text: finding.Text, Kind: finding.Kind}
		b.Findings = append(b.Findings, Finding{Node: finding.Node, Result: result})
	}
	if e.Config.Seal != "" {
		b.Settings = e.shownSettings()
	}
	if e.cluster.status != nil {
		b.Status = pick(*e.cluster.status, statusFields)
	}
	for _, m := range e.cluster.members {
		b.Members = append(b.Members, pick(m, memberFields))
	}
	out := json.NewEncoder(f)
	out.SetIndent("", "  ")
	err := out.Encode(b)
	if err != nil {
		_ = f.Truncate(0) // after dropping root's privileges, the process may be unable to remove the file
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("writing the support bundle: %w", err)
	}
	return nil
}

// pick returns the named fields of a struct, under their names in JSON.
func pick(from any, names []string) map[string]any {
	value, out := reflect.ValueOf(from), map[string]any{}
	for _, name := range names {
		field, _ := value.Type().FieldByName(name)
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		out[key] = value.FieldByName(name).Interface()
	}
	return out
}

// shownSettings has the numbers, switches and textSettings. Of the others, it tells only whether they are set.
func (e *examination) shownSettings() map[string]any {
	out := map[string]any{}
	for _, s := range config.Settings() {
		value := reflect.ValueOf(&e.Config).Elem().FieldByIndex(s.Index)
		switch v := value.Interface().(type) {
		case bool, int:
			out[s.Key] = v
		case time.Duration:
			out[s.Key] = v.String()
		default:
			if e.start != nil && slices.Contains(textSettings, s.Key) {
				out[s.Key] = v
			} else if !value.IsZero() {
				out[s.Key] = "(set)"
			}
		}
	}
	return out
}
