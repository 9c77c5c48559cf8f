// This file excludes the manual from the download of kmsd's module.
module github.com/kmsd/kmsd/docs
