// Command wiregen generates the request and response types of the AWS services below wire
// from their descriptions, wire/NAME/api.txt. It is run by go generate, and its output is committed
// and never edited. With -models, it first refreshes the description from AWS's API model.
// wire/README.md explains both.
//
// If an API uses an unsupported feature, wiregen fails: it never drops a constraint silently.
//
// Its input is files that the developer supplies. It is not part of kmsd.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "wiregen:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	flags := flag.NewFlagSet("wiregen", flag.ContinueOnError)
	service := flags.String("service", "", "service: the package wire/<service>")
	models := flags.String("models", "", "refresh the description from <service>-service-2.json in this folder")
	check := flags.Bool("check", false, "write nothing; fail when the output differs from what is there")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *service == "" || flags.NArg() > 0 || (*models != "" && *check) {
		return fmt.Errorf("usage: wiregen -service NAME [-check | -models FOLDER]")
	}
	root, err := repository()
	if err != nil {
		return err
	}
	dir := filepath.Join(root, "wire", *service)
	files, err := build(dir, *models, os.Stderr)
	if err != nil {
		return err
	}
	if *check {
		return compare(dir, files)
	}
	return write(dir, files)
}

const descriptionFile = "api.txt"

func readDescription(dir string) (*description, error) {
	path := filepath.Join(dir, descriptionFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parse(path, data)
}

// build returns the generated files of the package in dir. Given a folder of models, it also returns
// the refreshed description.
func build(dir, models string, report io.Writer) (map[string][]byte, error) {
	service := filepath.Base(dir)
	d, err := readDescription(dir)
	if err != nil {
		return nil, err
	}
	if b := d.blocks[0]; b.rest != service {
		return nil, b.errorf("the service must have the name of its folder, %s", service)
	}
	if models == "" {
		return d.generate()
	}
	aws, err := loadModel(models, service)
	if err != nil {
		return nil, err
	}
	if d, err = refresh(d, aws, report); err != nil {
		return nil, err
	}
	files, err := d.generate()
	if err != nil {
		return nil, err
	}
	files[descriptionFile] = d.format()
	if _, err := parse("the refreshed description", files[descriptionFile]); err != nil {
		return nil, err
	}
	return files, nil
}

// repository returns the folder of go.mod at or above the working directory.
func repository() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("no go.mod at or above the working directory")
		}
		dir = parent
	}
}
