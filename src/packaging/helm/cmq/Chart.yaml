apiVersion: v2
name: cmq
description: A cmq cluster that forms by itself. See the chart's README.md.
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.23.0-0"
