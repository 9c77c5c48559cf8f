// Package windows tests the Windows client under Wine, against a real node. Run it with ".ci/run windows".
// Wine shows nothing about access lists, virus scanners or PowerShell.
package windows
