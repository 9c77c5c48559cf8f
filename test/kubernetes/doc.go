// Package kubernetes tests kmsd k8s-plugin with a real API server, a real etcd and a real cluster,
// following docs/use/kubernetes-secrets.md. The tests have the build tag "slow", and need
// kube-apiserver, kubectl, etcd, etcdctl and Debian's AWS CLI.
package kubernetes
