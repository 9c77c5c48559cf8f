// This file excludes the archives from the download of kmsd's module.
module github.com/kmsd/kmsd/test/kit/archives/testdata
