apiVersion: v2
name: kmsd
description: A self-hosted key management service with the API of AWS KMS
type: application
# A release sets both versions when it packages the chart.
version: 0.1.0-dev
appVersion: 0.1.0-dev
kubeVersion: ">=1.27.0-0"
home: https://github.com/kmsd/kmsd
