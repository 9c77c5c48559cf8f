// Command consolegen writes the operations of wire/admin and their types as TypeScript, for the web
// console. It is run by go generate, and its output is committed and never edited. It fails on a type
// whose JSON it cannot describe.
//
// Its only input is kmsd's own declarations. It is not part of kmsd.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/kmsd/kmsd/wire/admin"
)

func main() {
	file := flag.String("o", "", "the file to write")
	check := flag.Bool("check", false, "write nothing; fail when the output differs from what is there")
	flag.Parse()
	if err := run(*file, *check); err != nil {
		fmt.Fprintln(os.Stderr, "consolegen:", err)
		os.Exit(1)
	}
}

func run(file string, check bool) error {
	text, err := generate(admin.Operations)
	if err != nil {
		return err
	}
	if !check {
		return os.WriteFile(file, []byte(text), 0o644)
	}
	stored, err := os.ReadFile(file)
	if err == nil && string(stored) != text {
		return errors.New(file + " is out of date: run make generate")
	}
	return err
}
