package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// A cut removes one line from kmsd's source, to measure what that line costs. It only exists in the
// benchmark's build. kmsd itself has no way to drop audit records.
type cut struct{ name, file, line, instead string }

var auditCuts = []cut{
	{"no-records", "audit/store/writer.go", "err := l.writeBatch()", "var err error"},
	{"no-index", "audit/search/follower.go", "line, next, err := in.Next()", "line, next, err := []byte(nil), seq, io.EOF"},
}

// noCopies is a cluster whose nodes fetch nothing of each other's audit logs.
var noCopies = cut{"no-copies", "server/node_lifecycle.go", "n.logCopies.Run(ctx)", "_ = n.logCopies"}

// apply returns the file's source without the line. root is the checkout.
func (c cut) apply(root string) (string, error) {
	source, err := os.ReadFile(filepath.Join(root, c.file))
	if err == nil && strings.Count(string(source), c.line) != 1 {
		err = fmt.Errorf("%s does not have %q once", c.file, c.line)
	}
	return strings.Replace(string(source), c.line, c.instead, 1), err
}

// build builds kmsd with the cut into dir. addedFile is the source of a further file, or empty.
func (c cut) build(ctx context.Context, dir, addedFile string) (program, error) {
	p := program{name: c.name, path: filepath.Join(dir, c.name)}
	source, err := c.apply(".")
	files := object{c.file: p.path + ".txt"}
	if addedFile != "" {
		files[filepath.Join(filepath.Dir(c.file), "added.go")] = p.path + ".added"
		err = errors.Join(err, os.WriteFile(p.path+".added", []byte(addedFile), 0o600))
	}
	overlay, other := json.Marshal(object{"Replace": files})
	if err := errors.Join(err, other, os.WriteFile(p.path+".txt", []byte(source), 0o600), os.WriteFile(p.path+".json", overlay, 0o600)); err != nil {
		return p, err
	}
	_, err = output(ctx, nil, "go", "build", "-overlay", p.path+".json", "-o", p.path, "./cmd/kmsd")
	return p, err
}

// buildCuts builds this checkout into dir, once with each cut.
func buildCuts(ctx context.Context, dir string, cuts ...cut) (built []program, err error) {
	for _, c := range cuts {
		p, err := c.build(ctx, dir, "")
		if err != nil {
			return nil, err
		}
		built = append(built, p)
	}
	return built, nil
}

// buildKMSD builds this checkout.
func (p *plan) buildKMSD(ctx context.Context) (program, error) {
	if p.profile != "" {
		return buildProfiled(ctx, p.dir, p.profile)
	}
	built := program{name: "kmsd", path: filepath.Join(p.dir, "kmsd")}
	return built, launcher.Build(ctx, built.path, launcher.Variant{})
}

const etcdModule, etcdVersion = "go.etcd.io/etcd/server/v3", "v3.7.4"

// buildEtcd builds etcd into dir. It uses a temporary module because "go install" refuses etcd's
// go.mod.
func buildEtcd(ctx context.Context, dir string) (string, error) {
	path := filepath.Join(dir, "etcd")
	for _, command := range [][]string{{"mod", "init", "bench"}, {"get", etcdModule + "@" + etcdVersion}, {"build", "-o", path, etcdModule}} {
		if _, err := output(ctx, nil, "go", append([]string{"-C", dir}, command...)...); err != nil {
			return "", err
		}
	}
	return path, nil
}
