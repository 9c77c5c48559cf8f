package inventory

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	maxWorkloads = 1000
	// maxVolumeName is in bytes. Longer names are cut.
	maxVolumeName = 128
)

// workloads recognizes the calls of kmsd disk and kmsd k8s-plugin by their encryption context.
type workloads struct {
	last map[admin.KeyWorkload]int64 // in Unix seconds
	more bool
}

// add also counts failed calls, because a disabled key's volumes still need it. It ignores those without permission.
func (w *workloads) add(e *trail.Event) {
	var in struct{ EncryptionContext map[string]string }
	if !bytes.Contains(e.Parameters, []byte(`"kmsd:`)) || bytes.HasPrefix(e.ErrorCode, []byte("AccessDenied")) || json.Unmarshal(e.Parameters, &in) != nil {
		return
	}
	name := in.EncryptionContext["kmsd:volume"]
	found := admin.KeyWorkload{Kind: "volume", Name: name[:min(len(name), maxVolumeName)]}
	if in.EncryptionContext["kmsd:purpose"] == "kubernetes" {
		found = admin.KeyWorkload{Kind: "kubernetes", Name: string(principalOf(&e.Caller))}
	}
	switch last, known := w.last[found]; {
	case found.Name == "":
	case !known && len(w.last) == maxWorkloads:
		w.more = true
	default:
		w.last[found] = max(last, e.Time)
	}
}

func (w *workloads) list() (all []admin.KeyWorkload) {
	for found, last := range w.last {
		found.LastCall = timeOf(last * 1000)
		all = append(all, found)
	}
	slices.SortFunc(all, func(a, b admin.KeyWorkload) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return all
}
