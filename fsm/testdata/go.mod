// This file excludes the test data from the download of kmsd's module.
module github.com/kmsd/kmsd/fsm/testdata
