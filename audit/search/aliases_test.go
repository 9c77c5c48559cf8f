package search_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/service/auditquery"
)

// nameFirstEvent changes the name of the first event of a file.
func (g *gappyLog) nameFirstEvent(file uint64, name string) {
	text, err := os.ReadFile(g.path(file))
	if err == nil {
		err = os.WriteFile(g.path(file), bytes.Replace(text, []byte(`"n"`), []byte(`"`+name+`"`), 1), 0o600)
	}
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *gappyLog) wantFound(q *search.Query, want ...uint64) {
	g.t.Helper()
	page, err := g.index.Search(g.t.Context(), q)
	var got []uint64
	for _, e := range page.Events {
		got = append(got, e.Seq)
	}
	if !slices.Equal(got, want) || err != nil {
		g.t.Errorf("found %v, %v, want %v", got, err, want)
	}
}

func TestSearchForAliasChangesSkipsOtherSegments(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.nameFirstEvent(1, "Decrypt")
		g.nameFirstEvent(81, "UpdateAlias")
		g.start()
		created, changes, mixed := &search.Query{Limit: 9}, &search.Query{Limit: 9}, &search.Query{Limit: 9}
		auditquery.Require(created, search.EventName, "CreateAlias")
		auditquery.RequireAliasChange(changes)
		auditquery.Require(mixed, search.EventName, "UpdateAlias", "Decrypt")
		g.wantFound(created)

		files := filepath.Join(g.Dir, search.IndexDir, "a")
		if err := os.RemoveAll(files); err != nil {
			g.t.Fatal(err)
		}
		g.wantFound(changes, 81)
		if rebuilt, _ := os.ReadDir(files); len(rebuilt) != 1 {
			g.t.Errorf("the search needed the files %v, want one of the three", rebuilt)
		}

		g.nameFirstEvent(161, "CreateAlias")
		g.wantFound(mixed, 81, 1) // it rebuilds the other two
		g.wantFound(changes, 161, 81)
	})
}
