// Package helm tests the Helm chart with the real Helm, API server and controller manager, following
// docs/operate/kubernetes.md. A stand-in for the kubelet runs the pods as processes. The tests have
// the build tag "slow", and need root, iproute2, helm, kubectl, kube-apiserver,
// kube-controller-manager and etcd. They run in their own network, mount and PID namespaces.
package helm
