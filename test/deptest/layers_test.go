package deptest_test

import (
	"slices"
	"strings"
)

// A layer is a set of packages, with the layers and packages that they may import. A pattern that ends
// in "/…" also matches everything below it. Packages in one top-level folder of a layer may import each other.
type layer struct{ name, packages, imports string }

// layers is ordered from the bottom up. A package belongs to the first layer that matches.
var layers = []layer{
	{"pure", "internal/awstypes fsm cluster/lease", "internal/awstypes"},
	{"base", "internal/…", "internal/…"},
	{"types", "wire/…", "internal/…"},
	{"core", "audit audit/store audit/nodelogs crypto/… iam iam/sigv4", "internal/… types"},
	{"features", "audit/… iam/… server/backup server/kmipserver service/kmipapi/kmipcert service/kmsapi/xksclient", "pure base types core features"},
	{"rules", "cluster/internal/clocks cluster/internal/outage", "pure"},
	{"replication", "cluster/…", "pure rules base crypto/…"},
	{"pipeline", "service service/internal/testhook", "pure base types core"},
	{"handlers", "service/…", "pure base types core features pipeline"},
	{"http", "httpapi/…", "internal/… types iam/sigv4 pipeline"},
	{"clients", "cmd/kmsd/client/… cmd/kmsd-pkcs11 cmd/kmsd/internal/cli cmd/kmsd/internal/child cmd/kmsd/internal/accesscmd cmd/kmsd/internal/encryptcmd/… cmd/kmsd/internal/earlygc " +
		"cmd/kmsd/internal/invitation cmd/kmsd/internal/keycmd cmd/kmsd/internal/keyfile cmd/kmsd/internal/logincmd cmd/kmsd/internal/migratecmd " +
		"cmd/kmsd/internal/target cmd/kmsd/internal/transfer cmd/kmsd/internal/valuecmd/…", "internal/… types crypto/…"},
	{"server", "server/… kmsdtest", "pure base types core features replication pipeline handlers http server"},
}

// top holds the commands, tests and benchmarks, which may import every layer.
const top = "cmd/… examples/… test/…"

// forTests holds what the tests of every layer may import, besides the lower layers.
const forTests = "test/kit/… server/operations service/auditquery cmd/kmsd/client/…"

func matches(patterns, pkg string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		dir, tree := strings.CutSuffix(pattern, "/…")
		return pkg == dir || tree && strings.HasPrefix(pkg, dir+"/")
	})
}

// layerOf returns the index of a package's layer, len(layers) for the top, or -1.
func layerOf(pkg string) int {
	i := slices.IndexFunc(layers, func(l layer) bool { return matches(l.packages, pkg) })
	if i < 0 && matches(top, pkg) {
		return len(layers)
	}
	return i
}

// testOnly reports whether a package must not be linked into kmsd.
func testOnly(pkg string) bool { return matches("test/…", pkg) }

// allowed returns the reason why a file of pkg may not import path, or "" if it may. path is either
// relative to the module or a library's import path.
func allowed(pkg, path string, ours, test bool) string {
	if !ours {
		return allowedLibrary(pkg, path, test)
	}
	from, to := layerOf(pkg), layerOf(path)
	folder, _, _ := strings.Cut(pkg, "/")
	switch {
	case from < 0 || to < 0:
		return "the package is in no layer"
	case testOnly(path) && !test && !testOnly(pkg):
		return "only tests may import it"
	case from == len(layers), from == to && matches(folder+"/…", path), test && (to <= from || matches(forTests, path)):
		return ""
	case to < len(layers) && (matches(layers[from].imports, layers[to].name) || matches(layers[from].imports, path)):
		return ""
	}
	return "the layer " + layers[from].name + " may import only " + layers[from].imports
}
