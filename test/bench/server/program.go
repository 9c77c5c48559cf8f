package main

import (
	"errors"
	"strings"
)

// A program is a build of kmsd, and how to run and call it.
type program struct {
	name, path string
	nodes      int
	client     string // one of clientKinds
}

const programForm = "NAME=FILE[,nodes=N][,client=KIND]"

// parseProgram reads programForm. What it omits stays zero.
func parseProgram(s string) (p program, err error) {
	var ok bool
	if p.name, p.path, ok = strings.Cut(s, "="); !ok {
		return p, errors.New("it has the form " + programForm)
	}
	for comma := strings.LastIndexByte(p.path, ','); comma >= 0; comma = strings.LastIndexByte(p.path, ',') {
		if isOption, err := p.setOption(p.path[comma+1:]); !isOption || err != nil {
			return p, err
		}
		p.path = p.path[:comma]
	}
	return p, nil
}

// setOption reports false for text that is no option, and therefore part of the file's name.
func (p *program) setOption(text string) (bool, error) {
	if kind, ok := strings.CutPrefix(text, "client="); ok {
		p.client = kind
		return true, checkClient(kind)
	}
	number, ok := strings.CutPrefix(text, "nodes=")
	if !ok {
		return false, nil
	}
	list, err := numbers(number)
	if err == nil {
		p.nodes = list[0]
	}
	return true, err
}
