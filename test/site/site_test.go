//go:build slow

package site_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var (
	searchResult = regexp.MustCompile(`<li><a href="([^"?#]+)[^"]*" aria-details=`)
	rankingFirst = regexp.MustCompile(`(?s)src="[./]*search-\w+\.js".*src="[./]*searcher-\w+\.js"`)
)

func TestSite(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), manual.Path(t, "deploy/site/build")).CombinedOutput()
	// mdBook only warns of text that it drops, such as a <name> outside backticks.
	if err != nil || strings.Contains(string(out), " WARN ") {
		t.Fatalf("building the site: %v\n%s", err, out)
	}
	site := manual.Path(t, "bin/site")
	pages, err := filepath.Glob(manual.Path(t, "docs/*/*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("found %d pages, %v", len(pages), err)
	}

	t.Run("links", func(t *testing.T) {
		if out, err := checkLinks(t, site); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	t.Run("navigation", func(t *testing.T) {
		home := render(t, site+"/index.html")
		_, sidebar, _ := strings.Cut(home, `<nav id="mdbook-sidebar"`)
		sidebar, _, _ = strings.Cut(sidebar, "</nav>")
		for _, page := range pages {
			name := strings.TrimSuffix(strings.TrimPrefix(page, manual.Path(t, ".")+"/"), ".md")
			if !strings.Contains(sidebar, `href="`+name+`.html"`) {
				t.Errorf("the sidebar lacks %s", name)
			}
		}
	})
	t.Run("search", func(t *testing.T) {
		for query, page := range map[string]string{
			"github actions":      "docs/use/federation.html",
			"lost quorum":         "docs/operate/bad-day.html",
			"backup retention":    "docs/reference/backups.html",
			"ThrottlingException": "docs/reference/limits.html",
			"--keep-credentials":  "docs/use/run.html",
		} {
			if found := search(t, site, query); !slices.Contains(found[:min(5, len(found))], page) {
				t.Errorf("the first five results for %q lack %s: %q", query, page, found)
			}
		}
		if found := search(t, site, "zzyzx"); len(found) > 0 {
			t.Errorf("a word that is on no page has results: %q", found)
		}
	})
	t.Run("search by title", func(t *testing.T) {
		for query, page := range map[string]string{
			"backup":  "docs/operate/backup.html",
			"backups": "docs/operate/backup.html",
			"restore": "docs/operate/backup.html",
			"install": "docs/operate/install.html",
			"upgrade": "docs/operate/upgrade.html",
			"audit":   "docs/operate/audit.html", // an earlier page has the word later in its title
		} {
			if found := search(t, site, query); slices.Index(found, page) != 0 {
				t.Errorf("the results for %q do not begin with %s: %q", query, page, found)
			}
		}
	})
	t.Run("ranking loads before the searcher", func(t *testing.T) {
		for _, page := range []string{"index.html", "docs/use/run.html"} {
			if !rankingFirst.MatchString(manual.Read(t, "bin/site/"+page)) {
				t.Errorf("%s can answer a query before search.js has loaded", page)
			}
		}
	})
	t.Run("copy buttons", func(t *testing.T) { checkCopyButtons(t, site) })
	t.Run("diagrams", func(t *testing.T) {
		want := 0
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			want += strings.Count(string(text), "```mermaid")
		}
		all := render(t, site+"/print.html") // has every page
		got := strings.Count(all, `data-processed="true"><svg`)
		if got != want || want == 0 || strings.Contains(all, `aria-roledescription="error"`) {
			t.Errorf("%d diagrams are drawn, want %d without an error", got, want)
		}
	})
}

// TestChecksNoticeFaults gives the site's checks a page with each fault that they are meant to find.
func TestChecksNoticeFaults(t *testing.T) {
	writePage := func(body string) string {
		page := filepath.Join(t.TempDir(), "index.html")
		if err := os.WriteFile(page, []byte(body), 0o644); err != nil {
			t.Fatal(err)
		}
		return page
	}
	for _, link := range []string{"missing.html", "index.html#missing"} {
		page := writePage(`<a href="` + link + `">link</a>`)
		if out, err := checkLinks(t, filepath.Dir(page)); err == nil || !strings.Contains(out, "missing") {
			t.Errorf("the dead link %s was not reported: %v\n%s", link, err, out)
		}
	}
	_, outside := load(t, writePage(`<img src="https://fonts.invalid/a.png">`))
	if !slices.Contains(outside, "fonts.invalid:443") {
		t.Errorf("the outside requests are %q, want the picture's", outside)
	}
}

// checkLinks checks the links between the pages in a directory, with their anchors.
func checkLinks(t *testing.T, dir string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "lychee", "--offline", "--include-fragments", "--no-progress", "--root-dir", dir, dir+"/**/*.html")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// search returns the page of each result of the site's search, best first.
func search(t *testing.T, site, query string) (pages []string) {
	t.Helper()
	results := render(t, site+"/index.html?search="+url.QueryEscape(query))
	for _, result := range searchResult.FindAllStringSubmatch(results, -1) {
		pages = append(pages, result[1])
	}
	return pages
}

// render returns a page after its scripts have run. The page must make no outside request.
func render(t *testing.T, page string) string {
	t.Helper()
	html, outside := load(t, page)
	if len(outside) > 0 {
		t.Errorf("%s makes requests to %q", page, outside)
	}
	return html
}

// load opens a file in Chromium, behind a proxy that refuses every request and records its host.
func load(t *testing.T, page string) (html string, outside []string) {
	t.Helper()
	var mu sync.Mutex
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		outside = append(outside, r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	args := []string{"--dump-dom", "--virtual-time-budget=60000", "--disable-gpu", "--proxy-server=" + proxy.URL, "--user-data-dir=" + t.TempDir()}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root without it
	}
	out, err := exec.CommandContext(t.Context(), "chromium-headless-shell", append(args, "file://"+page)...).Output()
	if err != nil {
		t.Fatalf("Chromium on %s: %v", page, err)
	}
	proxy.Close() // waits for the handlers
	return string(out), outside
}
