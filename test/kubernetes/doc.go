// Package kubernetes runs two parts of the manual with a real API server, a real etcd and a real cluster:
// kmsd k8s-plugin, and the recipes that pass a secret to Kubernetes and Docker. The tests have the build tag
// "slow", and need kube-apiserver, kubectl, etcd, etcdctl, jq, Docker's client and Debian's AWS CLI.
package kubernetes
