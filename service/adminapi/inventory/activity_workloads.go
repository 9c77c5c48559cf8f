package inventory

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/wire/admin"
)

const maxWorkloads = 1000

// workloads collects the volumes and Kubernetes clusters that use a key.
type workloads struct {
	last map[admin.KeyWorkload]int64 // in Unix seconds
	more bool
}

func (w *workloads) add(row *search.CallerRow) {
	switch row.Detail {
	case search.DetailVolume:
		w.note(admin.KeyWorkload{Kind: "volume", Name: row.Name}, row.LastTime)
	case search.DetailKubernetes:
		w.note(admin.KeyWorkload{Kind: "kubernetes", Name: row.Group.Principal()}, row.LastTime)
	case search.DetailOthers:
		w.more = true
	}
}

func (w *workloads) note(found admin.KeyWorkload, time int64) {
	last, known := w.last[found]
	if !known && len(w.last) == maxWorkloads {
		w.more = true
		return
	}
	w.last[found] = max(last, time)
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
