//go:build unix

package kmsclient

// HomeVariable names the directory in which AWS's tools look for .aws.
const HomeVariable = "HOME"
